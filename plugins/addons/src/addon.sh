#!/bin/sh
# Written by Arcus. Runs Helm for one add-on. The plugin decides what to do, from the output of `state`.
#   addon state   ADDON                            the digest of its files, its release, and the objects in Kubernetes
#   addon state   ADDON MODE REVISION              the same for that revision, and what the files would make of it
#   addon install ADDON MODE REVISION WAIT MINUTES [OBJECT]...
#                                                  REVISION must be the last one. Deletes each /KIND/NAMESPACE/NAME first.
#   addon undo    ADDON REVISION                   gives edited fields the values of that revision, which must be the last one
# ADDON is NAME NAMESPACE FILE KUBECONFIG COUNT. The folder NAME has FILE, and COUNT files of values. MODE: install or upgrade;
# for `state` also first, if there is no release.
# Every query must use `state`: a node can still have the script of release 4, which installs for any other word.
set -eu
umask 077
task=$1 name=$2 namespace=$3 file=$4 admin=$5 count=${6:-0} mode=${7:-} revision=${8:-0}
top=$(dirname "$0")
cd "$top/releases/$name"
export KUBECONFIG="$admin" HELM_NAMESPACE="$namespace" HELM_CACHE_HOME="$top/cache" HELM_CONFIG_HOME="$top/cache" HELM_DATA_HOME="$top/cache"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
manager=arcus-addon-$name

# Prints a file with its secrets. Each one is stored as a string of YAML, with its quotes.
with_secrets() {
  awk -v folder="$top/secrets/" '
    match($0, / "<secret:[a-z0-9-]+>"$/) {
      path = folder substr($0, RSTART + 10, RLENGTH - 12)
      if ((getline value <path) < 1) { print "Error: " path " is missing" >"/dev/stderr"; exit 1 }
      close(path)
      $0 = substr($0, 1, RSTART) value
    }
    { print }' "$1"
}

# Arcus redacts only the secrets that it was given in this run, so this hides the stored ones.
without_secrets() {
  # Helm prints a value with its escapes, and a hook without. Short lines of a longer text, such as `}`, stay visible.
  sed -s 's/^"//; s/"$//; /^$/d; p; s/\\\\/\x01/g; s/\\"/"/g; s/\\t/\t/g; s/\\[nr]/\n/g; s/\x01/\\/g
    /\n./s/^.\{1,7\}$//Mg' "$top"/secrets/* >"$work/hidden" 2>/dev/null || :
  awk -v list="$work/hidden" 'BEGIN { while ((getline value <list) > 0) all[value] }
    { shown = ""
      for (at = 1; at <= length($0); at += size ? size : 1) {
        size = 0
        for (value in all) if (length(value) > size && substr($0, at, length(value)) == value) size = length(value)
        shown = shown (size ? "(secret)" : substr($0, at, 1))
      }
      print shown }'
}

# Helm for a question. It prints its warnings only if it fails.
ask_helm() { timeout 40 "$top/helm" "$@" 2>"$work/error" || { without_secrets <"$work/error" >&2 && false; }; }
with_values() { printf '%s\n' "$values" | "$@" --values "$(seq -f 'values-%g.yaml,' 0 $((count - 1)) | tr -d '\n')-"; }

# objects YAML ARGUMENT...: runs kubectl with these objects, if there are any.
objects() {
  printf '%s\n' "$1" | grep -vE '^(---)?[[:space:]]*(#.*)?$' >/dev/null || return 0
  printf '%s\n' "$1" | { shift && KUBECONFIG=$work/context:$admin kubectl --request-timeout=30s "$@" --filename -; }
}

# The default namespace for `objects`. With `--namespace`, kubectl would refuse the objects of other namespaces.
write_context() {
  context=$(kubectl config view --minify --output 'jsonpath=cluster: "{.contexts[0].context.cluster}", user: "{.contexts[0].context.user}"')
  echo "{ apiVersion: v1, kind: Config, current-context: addon, contexts: [{ name: addon, context: { $context, namespace: '$namespace' } }] }" >"$work/context"
}

