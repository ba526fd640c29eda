# shellcheck shell=sh disable=SC2154 # The files of this folder are joined to one program.
# Saves Kubernetes, and each volume by itself. A function that can fail runs where `set -e` has no effect.

# The folders of the shared directory whose entries are volumes: the agent's, kubeadm's and Rainbond's.
parents='claims volumes rainbond'

# Enters the shared directory. From then on, relative paths stay in this mount, and fail if it ends.
enter() {
  # `cd` would wait for ever for a server that is gone.
  timeout 60 stat -f "$shared" >/dev/null || fail "$shared does not answer"
  cd "$shared" || fail "cannot enter $shared"
  [ "$(setting mounted)" = no ] || timeout 30 mountpoint -q . || fail "$shared is not mounted"
}

# Prints the volumes below the current directory. A file in `claims` is a disk. Folders with unusual names belong to the rest.
volumes() {
  for parent in $parents; do
    names=$(find . -mindepth 1 -maxdepth 1 -name "$parent" -type d) || return 1
    [ -z "$names" ] || names=$(find "$parent" -mindepth 1 -maxdepth 1 \( -type d -o -type f -path 'claims/*' \) -regex '[a-z]*/[A-Za-z0-9][A-Za-z0-9._-]*') || return 1
    [ -z "$names" ] || echo "$names"
  done
}

# snapshot ARGUMENT...: succeeds only if restic has read every file that still exists.
snapshot() {
  status=0
  restic "$lookup" backup --quiet --host "$cluster" "$@" 2>"$notes/unread" </dev/null || status=$?
  [ $status != 0 ] || return 0
  grep -v -e ': no such file or directory$' -e '^Warning: at least one source file' "$notes/unread" >&2 && return 1
  [ $status = 3 ] && grep -q ': no such file or directory$' "$notes/unread"
}

