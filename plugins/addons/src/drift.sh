#!/bin/sh
# Finds the fields of an add-on that people have changed, and gives them the values of the stored release again.
# Values stay on the node: the plugin only gets the names of fields.
: "${name:?}" "${namespace:?}" "${work:?}"

# flatten JSON ARGUMENT...: a line for each field that kubectl prints, with tabs between the number of its object, its
# path, its JSON pointer and its value. A parent has the value `+`. An item of a list is known by its key, as in managedFields.
flatten() {
  # shellcheck disable=SC2016
  events=$(objects "$@" --output 'go-template={{define "field"}}{{$type := printf "%T" .}}
    {{- if eq $type "map[string]interface {}"}}{{range $key, $it := .}}{{if ne $key "openAPIV3Schema"}}
      {{- printf ".\t%q\n" $key}}{{template "field" $it}}{{println "<"}}{{end}}{{end}}
    {{- else if eq $type "[]interface {}"}}{{range $at, $it := .}}{{$key := print $at}}
      {{- if eq (printf "%T" $it) "map[string]interface {}"}}{{$key = print (or $it.mountPath $it.containerPort $it.port $it.name $key)}}{{end}}
      {{- printf "[\t%q\t%d\n" $key $at}}{{template "field" $it}}{{println "<"}}{{end}}
    {{- else if ne $type "<nil>"}}{{printf "=\t%q\n" (print .)}}{{end}}{{end}}
    {{- if eq .kind "List"}}{{range .items}}{{println "object"}}{{template "field" .}}{{end}}{{else}}{{println "object"}}{{template "field" .}}{{end}}') || return
  printf '%s\n' "$events" | awk -F '\t' -v OFS='\t' '
    $1 == "object" { number++; depth = 0 }
    $1 == "=" { value[depth] = $2 }
    $1 == "<" { print number, path[depth], pointer[depth], value[depth]; depth-- }
    $1 == "." || $1 == "[" {
      step = key = substr($2, 2, length($2) - 2); gsub(/~/, "~0", step); gsub(/\//, "~1", step)
      if ($1 == "[") { key = "[" key "]"; step = $3 }
      else if (path[depth] !~ /^[.]metadata[.]managedFields/) key = "." key
      else if (sub(/^k:[^:]*:(\\")?/, "[", key)) sub(/(\\")?(,.*|[}])$/, "]", key)
      else if (!sub(/^f:/, ".", key)) key = "." key
      value[depth++] = "+"; value[depth] = ""
      path[depth] = path[depth - 1] key; pointer[depth] = pointer[depth - 1] "/" step
    }'
}

# suspects MANAGER: the number of each object that may have been edited, and a JSON patch that removes the fields of
# controllers from its definition. A program that is not known as a tool of people counts as a controller: it would lose
# what it has written. Kubernetes does not record who has scaled a workload to 0, and KEDA does that.
suspects() {
  awk -F '\t' -v own="$1" -v live="$work/live" '
    FILENAME == live && $2 ~ /^[.]metadata[.]managedFields\[/ {
      if (match($2, /[.]fieldsV1./)) { field = substr($2, RSTART + 9); fields[++count] = field; is_leaf[count] = $4 == "" }
      if ($2 !~ /^[^]]*\][.]manager$/) next
      manager = substr($4, 2, length($4) - 2)
      is_person = tolower(manager) ~ /^(kubectl|k9s|mozilla|dashboard|headlamp|node-fetch|lens|kuboard|rancher|curl|openapi-generator)/
      if (is_person) suspect[$1]
      for (; count; count--)
        if (manager == own) ours[$1, fields[count]]
        else if (!is_person && is_leaf[count] && manager !~ /^(arcus|helm|before-first-apply)$/) theirs[$1, fields[count]]
      next
    }
    FILENAME == live { found[$1, $2, $4]; present[$1, $2]; if ($2 $4 ~ /^[.]apiVersion"keda[.]sh/) has_keda = 1; next }
    { field = $2; is_text = sub(/^[.]stringData[.]/, ".data.", field) }
    has_keda && field == ".spec.replicas" && ($1, field, "\"0\"") in found { theirs[$1, field] }
    ($1, field) in theirs && !(($1, field) in ours) && field !~ /\]$/ {
      patch[$1] = patch[$1] ",{\"op\":\"remove\",\"path\":\"" $3 "\"}"; skipped[$1, $2]; next
    }
    $4 == "" || $4 == "+" || field ~ /^[.](status|metadata[.]namespace)/ { next }
    is_text ? !(($1, field) in present) : !(($1, field, $4) in found) && (($1, field) in present || $4 !~ /^"(0|false)?"$/) { differs[$1, $2] }
    END {
      # A field is listed before its parent, which a controller may own as a whole.
      for (pair in differs) {
        split(pair, part, SUBSEP); is_theirs = 0
        for (parent in skipped) if (index(pair, parent ".") == 1 || index(pair, parent "[") == 1) is_theirs = 1
        if (!is_theirs) suspect[part[1]]
      }
      for (number in suspect) print number, "[" substr(patch[number], 2) "]"
    }' "$work/live" "$work/own" | sort -n
}

# changed_fields NUMBER: compares that object with what a dry run has made of it. The result is a list of JSON.
changed_fields() {
  awk -F '\t' -v number="$1" -v own="$work/own" -v live="$work/live" -v result="$work/result" '
    FILENAME != result && $1 != number || $4 == "" || $4 == "+" { next }
    $2 ~ /^[.](status|metadata[.](managedFields|generation|resourceVersion))/ { next }
    FILENAME == own { sub(/^[.]stringData[.]/, ".data.", $2); is_set[$2]; next }
    FILENAME == live { before[$2, $4]; removed[$2]; next }
    { delete removed[$2] }
    $2 in is_set && !(($2, $4) in before) { changed[$2] }
    END { for (field in removed) changed[field]; for (field in changed) print "\"" substr(field, 2) "\"" }' "$work/own" "$work/live" "$work/result" |
    sort -u | head -n 20 | paste -sd ,
}

# edits_of MANAGER YAML PATCH [undo]: a line of JSON for each edited object. PATCH has what the manager adds to each one.
# A PVC can only grow, and a Job never changes.
edits_of() {
  all=$(objects "$2" patch --local --type merge --patch "$3" --output 'jsonpath={.kind} {@}{"\n"}')
  all=$(printf '%s\n' "$all" | sed -E '/^(Job|PersistentVolumeClaim) /d; s/^[^ ]* //')
  # If an object is missing, Helm runs.
  flatten "$all" get --show-managed-fields >"$work/live" 2>/dev/null || return 0
  flatten "$all" label --local arcus- >"$work/own"
  suspects "$1" >"$work/suspects"
  while read -r number patch; do
    title=$(awk -F '\t' -v number="$number" '$1 == number && $2 ~ /^[.](kind|metadata[.]name)$/ { print $4 }' "$work/own" | paste -sd ' ' | sed 's/" "/ /')
    object=$(objects "$(printf '%s\n' "$all" | sed -n "${number}p")" patch --local --type json --patch "$patch" --output json)
    if ! flatten "$object" apply --server-side --force-conflicts --field-manager "$1" --dry-run=server --request-timeout=5s >"$work/result" 2>/dev/null; then
      printf '{"refused":%s}\n' "$title"
      continue
    fi
    fields=$(changed_fields "$number")
    [ -n "$fields" ] || continue
    printf '{"edited":{"object":%s,"fields":[%s]}}\n' "$title" "$fields"
    [ -z "${4:-}" ] || objects "$object" apply --server-side --force-conflicts --field-manager "$1" --output name 2>"$work/error" ||
      { without_secrets <"$work/error" >&2 && exit 1; }
  done <"$work/suspects"
}

# edits MANIFEST SECRETS [undo]
edits() {
  edits_of helm "$1" '{"metadata":{"labels":{"app.kubernetes.io/managed-by":"Helm"},
    "annotations":{"meta.helm.sh/release-name":"'"$name"'","meta.helm.sh/release-namespace":"'"$namespace"'"}}}' "${3:-}"
  edits_of arcus "$2" '{}' "${3:-}"
}