# describe SIDE YAML ARGUMENT...: a line of JSON for each object, with its whole content after a tab.
describe() {
  side=$1 && shift
  objects "$@" --output 'go-template={{define "one"}}{"'"$side"'":{"api":"{{.apiVersion}}","kind":"{{.kind}}"
    {{- with .metadata.name}},"name":{{printf "%q" (print .)}}{{end}}{{with .metadata.namespace}},"namespace":"{{.}}"{{end}}
    {{- with .metadata.annotations}},"policy":{{printf "%q" (print (index . "helm.sh/resource-policy"))}}
      {{- ""}},"owner":{{printf "%q" (print (index . "meta.helm.sh/release-namespace") "/" (index . "meta.helm.sh/release-name"))}}{{end}}
    {{- if eq .apiVersion "apps/v1"}}
      {{- with .spec.volumeClaimTemplates}},"templates":"{{range .}}{{urlquery .metadata.name}} {{end}}"{{end}}
      {{- if eq (printf "%T" .spec.replicas) "float64" "int64"}},"pods":{{.spec.replicas}}{{end}}
      {{- with .status}}{{with .desiredNumberScheduled}},"pods":{{.}}{{end}},"ready":{{or .readyReplicas .numberReady 0}}{{end}}{{end}}
    {{- printf "\t%q\n" (print .)}}{{end}}{{if eq .kind "List"}}{{range .items}}{{template "one" .}}{{end}}{{else}}{{template "one" .}}{{end}}'
}

# Content can have secrets, so the plugin only gets a number that is equal for equal content.
hide_content() {
  printf '%s\n' "$@" | awk -F '\t' 'NF == 2 { if (!($2 in seen)) seen[$2] = NR; print $1 ",\"content\":" seen[$2] "}}" }'
}

# describe_chart SIDE ARGUMENT...: a line of JSON with the name and the version that Helm prints.
describe_chart() {
  side=$1 && shift
  text=$(ask_helm "$@")
  printf '%s\n' "$text" | tr -d '"' | awk -v side="$side" '/^(CHART|name): / { name = $2 } /^(VERSION|version): / { version = $2 }
    END { printf "{\"%s\":{\"name\":\"%s\",\"version\":\"%s\"}}\n", side, name, version }'
}

# A manifest becomes a chart, so Helm also upgrades it, and removes what it no longer has.
find_chart() {
  chart=$file
  [ "$file" = manifest.yaml ] || return 0
  # Helm stores its output with gzip and base64 in a Secret of 1 MiB, after it has escaped it for JSON.
  packed=$(($(sed 's/["\\]/\\&/g; s/$/\\n/' manifest.yaml | tr -d '\n' | gzip -9 | wc -c) / 1024))
  [ "$packed" -le 750 ] ||
    { echo "Error: the manifest has $packed KiB after compression, and Helm can store 750; split it into several add-ons" >&2 && exit 1; }
  # It also stores the files of a chart, but not those of a subchart. It reads none above 5 MiB.
  chart=$work/chart inner=$work/chart/charts/objects
  mkdir -p "$inner/templates"
  split -b 4000000 manifest.yaml "$inner/part-"
  printf 'apiVersion: v2\nname: manifest\nversion: 1.0.0\n' >"$chart/Chart.yaml"
  printf 'apiVersion: v2\nname: objects\nversion: 1.0.0\n' >"$inner/Chart.yaml"
  for part in "$inner"/part-*; do printf '{{ .Files.Get "%s" }}' "${part##*/}"; done >"$inner/templates/objects.yaml"
  echo >>"$inner/templates/objects.yaml"
}

