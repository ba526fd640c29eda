# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Asks Kubernetes which pods use which volumes.

kube() { kubectl --kubeconfig "$(setting kubeconfig)" --request-timeout=60s "$@" </dev/null; }

# Prints NAMESPACE POD PHASE hooks=[before][dump] claim=NAME... path=PATH... Tenants choose the last ones, so they are escaped.
list_pods() {
  kube get pods --all-namespaces --field-selector status.phase!=Succeeded,status.phase!=Failed --output go-template --template '
    {{- range .items}}{{.metadata.namespace}} {{.metadata.name}}
      {{- if .metadata.deletionTimestamp}} Ending{{else}} {{.status.phase}}{{end}} hooks=
      {{- with .metadata.annotations}}
        {{- if index . "arcus/before-backup"}}before{{end}}{{if index . "arcus/backup-dump"}}dump{{end}}
      {{- end}}
      {{- range .spec.volumes}}
        {{- with .persistentVolumeClaim}} claim={{urlquery .claimName}}{{end}}{{with .hostPath}} path={{urlquery .path}}{{end}}
      {{- end}}{{"\n"}}
    {{- end}}'
}

# Writes `bound`, with the volume of each claim, and `hooks`, with a line PATH NAMESPACE POD [STATE] for each volume and dump
# of a pod. The state is `waits` if its hook cannot run, and `none` if it runs without one.
# Without the API, the old files stay: a volume then fails, instead of being saved without a dump.
ask_kubernetes() {
  touch bound hooks pods
  [ -e "$(setting kubeconfig)" ] || return 0
  list_pods >pods.new || return 0
  kube get pv --output \
    'jsonpath={range .items[?(@.status.phase=="Bound")]}{.spec.claimRef.namespace} {.spec.claimRef.name} {.spec.hostPath.path}{.spec.csi.driver}:{.spec.csi.volumeHandle}{"\n"}{end}' >claims || return 0
  mv pods.new pods
  : >bound
  awk -v shared="$shared/" -v parents="^($(echo "$parents" | tr ' ' '|'))/[A-Za-z0-9][A-Za-z0-9._-]*$" '
    # The volume that has this path, or `.`. Empty: it is not in the shared directory.
    function volume(path,  part) {
      gsub(/%2F/, "/", path)
      sub(/:$/, "", path)
      sub(/^volumes\.arcus:/, shared "claims/", path)
      sub(/^\/var\/lib\/arcus-volumes\//, shared "rainbond/", path)
      if (index(path "/", shared) != 1) return ""
      split(substr(path, length(shared) + 1), part, "/")
      return part[1] "/" part[2] ~ parents ? part[1] "/" part[2] : "."
    }
    FILENAME == "claims" { if ((source[$1, $2] = volume($3)) ~ /\//) print source[$1, $2] >"bound"; next }
    $3 == "Running" && $4 ~ /dump/ { print "dump/" $1 "/" $2, $1, $2 }
    $3 == "Running" || $4 != "hooks=" {
      for (word = 5; word <= NF; word++) {
        path = $word ~ /^claim=/ ? source[$1, substr($word, 7)] : volume(substr($word, 6))
        if (path != "") print path, $1, $2 ($3 != "Running" ? " waits" : $4 == "hooks=" ? " none" : "")
      }
    }' claims pods | sort -u >hooks
}

# pods_of PATH [STATE]: prints NAMESPACE POD of each.
pods_of() { awk -v path="$1" -v state="${2:-}" '$1 == path && $4 == state { print $2, $3 }' hooks; }