save_kubernetes() {
  rm -rf kubernetes
  mkdir kubernetes
  set -- /var/lib/arcus-kubernetes/save "$notes/kubernetes"
  # /var/lib can have `noexec`.
  if [ -x "$1" ]; then "$@"; else sh "$@"; fi >&2
  # After etcd, so that a platform's database knows all objects of the snapshot.
  for program in /usr/local/sbin/arcus-save-*; do
    [ -x "$program" ] || continue
    own=$notes/kubernetes/plugins/${program##*/arcus-save-}
    mkdir -p "$own"
    timeout 3600 "$program" "$own" </dev/null >&2 9>&- || fail "$program has failed with status $?"
  done
  if [ -d "/var/lib/arcus/$cluster/secrets" ]; then cp -rp "/var/lib/arcus/$cluster/secrets" kubernetes; fi
  (cd kubernetes && snapshot --tag kubernetes .)
  rm -r kubernetes
}

# Prints time, size and path of the files that plugins have listed on this node. The query `status` has the same lines.
listed_files() {
  for list in /var/lib/arcus-*/backup-files; do
    [ -f "$list" ] || continue
    grep -x '[A-Za-z0-9][A-Za-z0-9._-]*' "$list" | while read -r name; do
      [ ! -f "${list%/*}/$name" ] || stat -c '%Y %s %n' "${list%/*}/$name"
    done
  done
}

# Saves these files if they have changed. Each node does so for itself, because only one may have them.
save_files() {
  node=$(setting node)
  listed_files >files
  if [ -n "$node" ] && [ -s files ]; then
    if cmp -s files saved-files && grep -q " files node=$node\$" snapshots; then return 0; fi
    # shellcheck disable=SC2046 # Plain paths.
    snapshot --tag files --tag "node=$node" $(cut -d ' ' -f 3 files) || fail 'the files of the plugins are not saved'
  fi
  mv files saved-files
}

kube() { kubectl --kubeconfig "$(setting kubeconfig)" "$@" </dev/null; }

# Writes `bound`, with the volume of each claim, and `hooks`, with a line `PATH NAMESPACE POD` for each volume of a running
# pod that has a command. Without the API, the old files stay: a volume then fails, instead of being saved without a dump.
ask_kubernetes() {
  touch bound hooks
  [ -e "$(setting kubeconfig)" ] || return 0
  # Tenants choose the last word of each line, so it is escaped.
  # shellcheck disable=SC2016 # Templates of Go.
  kube --request-timeout=60s get pods --all-namespaces --field-selector status.phase=Running --output go-template --template \
    '{{range .items}}{{$it := .metadata}}{{if and $it.annotations (not $it.deletionTimestamp)}}{{if index $it.annotations "arcus/before-backup"}}{{range .spec.volumes}}{{if .persistentVolumeClaim}}{{$it.namespace}} {{$it.name}} claim {{urlquery .persistentVolumeClaim.claimName}}{{"\n"}}{{else if .hostPath}}{{$it.namespace}} {{$it.name}} path {{urlquery .hostPath.path}}{{"\n"}}{{end}}{{end}}{{end}}{{end}}{{end}}' >hooked || return 0
  kube --request-timeout=60s get pv --output \
    'jsonpath={range .items[?(@.status.phase=="Bound")]}{.spec.claimRef.namespace} {.spec.claimRef.name} {.spec.hostPath.path}{.spec.csi.driver}:{.spec.csi.volumeHandle}{"\n"}{end}' >claims || return 0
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
    { path = $3 == "claim" ? source[$1, $4] : volume($4) }
    path != "" { print path, $1, $2 }' claims hooked | sort -u >hooks
}

# hook NAMESPACE POD: runs its command inside the pod. That is a list in JSON, or a line for the pod's shell.
hook() {
  namespace=$1 pod=$2
  annotation() { kube --request-timeout=60s --namespace "$namespace" get pod "$pod" --output "jsonpath={.metadata.annotations.arcus/$1}"; }
  command=$(annotation before-backup) && container=$(annotation before-backup-container) || return 1
  if printf %s "$command" | tr -d '\n\t' | grep -q '^ *\[ *"' && words=$(printf %s "$command" | json); then
    set --
    while IFS= read -r word; do
      word=$(printf %b. "${word#*	}")
      set -- "$@" "${word%.}"
    done <<END
$words
END
  else
    set -- sh -c "$command"
  fi
  # The commands of a namespace share one hour, so no tenant stops the backups of others.
  left=$(awk -v own="$namespace" '$1 == own { sum += $2 } END { print 3600 - sum }' "$notes/spent")
  [ "$left" -gt 0 ] || return 124
  since=$(date +%s) ended=0
  # Its output can have secrets.
  timeout "$left" kubectl --kubeconfig "$(setting kubeconfig)" --namespace "$namespace" exec "$pod" \
    ${container:+"--container=$container"} -- "$@" </dev/null >/dev/null 2>&1 || ended=$?
  echo "$namespace $(($(date +%s) - since))" >>"$notes/spent"
  return $ended
}

# save_path PATH OPTION...: the agent reads the files of a disk on the node that has mounted it.
save_path() {
  saved=$1 excluded=/dev/null
  shift
  if [ -f "$saved" ]; then
    rm -f "$notes/exported"
    { /usr/local/bin/arcus-agent export "${saved#claims/}" </dev/null && touch "$notes/exported"; } |
      restic "$lookup" backup --quiet --host "$cluster" "$@" --tag disk --stdin --stdin-filename files.tar && [ -e "$notes/exported" ]
    return
  fi
  [ "$saved" != . ] || excluded=$notes/excluded
  snapshot "$@" --exclude-file "$excluded" "$saved" && ls -d "$saved/." >/dev/null
}

# save_volume PATH: `.` is all that is no volume. Each pod's command runs once in a run.
save_volume() {
  awk -v path="$1" '$1 == path { print $2, $3 }' "$notes/hooks" >"$notes/due-hooks"
  while read -r owner; do
    grep -qxF "$owner" "$notes/ran" && continue
    # shellcheck disable=SC2086 # Namespace and name.
    hook $owner || { echo "error: $1 is not saved: the command of the pod $namespace/$pod has failed with status $?" >&2 && return 1; }
    echo "$owner" >>"$notes/ran"
  done <"$notes/due-hooks"
  said=$( (enter && save_path "$1" --tag volume --tag "path=$1" --tag "run=$run" --time "$begun") 2>&1) && return 0
  echo "error: $1 is not saved: $(echo "$said" | head -n 1 | sed 's/^error: //')" >&2
  return 1
}

# save_volumes AGE: saves all volumes if the last run is older, else those that it could not save. Then a list names the
# last complete snapshot of each. Only snapshots in a list count.
save_volumes() {
  ask_kubernetes
  # Another node can be at work. Not every storage has locks.
  (enter)
  exec 8>>"$shared/.arcus-backup.lock"
  flock -w 3000 -E 99 8 2>/dev/null || [ $? != 99 ] || { [ "$1" != 0 ] && return 0; } || fail 'another node still saves the volumes'
  list
  found=$(last volumes) now=$(date +%s)
  sed -n "s/^${found% *} //p" members >before
  full=$(awk -v id="${found% *}" '$1 == "full" && $2 == id { time = $3 } END { print time + 0 }' catalog)
  # restic refuses an empty directory.
  (enter && mkdir -p claims && volumes) >present || fail "cannot list the volumes in $shared"
  # The folder of a claim must exist. If it is lost, its volume fails, and so keeps its last backup.
  sort -u present bound >paths
  sed "s|^|$shared/|" paths >excluded
  printf '%s\n' "$shared/.arcus*" "$shared/deleted-claims" >>excluded
  echo . >>paths
  if [ $((now - full)) -ge "$1" ] || [ "$1" = 0 ]; then
    full=$now
    cp paths todo
    cp paths wanted
  else
    awk -v full="$full" '$3 < full { print $1 }' before >behind
    [ -s behind ] || return 0
    grep -xFf paths behind >todo || :
    awk -v full="$full" '$3 >= full { print $1 }' before | cat - todo | sort -r >wanted
  fi

  run=$now-$$ begun=$(date -d "@$now" '+%F %T')
  : >ran
  : >spent
  : >saved
  while read -r path; do
    if save_volume "$path"; then echo "$path" >>saved; fi
  done <todo
  [ -s saved ] || [ ! -s todo ] || exit 1
  list
  # The others keep their last complete snapshot. One of release 3 has all volumes.
  awk -v run="run=$run" -v limit=$((now + skew)) '
    FILENAME == "saved" { is_saved[$0]; next }
    FILENAME == "snapshots" {
      if ($5 == "volume") is_part[$4]
      if ($5 == "volumes" && $1 <= limit) { whole = $4; whole_time = $1 }
      if ($7 == run && substr($6, 6) in is_saved) new[substr($6, 6)] = $4
      next
    }
    FILENAME == "members" { if ($3 in is_part && $4 <= limit) { old[$2] = $3; time[$2] = $4 }; next }
    $0 in new { print "--tag=" new[$0]; next }
    $0 in old && time[$0] >= whole_time + 0 { print "--tag=" old[$0]; next }
    { print "--tag=" (whole == "" ? "lacks" : whole) "=" $0 }' saved snapshots members wanted >tags
  # shellcheck disable=SC2046 # Plain words.
  restic "$lookup" backup --quiet --host "$cluster" --tag volume-list --tag "full=$full" $(cat tags) --stdin --stdin-filename volumes <wanted
  touch has-saved
  cmp -s todo saved
}

may_save() {
  [ ! -d "$restoring" ] || fail "a restore is not finished; run \`arcus restore\` again"
  [ ! -e earlier ] || fail "the repository has the backups of an earlier cluster; to get its data, run \`arcus reset\` and \`arcus restore\`; to let new backups replace them, run \`arcus apply --accept adopt:backups\`"
}

# save AGE: saves each kind whose last backup, from any node, is older than that. One that fails does not stop the other.
save() {
  may_save
  list
  rm -f has-saved failed
  strictly save_files
  [ "$result" = 0 ] || touch failed
  for kind in $(setting kinds); do
    found=$(last "$kind")
    [ "$kind" = volumes ] || [ "$1" = 0 ] || [ $(($(date +%s) - ${found#* })) -ge "$1" ] || continue
    strictly "save_$kind" "$1"
    if [ "$result" != 0 ]; then touch failed; elif [ "$kind" = kubernetes ]; then touch has-saved; fi
  done
  if [ -e has-saved ]; then
    list
    # This needs the repository for itself. While another node saves, it waits for the next backup.
    if is_idle; then expire; fi
  fi
  [ ! -e failed ]
}

# The task of the timer. It checks the repository once a day, and every hour while that fails.
due() {
  strictly save "$interval"
  saving=$result
  if [ ! -e earlier ] && [ ! -d "$restoring" ] && [ -s catalog ]; then
    if [ -z "$(find . -maxdepth 1 -name checked -mmin -1440)" ] || grep -q ^failed checked; then
      if is_idle; then check; fi
    fi
  fi
  return "$saving"
}