# Sets `definitions` to the CRDs that are missing or belong to this add-on. Like Helm, it ignores disabled subcharts, leaves
# the CRDs of others, and takes the first of two with one name.
find_definitions() {
  definitions=$(ask_helm show crds "$chart")
  [ -n "$definitions" ] || return 0
  # Templates may need the CRDs, so Helm gets a copy without them.
  command -v tar >/dev/null || { echo "Error: a chart with CRDs needs tar; install that package on this node" >&2 && exit 1; }
  mkdir "$work/bare" && tar -xzf "$chart" -C "$work/bare" --no-same-owner --touch
  while packed=$(find "$work/bare" -regex '.*/charts/[^/]*\.tgz' -print -quit) && [ -n "$packed" ]; do
    tar -xzf "$packed" -C "${packed%/*}" --no-same-owner --touch
    rm "$packed"
  done
  charts=$(find "$work/bare" -name Chart.yaml)
  printf '%s\n' "$charts" | while read -r path; do rm -rf "${path%/*}/templates"; done
  all=$(with_values ask_helm template "$name" "$work"/bare/* --include-crds --dry-run=server --take-ownership)
  owners=$(objects "$all" get --ignore-not-found --no-headers --output 'custom-columns=:.kind,:.metadata.name,:.metadata.managedFields[*].manager')
  all=$(objects "$all" label --local arcus- --output 'jsonpath={.kind} {.metadata.name} {@}{"\n"}')
  # In release 4, all add-ons had the manager `arcus`.
  definitions=$(printf '%s\n' "$owners" "$all" | awk -v own=",$manager," -v revision="$revision" '
    $3 ~ /^[{]/ { if (!skip[$1, $2]++) print substr($0, index($0, "{")); next }
    { all = "," $3 ","; skip[$1, $2] = !index(all, own) && (revision == 0 || all !~ /,arcus,/ || all ~ /,arcus-addon-/) }')
}

render() {
  set -- with_values ask_helm template "$name" "$chart" --no-hooks
  [ "$mode" = install ] || set -- "$@" --is-upgrade
  "$@" --dry-run=server --skip-crds --disable-openapi-validation 2>"$work/refusal" && return
  # The API cannot check objects whose CRD comes with this run.
  if [ -z "$definitions" ] || ! grep -q 'no matches for kind' "$work/refusal"; then cat "$work/refusal" >&2 && return 1; fi
  "$@" --kube-version "$(kubectl version | sed -n 's/^Server Version: //p')" --api-versions "$(kubectl api-versions | paste -sd ,)"
}

# differing YAML MANAGER: a line of JSON for each object that `kubectl apply` would create or change.
differing() {
  export KUBECTL_EXTERNAL_DIFF='diff -qN'
  found=$(objects "$1" diff --server-side --force-conflicts --field-manager "$2") || [ $? = 1 ]
  printf '%s\n' "$found" | sed -n 's|.*/[^A-Z/]*\([A-Z][^./]*\)\.[^./]*\.\([^/]*\) differ$|{"applied":"\1 \2"}|p'
}

# <drift.sh>

state() {
  describe_chart installed get metadata "$name"
  manifest=$(ask_helm get manifest "$name" --revision "$revision")
  released=$(describe released "$manifest" label --local arcus-) wanted='' status=0
  if [ -n "$mode" ]; then
    find_chart
    find_definitions
    wanted=$(render)
    wanted=$(describe wanted "$wanted" label --local arcus-)
    describe_chart installed get metadata "$name" --revision "$revision"
    describe_chart new show chart "$chart"
    differing "$definitions" "$manager"
    differing "$secrets" arcus
  fi
  live=$(describe live "$(printf '%s\n---\n%s' "$manifest" "$secrets")" get) || status=$?
  hide_content "$released" "$wanted" "$live"
  edits "$manifest" "$secrets"
  [ -n "$mode" ] || exit "$status"
}

# The objects of a first installation.
first_state() {
  find_chart
  find_definitions
  wanted=$(render)
  wanted=$(describe wanted "$wanted" label --local arcus-)
  describe_chart new show chart "$chart"
  hide_content "$wanted"
}

# Helm refuses to run after a run that was killed. This records that run as failed, and keeps its list of objects.
end_unfinished_run() {
  record=$(kubectl --namespace "$namespace" get secrets --output 'jsonpath={.items[*].data.release}' \
    --selector "owner=helm,name=$name,version=$revision,status notin (deployed,failed,superseded,uninstalled)")
  [ -n "$record" ] || return 0
  record=$(echo "$record" | base64 -d | base64 -d | gunzip)
  record=$(printf %s "$record" | sed 's/"status":"[a-z-]*"/"status":"failed"/' | gzip | base64 -w 0)
  printf '{"metadata":{"labels":{"status":"failed","arcus-%s":"%s"}},"stringData":{"release":"%s"}}' "$mode" "$revision" "$record" |
    kubectl --namespace "$namespace" patch secret "sh.helm.release.v1.$name.v$revision" --patch-file /dev/stdin
}

# Prints the namespace and KIND/NAME of each Job and pod among the hooks that has not succeeded.
failed_hooks() {
  objects "$(ask_helm get hooks "$name" 2>/dev/null)" get --ignore-not-found --no-headers \
    --output 'custom-columns=:.metadata.namespace,:.kind,:.metadata.name,:.status.completionTime,:.status.phase' |
    awk '$2 == "Job" && $4 == "<none>" || $2 == "Pod" && $5 != "Succeeded" { print $1, $2 "/" $3 }'
}

print_hook_logs() {
  failed_hooks | while read -r place hook; do
    echo "log of the hook $hook:"
    timeout 30 kubectl --namespace "$place" logs "$hook" --all-containers --tail 6 --pod-running-timeout 5s 2>&1 | without_secrets
  done
}

expect_revision() {
  last=$(kubectl --namespace "$namespace" get secrets --selector "owner=helm,name=$name" --output 'jsonpath={.items[*].metadata.labels.version}')
  last=$(echo "0 $last" | tr ' ' '\n' | sort -n | tail -n 1)
  [ "$last" = "$revision" ] || { echo "Error: the plan was made for revision $revision, but the release now has $last" >&2 && exit 1; }
}

install() {
  expect_revision
  find_chart
  find_definitions
  # With these marks, the add-on can have the namespace among its own objects.
  found=$(kubectl get namespace "$namespace" --ignore-not-found --output name)
  [ -n "$found" ] || objects "---
    { apiVersion: v1, kind: Namespace, metadata: { name: '$namespace', labels: { app.kubernetes.io/managed-by: Helm },
      annotations: { meta.helm.sh/release-name: '$name', meta.helm.sh/release-namespace: '$namespace' } } }" apply --server-side --field-manager arcus
  objects "$secrets" apply --server-side --force-conflicts --field-manager arcus
  objects "$definitions" apply --server-side --force-conflicts --field-manager "$manager"
  objects "$(printf '%s\n' "$definitions" | grep '"kind":"CustomResourceDefinition"')" wait --for condition=established
  end_unfinished_run
  # Not every chart lets Helm replace a hook, and a Job cannot run twice.
  failed_hooks | while read -r place hook; do kubectl --namespace "$place" delete "$hook" --timeout 2m; done
  for object; do
    echo "$object" | { IFS=/ read -r _ kind place own && kubectl --namespace "$place" delete "$kind/$own" --ignore-not-found --timeout 5m; }
  done
  case $mode in
    install) set -- --replace ;;
    upgrade) set -- --reset-values --history-max 10 ;;
  esac
  # A later revision inherits the labels, so they name their own revision.
  with_values "$top/helm" "$mode" "$name" "$chart" "$@" --skip-crds --server-side=true --force-conflicts \
    --labels "arcus=$digest-$((last + 1)),arcus-$mode=$((last + 1))" --hide-notes --wait="$wait" --timeout "${minutes}m" 2>"$work/said" && status=0 || status=1
  without_secrets <"$work/said" >&2
  [ "$status" != 0 ] || return 0
  print_hook_logs
  if grep -qE 'deadline exceeded|timed out' "$work/said"; then
    echo "if it needs more than $minutes min, raise \`wait-minutes\`; if its pods wait for a hook, write \`wait: hooks\`" >&2
  fi
  exit 1
}

values=$(with_secrets values.yaml)
secrets=$(with_secrets secrets.yaml)
digest=$({
  sha256sum <"$file" && printf '%s\n' "$values" "$secrets"
  seq -f 'values-%g.yaml' 0 $((count - 1)) | xargs -r sha256sum
} | sha256sum | cut -c 1-40)
case $task in
  state)
    echo "$digest"
    write_context
    if [ "$mode" = first ]; then mode=install && first_state; else state; fi
    ;;
  undo)
    revision=$7
    write_context
    expect_revision
    manifest=$(ask_helm get manifest "$name" --revision "$revision")
    edits "$manifest" "$secrets" undo
    ;;
  install)
    wait=$9 minutes=${10}
    shift 10
    write_context
    install "$@"
    ;;
esac
