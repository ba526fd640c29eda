#!/bin/sh
# Written by Arcus. Saves and restores with restic.
#   arcus-backup now            saves a backup
#   arcus-backup check          checks the repository, and reads a sample of its data
#   arcus-backup dump NAMESPACE/NAME [--before TIME]
#                               prints the last dump of a pod, or of the pod with this claim
#   arcus-backup restic WORDS   runs restic with the repository and its password, for example `restic snapshots`
# Arcus and its timer use the other tasks.
# shellcheck disable=SC2034,SC2154 # The files of this folder are joined to one program.
set -eu
umask 077
folder=/var/lib/arcus-backup
notes=$folder/notes
restoring=/var/lib/arcus-restore
# Settings and passwords with which the repository has opened. So a wrong new password stops no backup.
from=$notes/working
# Seconds by which the clocks of two nodes may differ. A later backup is from the future, and does not count.
skew=600

fail() {
  echo "error: $1" >&2
  exit 1
}
setting() { sed -n "s/^$1=//p" "$from/settings"; }
json() { awk "$json_program"; }
# reason FILE: the line of these messages that says best why a command has failed.
reason() { grep -a -m 1 -E '^(Fatal|error)' "$1" || tail -n 1 "$1"; }

# also COMMAND...: copies its input to its output, and gives it to the command, too. That prints to the file `seen`.
also() {
  rm -f "$notes/copy"
  mkfifo "$notes/copy"
  "$@" <"$notes/copy" >"$notes/seen" &
  tee "$notes/copy" || :
  wait $! || : >"$notes/seen"
}

use_repository() {
  export HOME=/root TZ=UTC LC_ALL=C RESTIC_CACHE_DIR="$notes/cache" RESTIC_PASSWORD_FILE="$from/password"
  # shellcheck disable=SC1091 # Written by Arcus.
  if [ -e /etc/arcus-proxy ]; then set -a && . /etc/arcus-proxy && set +a; fi
  repository=$(setting repository) user=$(setting user) cluster=$(setting cluster) shared=$(setting shared)
  disks=$(place_for_disks)
  interval=$(($(setting every-hours) * 3600 - 300))
  case $user,$repository in
    ?*,s3:*) AWS_SECRET_ACCESS_KEY=$(cat "$from/login") && export AWS_ACCESS_KEY_ID="$user" AWS_SECRET_ACCESS_KEY ;;
    ?*,rest:*)
      encoded=$(od -An -v -tx1 "$from/login" | tr -d '\n' | tr ' ' %)
      repository="${repository%%://*}://$user:$encoded@${repository#*://}"
      ;;
    *,/*)
      existing=$repository
      while [ ! -e "$existing" ]; do existing=$(dirname "$existing"); done
      [ "$(stat -L -c %m "$existing")" != / ] || fail "$repository is on the system's disk; mount another file system there"
      ;;
  esac
  export RESTIC_REPOSITORY="$repository"
  region=$(setting s3-region)
  lookup=--option=s3.bucket-lookup=auto
  if [ -n "$region" ]; then lookup=--option=s3.bucket-lookup=dns && export AWS_DEFAULT_REGION="$region"; fi
}

# connect [create]: tries the wanted settings, and keeps them if they work.
connect() {
  from=$folder/wanted
  use_repository
  if ! said=$(timeout 120 restic "$lookup" cat config --no-lock 2>&1); then
    case ${1:-},$said in
      *'wrong password'*) fail "the repository has another password; give the secret backup-password of its first backup" ;;
      create,*) timeout 120 restic "$lookup" init ;;
      *) fail "cannot open the repository: $(echo "$said" | head -n 1)" ;;
    esac
  fi
  list
  # Backups that exist before a node first opens this repository can be those of an earlier cluster. The plugin decides.
  opened="$(timeout 120 restic "$lookup" cat config --no-lock --quiet | json | sed -n 's|^/id.||p') $cluster"
  if [ ! -s catalog ]; then
    rm -f earlier
  elif [ -e opened ]; then
    [ "$(cat opened)" = "$opened" ] || touch earlier
  else
    # Release 3 did not note the repository's id.
    grep -qsxF "repository=$(setting repository)" working/settings || touch earlier
  fi
  grep -qsxF "$opened" opened || rm -f saved-files
  echo "$opened" >opened
  rm -f error
  # A backup can run beside a restore, and reads these files.
  mkdir -p working
  for file in password login settings; do
    if [ -e "$from/$file" ]; then cp "$from/$file" "working.$$" && mv "working.$$" "working/$file"; else rm -f "working/$file"; fi
  done
}

# Whether no other node works on the repository.
is_idle() {
  restic "$lookup" unlock --quiet
  locks=$(restic "$lookup" list locks --quiet --no-lock)
  [ -z "$locks" ]
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Reads the list of snapshots. The README describes their tags.

# Writes three files, the oldest backup first: `snapshots`, with lines SECONDS DATE TIME ID TAG..., and `members` and
# `catalog`, which catalog.awk describes. Other tasks can read them meanwhile.
list() {
  {
    flock -w 900 6 || fail 'another task still reads the list of backups'
    list_snapshots >snapshots.new
    : >members.new
    awk -v limit="$(future)" "$catalog_program" snapshots.new snapshots.new >catalog.new
    for file in snapshots members catalog; do mv $file.new $file; done
  } 6>/run/arcus-backup-list.lock
}

list_snapshots() {
  timeout 300 restic "$lookup" snapshots --no-lock --json --host "$cluster" >listed || fail "restic cannot read the repository"
  json <listed >fields || fail "restic does not list its snapshots as JSON"
  awk -F '[/\t]' '{ value = substr($0, index($0, "\t") + 1) }
    $3 == "time" { time[$2] = value; count = $2 + 1 }
    $3 == "id" { id[$2] = substr(value, 1, 8) }
    $3 == "tags" { tags[$2] = tags[$2] " " value }
    END { for (one = 0; one < count; one++) print time[one], id[one] tags[one] }' fields >rows
  cut -d ' ' -f 1 rows | date -f - '+%s.%N %F %T' >listed
  cut -d ' ' -f 2- rows | paste -d ' ' listed - | sort -s -k 1,1n | sed 's/\.[0-9]*//'
}

# The time after which a backup is from the future.
future() { echo $(($(date +%s) + skew)); }

# last KIND: the id and seconds of the last backup that is not from the future.
last() {
  awk -v kind="$1" -v limit="$(future)" '$1 == kind && $3 <= limit { id = $2; time = $3 }
    END { print id == "" ? "- 0" : id " " time }' catalog
}

# members_of BACKUP: its lines of `members`, without the first word.
members_of() { sed -n "s/^$1 //p" "$notes/members"; }
# about BACKUP WORD: the number in that line of the catalog, if it has one.
about() { sed -n "s/^$2 $1 \\([0-9]*\\).*/\\1/p" "$notes/catalog"; }
# tags_of SNAPSHOT: one in each line.
tags_of() { sed -n "s/^[^ ]* [^ ]* [^ ]* $1 //p" "$notes/snapshots" | tr ' ' '\n'; }
is_disk() { tags_of "$1" | grep -qx disk; }

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Deletes old backups. restic decides which have expired, and unused.awk which snapshots go with them.

# list_expired KIND OPTION...: prints the ids of the expired backups of one kind. The options select its snapshots.
list_expired() {
  least=$(setting keep-at-least)
  # restic would count backups from the future among the last ones.
  least=$((${least:-7} + $(awk -v kind="$1" -v limit="$(future)" '$1 == kind && $3 > limit' catalog | wc -l)))
  shift
  restic "$lookup" forget --dry-run --no-lock --json --quiet --host "$cluster" --group-by host "$@" \
    --keep-within "$(setting keep-days)d" --keep-last $least --keep-daily $least >policy
  json <policy | sed -n 's|^/0/remove/[0-9]*/id.\(.\{8\}\).*|\1|p'
}

expire() {
  list_expired kubernetes --tag kubernetes >expired
  list_expired volumes --tag volume-list --tag volumes >>expired
  awk -v limit="$(future)" "$unused_program" expired members snapshots >unused
  [ -s unused ] || return 0
  xargs restic "$lookup" forget --quiet <unused >/dev/null
  restic "$lookup" prune --quiet >/dev/null
  list
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Checks the repository, and writes the metrics.

# Reads the next part of the data: 30 packs, which are about 500 MB, but at least 1/90. A part that fails is read again.
# The file `checked` has the result. Without a lock, it stops no backup; with one, it cannot meet a deletion.
check() {
  # Each node begins at another part.
  [ -s next-part ] || od -An -N2 -tu2 /dev/urandom >next-part
  read -r turn parts <next-part
  [ -n "$parts" ] || parts=$(($(restic "$lookup" list packs --quiet --no-lock | wc -l) / 30 + 1))
  parts=$((parts > 90 ? 90 : parts))
  set -- "$lookup" check --quiet "--read-data-subset=$((turn % parts + 1))/$parts"
  if said=$(restic "$@" --no-lock 2>&1 || restic "$@" 2>&1); then
    echo $((turn + 1)) >next-part
    echo passed >checked
    return
  fi
  # Without an answer of the repository, the number of its parts is not known.
  [ $parts = 1 ] || echo "$turn $parts" >next-part
  echo "$said" >&2
  case $said in *'already locked'*) ;; *) echo "failed $(echo "$said" | grep . | tail -n 1)" >checked ;; esac
  fail 'the repository has failed its check'
}

# The agent serves this file.
write_metrics() {
  install -d -m 755 /run/arcus-metrics
  {
    echo '# HELP arcus_backup_time_seconds Time of the last backup; for volumes, of the oldest one in it. 0: there is none.'
    for kind in $(setting kinds); do
      found=$(last "$kind")
      oldest=$(about "${found% *}" oldest)
      echo "arcus_backup_time_seconds{kind=\"$kind\"} ${oldest:-${found#* }}"
    done
    echo '# HELP arcus_backup_late_seconds Age from which the last backup is late.'
    for kind in $(setting kinds); do
      found=$(last "$kind")
      took=$(about "${found% *}" took)
      echo "arcus_backup_late_seconds{kind=\"$kind\"} $((($(setting every-hours) + 3) * 3600 + ${took:-0}))"
    done
    echo '# HELP arcus_backup_run_succeeded 1 if the last run on this node had no error.'
    if [ -e error ]; then echo 'arcus_backup_run_succeeded 0'; else echo 'arcus_backup_run_succeeded 1'; fi
    echo '# HELP arcus_backup_check_succeeded 1 if the repository has passed its last check on this node.'
    [ ! -e checked ] || echo "arcus_backup_check_succeeded $(grep -c ^passed checked)"
  } >metrics
  install -m 644 metrics /run/arcus-metrics/backup.new
  mv /run/arcus-metrics/backup.new /run/arcus-metrics/backup.prom
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Finds volumes in the shared directory, and in the place for disks, which has the same layout.

# The folders of the shared directory whose entries are volumes: the agent's, kubeadm's and Rainbond's.
parents='claims volumes rainbond'
# In each of the two: what a restore has not finished.
work=.arcus-restore

# Prints the place for disks, if there is one. A migration takes it out of fstab, and only the next apply out of the settings.
place_for_disks() {
  place=$(setting disks)
  if ! is_listed "$shared" /etc/fstab || is_listed "$place" /etc/fstab /proc/mounts; then echo "$place"; fi
}
# is_listed MOUNT-POINT FILE...
is_listed() {
  point=$1
  shift
  grep -qsE "^[^#[:space:]]+[[:space:]]+${point}[[:space:]]" "$@"
}

# enter DIRECTORY: from then on, relative paths stay in this mount, and fail if it ends.
enter() {
  # `cd` would wait for ever for a server that is gone.
  timeout 60 stat -f "$1" >/dev/null || fail "$1 does not answer"
  cd "$1" || fail "cannot enter $1"
  [ "$(setting mounted)" = no ] || timeout 30 mountpoint -q . || fail "$1 is not mounted"
}

# Prints the volumes below the current directory. A file in `claims` is a disk. Folders with unusual names belong to the rest.
volumes() {
  for parent in $parents; do
    names=$(find . -mindepth 1 -maxdepth 1 -name "$parent" -type d) || return 1
    [ -z "$names" ] || names=$(find "$parent" -mindepth 1 -maxdepth 1 \( -type d -o -type f -path 'claims/*' \) -regex '[a-z]*/[A-Za-z0-9][A-Za-z0-9._-]*') || return 1
    [ -z "$names" ] || echo "$names"
  done
}

has_files() {
  [ -e "$1" ] || [ -L "$1" ] || return 1
  first=$(find "$1" ! -type d -print -quit) || fail "cannot read $PWD/$1"
  [ -n "$first" ]
}

# Prints the volumes in the place for disks.
placed_disks() { [ -z "$disks" ] || (enter "$disks" && volumes); }

# enter_volume PATH: enters the directory that has this volume. A disk in the shared directory wins, as for the agent.
enter_volume() {
  enter "$shared"
  case $disks,$1 in ?*,claims/*) ;; *) return 0 ;; esac
  [ ! -f "$1" ] || return 0
  # While the place is away, an empty folder can stand for a disk in it.
  if (enter "$disks" && [ ! -f "$1" ]) 2>/dev/null; then return 0; fi
  if ! (enter "$disks") 2>/dev/null && has_files "$1"; then return 0; fi
  enter "$disks"
}

# walk PATH ACTION...: runs `find` on a volume. `.` is all that is no volume.
walk() {
  [ "$1" = . ] || { find "$@"; return; }
  shift
  any="\./($(echo "$parents" | tr ' ' '|'))"
  find . -mindepth 1 -regextype posix-extended \( -path './.arcus*' -o -path ./deleted-claims -o \
    -regex "$any/[A-Za-z0-9][A-Za-z0-9._-]*" \( -type d -o -path './claims/*' \) \) -prune -o -regex "$any" -o "$@"
}

# has_acls PATH: only `ls` can tell on every node.
has_acls() {
  # This is how GlusterFS mounts without ACLs. A walk is slow there.
  ! findmnt --target . --types fuse.glusterfs --options default_permissions >/dev/null || return 1
  walk "$1" -exec ls -dnq {} + 2>/dev/null | grep -q '^.\{10\}+'
}

# remove_downloads [TEST...]: only those that pass these tests of `find`.
remove_downloads() {
  for root in "$shared" $disks; do
    (enter "$root" && find . -maxdepth 1 -name $work "$@" -exec rm -rf {} +) || return 1
  done
}

json_program='# Prints a line for each text in JSON: its path, a tab, and its value as `printf %b` takes it. Status 1: no JSON.
BEGIN { RS = "\"" }
function path(  all, level) {
  for (level = 1; level <= depth; level++) all = all "/" key[level]
  return all
}
is_text {
  text = text $0
  if (match($0, /\\+$/) && RLENGTH % 2) {
    text = substr(text, 1, length(text) - 1) "\""
    next
  }
  if (wants_key) key[depth] = text
  else print path() "\t" plain(text)
  is_text = 0
  text = ""
  next
}
{
  for (place = 1; place <= length($0); place++) {
    sign = substr($0, place, 1)
    if (sign == "[" || sign == "{") {
      is_object[++depth] = wants_key = sign == "{"
      key[depth] = 0
      has_begun = 1
    } else if (sign == "]" || sign == "}") {
      depth--
      wants_key = 0
    } else if (sign == ":") wants_key = 0
    else if (sign == "," && is_object[depth]) wants_key = 1
    else if (sign == ",") key[depth]++
    else if (!depth && sign !~ /[ \t\r\n]/) exit is_broken = 1
  }
  is_text = 1
}
# Only `\/` and `\uXXXX` differ from `printf %b`.
function plain(value,  done, code, digit) {
  while (match(value, /\\./)) {
    done = done substr(value, 1, RSTART - 1)
    value = substr(value, RSTART)
    if (value ~ /^\\u00[0-7]/) {
      code = 0
      for (digit = 5; digit <= 6; digit++) code = code * 16 + index("123456789abcdef", tolower(substr(value, digit, 1)))
      done = done sprintf("\\0%03o", code)
      value = substr(value, 7)
    } else {
      done = done (value ~ /^\\\// ? "/" : substr(value, 1, 2))
      value = substr(value, 3)
    }
  }
  done = done value
  gsub(/\n/, "\\n", done)
  return done
}
END { exit is_broken || depth || !has_begun }
'

catalog_program='# Reads the file `snapshots` twice. `limit`: later backups are from the future.
# Writes to `members.new`, for each volume and dump of each backup:
#   BACKUP PATH ID SECONDS MARK HOOK KIB ACLS   `-` stands for none or unknown
# Prints KIND ID SECONDS DATE TIME for each backup, and for one of volumes also:
#   full ID SECONDS                 when a run last tried all volumes
#   took ID SECONDS                 how long the last such run took that has ended, at most a day
#   unfinished ID                   its run has not ended
#   oldest ID SECONDS PATH
#   behind ID PATH DATE TIME        for each volume that this run has not saved; `never` if it has no snapshot
#   marked ID PATH MARK DATE TIME   only for the last backup, with the last one that has no mark, or `never`
function member(name, id,  seconds, fact) {
  seconds = id in time ? time[id] : 0
  split(id in facts ? facts[id] : "-:-:-:-", fact, ":")
  print $4, name, (seconds ? id : "-"), seconds, fact[1], fact[2], fact[3], fact[4] >"members.new"
  # An expired list can stay for one volume, without the others.
  if (name == "snapshot-" id && $4 != newest) return
  # While a run is at work, a volume that no finished run has seen is not late.
  if ($5 != "volume-progress") is_known[name] = has_finished = 1
  if ((seconds || name in is_known || !has_finished) && (oldest == "" || seconds < least)) { oldest = name; least = seconds }
  if (seconds < full) print "behind", $4, name, (seconds ? date[id] : "never")
  if (seconds && fact[1] == "-") unmarked[name] = date[$4]
  else if (seconds && $4 == newest) print "marked", $4, name, fact[1], (name in unmarked ? unmarked[name] : "never")
}
{ is_list = $5 ~ /^(volumes|volume-list|volume-progress)$/ }
NR == FNR {
  time[$4] = $1; date[$4] = $2 " " $3; path[$4] = substr($6, 6)
  if (is_list && $1 <= limit) newest = $4
  for (tag = 7; is_list && tag <= NF; tag++) if ($tag ~ /:/) facts[substr($tag, 1, 8)] = substr($tag, 10)
  next
}
$5 == "kubernetes" { print $5, $4, $1, $2, $3 }
is_list && ($5 != "volume-progress" || $4 == newest) {
  oldest = ""
  full = $6 ~ /^full=/ ? substr($6, 6) + 0 : $1
  if ($5 == "volumes") member(".", $4)
  else for (tag = 7; tag <= NF; tag++) {
    if (split($tag, part, "=") == 2) member(part[2], part[1])
    else if ($tag !~ /:/) member($tag in path ? path[$tag] : "snapshot-" $tag, $tag)
  }
  if ($5 == "volume-progress") print "unfinished", $4
  else if (!has_ended[full]++) took = $1 - full
  print "volumes", $4, $1, $2, $3
  print "full", $4, full
  print "took", $4, (took > 86400 ? 86400 : took + 0)
  print "oldest", $4, least, oldest
}
'

unused_program='# Prints the snapshots that can go. Reads `expired`, `members` and `snapshots`. `limit`: later ones are from the future.
FILENAME == "expired" { spare[$1]; next }
FILENAME == "members" {
  has[$1, $3]
  if (!($1 in spare)) { needed[$1]; needed[$3]; if ($5 != "-") marked[$2] }
  if ($3 != "-" && $5 == "-" && $4 <= limit) { good_list[$2] = $1; good[$2] = $3 }
  next
}
$1 > limit { needed[$4] }
$5 == "volumes" && $1 <= limit { of_release_3 = $4 }
# Another node can be about to name a young snapshot in its list.
$5 == "volume-progress" || ($5 == "volume" && $1 < limit - 7 * 86400) { spare[$4] }
# A dump stays with the last unmarked backup of its volumes.
$6 ~ /^path=dump\// {
  for (tag = 8; tag <= NF; tag++) if ((path = substr($tag, 4)) in marked && (good_list[path], $4) in has) needed[$4]
}
# The files of a node: the last ones, and those that a kept backup of Kubernetes needs.
$5 == "files" { if ($6 in files) spare[files[$6]]; files[$6] = $4 }
$5 == "kubernetes" && !($4 in spare) { for (node in files) needed[files[node]] }
END {
  for (path in marked) if (path in good) { needed[good[path]]; needed[good_list[path]] } else needed[of_release_3]
  for (id in spare) if (!(id in needed)) print id
}
'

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

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Runs the hooks of the pod $namespace/$pod, and gets proof that they have ended well.

# Runs in the pod, with the arguments WORD SECONDS HOOK COMMAND... kubectl also ends with 0 if the kubelet restarts, so only
# the word is a proof. It follows the output in the same stream, and so also proves that all of that has arrived.
# shellcheck disable=SC2016
proving='arcus_word=$1 arcus_limit=$2 arcus_hook=$3
shift 3
if timeout 60 sh -c : 2>/dev/null; then set -- timeout "$arcus_limit" "$@"; fi
if [ "$arcus_hook" = backup-dump ]; then (exec "$@"); else (exec "$@") >/dev/null; fi && printf %s "$arcus_word"'

annotation() { kube --namespace "$namespace" get pod "$pod" --output "jsonpath={.metadata.annotations.arcus/$1}"; }

# in_pod COMMAND...: ends at the $deadline. Its messages can have secrets.
in_pod() {
  left=$((deadline - $(date +%s)))
  [ $left -gt 0 ] || return 124
  timeout $left kubectl --kubeconfig "$(setting kubeconfig)" --namespace "$namespace" exec "$pod" \
    ${container:+"--container=$container"} -- "$@" </dev/null 2>/dev/null
}
has_shell() { [ "$(in_pod "$@" -c 'echo yes')" = yes ]; }

# Whether this line can succeed although a command in a pipe fails.
hides_failures() {
  case $(printf %s "$1" | sed 's/||//g') in *pipefail*) return 1 ;; *'|'*) return 0 ;; *) return 1 ;; esac
}

# run_line HOOK LINE: `arcus/before-backup` gets no pipefail, because existing lines can depend on that.
run_line() {
  if [ "$1" = backup-dump ] && hides_failures "$2"; then
    for shell in sh bash; do
      if has_shell $shell -o pipefail; then run_proven "$1" $shell -o pipefail -c "$2"; return; fi
    done
  fi
  if hides_failures "$2"; then proof=unproven; fi
  run_proven "$1" sh -c "$2"
}

# run_list HOOK WORDS: the words are the output of `json`.
run_list() {
  words=$2
  set -- "$1"
  while IFS= read -r word; do
    word=$(printf %b. "${word#*	}")
    set -- "$@" "${word%.}"
  done <<END
$words
END
  if hides_failures "$*"; then proof=unproven; fi
  if has_shell sh; then run_proven "$@"; return; fi
  proof=unproven word=
  run_command "$@"
}

# run_proven HOOK COMMAND...
run_proven() {
  word=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
  run_command "$1" sh -c "$proving" sh "$word" $((deadline - $(date +%s))) "$@"
}

# run_command HOOK COMMAND...: its output must end with $word.
run_command() {
  sink=drop_output stored=yes
  [ "$1" != backup-dump ] || sink=store_dump
  shift
  { in_pod "$@" && echo 0 >ended || echo $? >ended; } | also tail -c $((${#word} + 1)) | head -c -${#word} | $sink 2>unstored || stored=no
  subject="the command of the pod $namespace/$pod"
  case $stored,$(cat ended) in
    *,0)
      [ "$(tail -c ${#word} seen)" = "$word" ] || fail "the connection to the pod $namespace/$pod has ended before its command"
      [ $sink = drop_output ] || [ "$(wc -c <seen)" -gt ${#word} ] || fail "$subject has printed nothing"
      ;;
    # If restic ends first, kubectl gets SIGPIPE.
    no,141) ;;
    *,124) fail "$subject has not ended in time; raise \`hook-minutes\`" ;;
    *) fail "$subject has failed with status $(cat ended)" ;;
  esac
  [ $stored = yes ] || fail "restic has not stored the output of $subject: $(reason unstored)"
}
drop_output() { cat >/dev/null; }

# Runs the hooks that the pod has. Prints its mark, or `-`.
run_hooks() {
  container=$(annotation before-backup-container) || fail "cannot read the pod $namespace/$pod"
  proof=- commands=
  for name in before-backup backup-dump; do
    command=$(annotation $name) || fail "cannot read the pod $namespace/$pod"
    commands=$commands$command
    if printf %s "$command" | tr -d '\n\t' | grep -q '^ *\[ *"' && words=$(printf %s "$command" | json); then
      run_list $name "$words"
    elif [ -n "$command" ]; then
      run_line $name "$command"
    fi
  done
  [ -n "$commands" ] || fail "the pod $namespace/$pod has no hook any more"
  [ -z "$command" ] || echo "dump/$namespace/$pod $run $proof:hook:-:-" >>saved
  echo $proof
}

# Prints the result of `run_hooks`, which runs once in a run. The file `ran` has NAMESPACE POD SECONDS RESULT.
hook_result() {
  if ! cut -d ' ' -f 1,2 ran | grep -qxF "$namespace $pod"; then
    # The hooks of a namespace share their time, so no tenant stops the backups of others.
    spent=$(awk -v own="$namespace" '$1 == own { sum += $3 } END { print sum + 0 }' ran)
    minutes=$(setting hook-minutes) since=$(date +%s)
    deadline=$((since + ${minutes:-60} * 60 - spent))
    said=$(run_hooks 2>&1 | tail -n 1)
    printf '%s\n' "$namespace $pod $(($(date +%s) - since)) $said" >>ran
  fi
  awk -v own="$namespace $pod" '$1 " " $2 == own' ran | cut -d ' ' -f 4-
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Stores the output of the hook `arcus/backup-dump`, and gets it back. A list names it like a volume, as dump/NAMESPACE/POD.

# Saves its input as the dump of $namespace/$pod, with the claims and volumes of the pod as tags.
store_dump() {
  tags=$(awk -v own="$namespace $pod" '
    FILENAME == "hooks" && $2 " " $3 == own && $1 !~ /^dump\// { printf ",of=%s", $1 }
    FILENAME == "pods" && $1 " " $2 == own { for (word = 5; word <= NF; word++) if ($word ~ /^claim=/) printf ",%s", $word }' hooks pods)
  restic "$lookup" backup --quiet --host "$cluster" --tag "volume,path=dump/$namespace/$pod,run=$run$tags" --time "$begun" \
    --stdin --stdin-filename dump
}

# find_dumps NAMESPACE NAME SECONDS: prints PATH ID SECONDS MARK of those in the last backup before that time that has any.
# The name of a pod wins over that of a claim.
find_dumps() {
  awk -v prefix="dump/$1/" -v name="$2" -v before="$3" '
    FILENAME == "snapshots" { time[$4] = $1; if (index($0 " ", " claim=" name " ")) has_claim[$4]; next }
    $3 != "-" && time[$1] < before && index($2, prefix) == 1 && ($2 == prefix name || $3 in has_claim) {
      if ($1 != backup) { backup = $1; of_pod = of_claim = "" }
      line = $2 " " $3 " " $4 " " $5 "\n"
      if ($2 == prefix name) of_pod = line; else of_claim = of_claim line
    }
    END { printf "%s", of_pod != "" ? of_pod : of_claim }' snapshots members
}

# dumps_of BACKUP PATH: prints `dump` and the arguments that get it, for each dump of this volume.
dumps_of() {
  awk -v backup="$1" -v tag=" of=$2 " '
    FILENAME == "snapshots" { time[$4] = $1; if (index($0 " ", tag)) is_own[$4]; next }
    $1 == backup && $3 in is_own { print substr($2, 6), time[$1] }' snapshots members |
    while read -r pod seconds; do echo "dump $pod --before '$(date -d "@$((seconds + 1))" '+%F %T')'"; done
}

# dump NAMESPACE/NAME [--before TIME]
dump() {
  case $#,${1:-},${2:-} in
    1,?*/?*,) before=$(future) ;;
    3,?*/?*,--before) before=$(date -d "$3" +%s) || fail "write the time in UTC, such as '2026-05-01 10:00'" ;;
    *) fail 'usage: arcus-backup dump NAMESPACE/CLAIM-OR-POD [--before TIME]' ;;
  esac
  list
  found=$(find_dumps "${1%%/*}" "${1#*/}" "$before")
  if [ -z "$found" ]; then
    found=$(sed -n 's|^[^ ]* dump/\([^ ]*\) [^-].*|\1|p' members | sort -u | xargs)
    fail "the repository has no such dump of $1; pods with dumps: ${found:-none}"
  fi
  # shellcheck disable=SC2086 # Plain words.
  set -- $found
  [ $# = 4 ] || fail "several pods with this claim have a dump; name one of them: $(echo "$found" | sed 's|^dump/||; s/ .*//' | xargs)"
  echo "the dump of the pod ${1#dump/}, from the backup that began on $(date -d "@$3" '+%F %T') UTC" >&2
  [ "$4" = - ] || echo 'warning: nothing proves that this dump is complete; look at its end before you load it' >&2
  restic "$lookup" dump --quiet --no-lock "$2" /dump || fail 'the output is not complete; try an earlier dump with --before'
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Unpacks the archive of a disk straight into a new file with ext4.

# As in the agent's node/volumes/disks/image.rs.
features=none,has_journal,ext_attr,resize_inode,dir_index,filetype,extent,64bit,flex_bg,sparse_super,large_file,huge_file,dir_nlink,extra_isize,metadata_csum,mmp
holes=nodiscard,lazy_itable_init=1,lazy_journal_init=1
mib=1048576

# Reads an archive. Prints the KiB that its entries take in blocks of 4 KiB, and their number.
measure_archive() {
  { tar --list --block-number --file=- 2>/dev/null || :; cat >/dev/null; } |
    awk '{ kib += int(($2 - block + 7) / 8) * 4; block = $2 + 0 } END { printf "%.0f %d\n", kib, NR }'
}

# with_archive ID COMMAND...: gives it the archive of a disk.
with_archive() {
  archive=$1
  shift
  rm -f "$notes/dumped"
  { restic "$lookup" dump --quiet --no-lock "$archive" /files.tar </dev/null && touch "$notes/dumped"; } | "$@" && [ -e "$notes/dumped" ]
}

# unpack OPTION...: ACLs return as attributes, which have the numbers of users. `--acls` would use their names on the nodes.
unpack() {
  tar --extract --file=- --ignore-zeros --same-permissions --numeric-owner --xattrs --xattrs-include='*' \
    --warning=no-timestamp "$@" 2>"$notes/unpacked" || fail "$(head -n 1 "$notes/unpacked")"
}

# attach FILE: sets `device`. The kernel frees it when this shell ends, however that happens.
attach() {
  device=$(losetup --find --show --sector-size=4096 "$1")
  exec 7<"$device"
  # Without it, each block would be a request of its own to the storage.
  losetup --direct-io=on "$device" 2>/dev/null || :
  losetup --detach "$device"
}

# fill ID: no path leads to the mount, so it ends with this subshell.
fill() (
  mkdir -p /run/arcus-backup.disk
  mount -n -t ext4 -o nodev,nosuid,errors=remount-ro,data_err=abort,noinit_itable "$device" /run/arcus-backup.disk
  cd /run/arcus-backup.disk || exit
  umount -n --lazy /run/arcus-backup.disk
  # PostgreSQL would refuse a folder that is not empty.
  rmdir lost+found
  with_archive "$1" unpack || exit 1
  # For tar, an attribute that it cannot set is no error.
  if grep -a -m 1 'Cannot set' "$notes/unpacked" >&2; then exit 1; fi
  sync --file-system .
)

# After a write has failed, ext4 leaves its journal open, or notes an error.
wait_for_unmount() {
  for _ in $(seq 30); do
    header=$(dumpe2fs -h "$device" 2>/dev/null)
    case $header in *needs_recovery* | *'with errors'*) sleep 1 ;; *) return 0 ;; esac
  done
  fail 'the storage has not taken all writes to the new disk'
}

# write_image ID FILE BYTES [INODES [EXTENDED-OPTION]]
write_image() {
  rm -f "$2" "$notes/unpacked"
  truncate --size $((($3 + 4095) / 4096 * 4096)) "$2"
  # A journal inside the first shard of GlusterFS saves requests in each commit.
  journal=location=1
  [ "$3" -lt $((1024 * mib)) ] || journal=size=24,$journal
  mkfs.ext4 -qF -Tdefault -b4096 -m0 ${4:+"-N$4"} -O $features -E "$holes${5:+,$5}" -J $journal "$2" >/dev/null
  attach "$2"
  fill "$1"
  wait_for_unmount
  sync "$device" "$2"
}

larger() { echo $(($1 > $2 ? $1 : $2)); }

# make_disk ID FILE BYTES: the size is 0 if it is not known. The disk gets larger if its files need that: one that has grown
# has a smaller journal and fewer inodes than a new one, and so holds more.
make_disk() {
  if [ "$3" != 0 ]; then
    strictly write_image "$@"
    [ "$result" != 0 ] || return 0
    grep -qsE 'No space left|Wrote only' "$notes/unpacked" || exit 1
  fi
  measured=$(with_archive "$1" measure_archive)
  bytes=$(larger $((${measured% *} * 1024 * 11 / 10)) "$3")
  growth=
  if [ "$3" = 0 ]; then
    # Its claim can have any size, and resize2fs 1.47.0 damages a disk that grows beyond its reserved descriptor blocks.
    # They take 4 MiB with each copy of the superblock.
    growth=resize=4000000000 bytes=$((bytes + 4 * mib + (bytes < 1024 * mib ? bytes / 32 : 32 * mib)))
  fi
  bytes=$(larger $((bytes + 16 * mib)) $((32 * mib)))
  # A disk keeps its inodes per 128 MiB when the agent enlarges it. mkfs gives 8192 to a large one.
  inodes=$(larger $(((bytes / (128 * mib) + 1) * 8192)) $((${measured#* } * 11 / 10)))
  (write_image "$1" "$2" "$bytes" "$inodes" "$growth")
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Saves Kubernetes, and the files of plugins.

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
  # As tags, because another node can save the volumes.
  covered=$(grep -shx '[a-z]*/[A-Za-z0-9][A-Za-z0-9._-]*' kubernetes/plugins/*/covers | sed 's/^/,covers=/' | tr -d '\n')
  (cd kubernetes && snapshot --tag "kubernetes$covered" .)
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

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Saves one volume, and decides on its mark. These functions run where `set -e` has no effect.

# snapshot ARGUMENT...: succeeds only if restic has read every file that still exists.
snapshot() {
  status=0
  restic "$lookup" backup --quiet --host "$cluster" "$@" 2>"$notes/unread" </dev/null || status=$?
  [ $status != 0 ] || return 0
  grep -v -e ': no such file or directory$' -e '^Warning: at least one source file' "$notes/unread" >&2 && return 1
  [ $status = 3 ] && grep -q ': no such file or directory$' "$notes/unread"
}

# read_disk PATH OPTION...: the agent reads the files on the node that has mounted the disk.
read_disk() {
  name=${1#claims/} bytes=$(stat -c %s "$1") || return 1
  shift
  { /usr/local/bin/arcus-agent export "$name" </dev/null && echo 0 >"$notes/ended" || echo $? >"$notes/ended"; } | also measure_archive |
    restic "$lookup" backup --quiet --host "$cluster" "$@" --tag "bytes=$bytes" --tag disk --stdin --stdin-filename files.tar >&2 || return 1
  case $(cat "$notes/ended") in 0) change=- ;; 3) change=changed ;; *) fail 'the agent has not sent all files' ;; esac
  read -r kib _ <"$notes/seen" || return 1
  echo "$change $((kib < bytes / 1024 ? kib : bytes / 1024)):-"
}

# read_folder PATH OPTION...
read_folder() {
  name=$1 excluded=/dev/null acls=-
  shift
  [ "$name" != . ] || excluded=$notes/excluded
  # The time of the start, by the clock of the storage.
  touch "$storage_lock"
  snapshot "$@" --exclude-file "$excluded" "$name" >&2 && ls -d "$name/." >/dev/null || return 1
  if has_acls "$name"; then acls=acls; fi
  { walk "$name" -printf '%k %n %y\n' -newercc "$storage_lock" -printf 'changed\n' && [ "$status" = 0 ] || echo changed; } |
    awk -v acls=$acls -v change=- 'NF == 1 { change = $1 } $2 { kib += $3 == "d" ? $1 : $1 / $2 }
      END { printf "%s %.0f:%s\n", change, kib, acls }'
}

# read_volume PATH RUN: stores a snapshot. Prints `changed` or `-`, and KIB:ACLS.
read_volume() {
  enter_volume "$1"
  set -- "$1" --tag "volume,path=$1,run=$2" --time "$begun"
  if [ -f "$1" ]; then read_disk "$@"; else read_folder "$@"; fi
}

# earlier PATH: prints MARK:HOOK of its last backup.
earlier() { awk -v path="$1" '$1 == path { print $4 ":" $5 }' before; }

# Whether a hook belongs to this volume, although no running pod has one.
misses_hook() {
  [ -z "$(pods_of "$1" waits)" ] || return 0
  [ "$1" != . ] && [ -z "$(pods_of "$1" none)" ] && earlier "$1" | grep -q :hook
}

# prepare PATH: runs the hooks of its pods. Sets `hook` and `mark`.
prepare() {
  hook=- mark=-
  pods_of "$1" >due-hooks
  while read -r namespace pod; do
    hook=hook said=$(hook_result)
    case $said in -) ;; unproven) mark=unproven ;; *) fail "${said#error: }" ;; esac
  done <due-hooks
  # The program of a plugin has dumped its data.
  if tags_of "$(last kubernetes | cut -d ' ' -f 1)" | grep -qxF "covers=$1"; then hook=hook; fi
  if [ $hook = - ] && misses_hook "$1"; then hook=hook mark=no-hook; fi
}

# try_volume PATH: adds PATH RUN MARK:HOOK:KIB:ACLS to the file `saved`. The last line of a path counts.
try_volume() {
  prepare "$1"
  case $1 in dump/*) return 0 ;; esac
  found=$(read_volume "$1" "$run") || return 1
  [ $hook = hook ] || mark=${found% *}
  echo "$1 $run $mark:$hook:${found#* }" >>saved
  # A volume that always changes is not read twice every time.
  if [ "$mark" = changed ] && [ "$(earlier "$1")" != changed:- ] && found=$(read_volume "$1" "$run-again"); then
    echo "$1 $run-again ${found% *}:-:${found#* }" >>saved
  fi
}

save_volume() {
  said=$(try_volume "$1" 2>&1 </dev/null) && return 0
  printf '%s\n' "error: $1 is not saved: ${said#error: }" | head -n 1 >&2
  return 1
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Saves each volume by itself. Then a list names the last complete snapshot of each. Only snapshots in a list count.

storage_lock=.arcus-backup.lock
# Seconds after which a run writes a list of what it has saved so far.
progress_interval=600

# Writes `paths`, with all that a backup must have, and `excluded`, with what does not belong to `.`.
find_paths() {
  # restic refuses an empty directory.
  (enter "$shared" && mkdir -p claims && volumes) >present || fail "cannot list the volumes in $shared"
  if ! placed_disks >>present; then
    is_complete=no
    sed -n 's|^\(claims/[^ ]*\).*|\1|p' before >>present
  fi
  # The folder of a claim must exist. If it is lost, its volume fails, and so keeps its last backup.
  sort -u present bound >paths
  sed "s|^|$shared/|" paths >excluded
  printf '%s\n' "$shared/.arcus*" "$shared/deleted-claims" >>excluded
  sed -n 's|^\(dump/[^ ]*\).*|\1|p' hooks >>paths
  echo . >>paths
}

# choose_paths AGE: writes `todo`, and `wanted` for the list. Fails if there is nothing to do.
choose_paths() {
  if [ $((now - ${full:-0})) -ge "$1" ] || [ "$1" = 0 ]; then
    full=$now
    tee todo <paths >wanted || exit 1
  else
    awk -v full="$full" '$3 < full { print $1 }' before >behind
    [ -s behind ] || return 1
    grep -xFf paths behind >todo || :
    awk -v full="$full" '$3 >= full { print $1 }' before | cat - todo >wanted || exit 1
  fi
}

# write_list TAG: volumes that this run has not saved keep their last complete snapshot. One of release 3 has all volumes.
# They also keep their dumps, although the pod can have another name by now.
write_list() {
  list
  cut -d ' ' -f 1 saved wanted | sort -ru >named
  awk -v limit=$((now + skew)) '
    FILENAME == "saved" { run[$1] = "run=" $2; facts[$1] = $3; next }
    FILENAME == "snapshots" {
      if ($5 == "volume") is_part[$4]
      if ($6 ~ /^path=dump\//) dump_tags[$4] = $0 " "
      if ($5 == "volumes" && $1 <= limit) { whole = $4; whole_time = $1 }
      if ((path = substr($6, 6)) in run && $7 == run[path]) new[path] = $4 "," $4 ":" facts[path]
      next
    }
    FILENAME == "members" {
      if ($3 in is_part && $4 <= limit) { old[$2] = $3 "," $3 ":" $5 ":" $6 ":" $7 ":" $8; time[$2] = $4 }
      next
    }
    { is_named[$0] }
    $0 in new { print "--tag=" new[$0]; next }
    $0 in old && time[$0] >= whole_time + 0 { print "--tag=" old[$0]; is_old[$0]; next }
    { print "--tag=" (whole == "" || /^dump\// ? "lacks" : whole) "=" $0 }
    END {
      for (dump in old) if (!(dump in is_named)) for (path in is_old) {
        if (time[dump] >= time[path] && index(dump_tags[substr(old[dump], 1, 8)], " of=" path " ")) { print "--tag=" old[dump]; break }
      }
    }' saved snapshots members named >tags
  # shellcheck disable=SC2046 # Plain words.
  restic "$lookup" backup --quiet --host "$cluster" --tag "$1,full=$full" $(cat tags) --stdin --stdin-filename volumes <named
}

# Saves the paths in `todo`.
save_paths() {
  run=$now-$$ begun=$(date -d "@$now" '+%F %T') noted_at=$now
  : >ran
  : >saved
  while read -r path; do
    if [ -s saved ] && [ $(($(date +%s) - noted_at)) -ge $progress_interval ]; then
      strictly write_list volume-progress </dev/null
      noted_at=$(date +%s)
    fi
    save_volume "$path" || is_complete=no
  done <todo
}

# save_volumes AGE: saves all volumes if the last run is older, else those that it has not saved.
save_volumes() {
  # Another node can be at work. Not every storage has locks.
  (enter "$shared")
  exec 8>>"$shared/$storage_lock"
  flock -w 3000 -E 99 8 2>/dev/null || [ $? != 99 ] || { [ "$1" != 0 ] && return 0; } || fail 'another node still saves the volumes'
  # No step of a restore takes that long.
  remove_downloads -mtime +1 2>/dev/null || :
  ask_kubernetes
  list
  found=$(last volumes) now=$(date +%s) is_complete=yes
  members_of "${found% *}" >before
  full=$(about "${found% *}" full)
  find_paths
  choose_paths "$1" || return 0
  save_paths
  [ -s saved ] || [ ! -s todo ] || exit 1
  write_list volume-list
  touch has-saved
  [ $is_complete = yes ]
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Decides what a run saves, deletes and checks.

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
    # This needs the repository for itself. While another node saves, or this one restores, it waits for the next backup.
    if flock -n 5 && is_idle; then expire; fi 5>"$restore_lock"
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

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Downloads the backup of Kubernetes, with the secrets and the files of plugins.

# download KUBERNETES [VOLUMES]: ids of backups.
download() {
  [ ! -d "$restoring" ] || return 0
  rm -rf download "$restoring.new"
  restic "$lookup" restore --no-lock "$1" --target download
  place_secrets
  place_files "$1"
  echo "$*" >download/backups
  mv download "$restoring.new"
  sync
  mv "$restoring.new" "$restoring"
}

# Arcus reads them here, and gives them to the other nodes. Backups of release 3 have none.
place_secrets() {
  [ -d download/secrets ] || return 0
  install -d -m 700 "/var/lib/arcus/$cluster/secrets"
  for secret in download/secrets/*; do
    [ ! -f "$secret" ] || install -m 600 "$secret" "/var/lib/arcus/$cluster/secrets"
  done
}

# place_files KUBERNETES: the files that this node had at the time of that backup, or else its first ones.
place_files() {
  id=$(awk -v backup="$1" -v node="node=$(setting node)" '
    $4 == backup { is_later = 1 }
    $5 == "files" && $6 == node && (!is_later || id == "") { id = $4 }
    END { print id }' snapshots)
  [ -n "$id" ] || return 0
  restic "$lookup" restore --no-lock "$id" --target download/node
  for saved in download/node/var/lib/arcus-*/*; do
    path=${saved#download/node}
    [ -d "${path%/*}" ] || mkdir -m "$(stat -c %a "${saved%/*}")" "${path%/*}"
    echo "$path" >>placed
    mv -T "$saved" "$path"
  done
  rm -r download/node
}

# A reset deletes only the files that steps have written.
remove_placed() {
  [ -e placed ] || return 0
  while read -r path; do
    rm -f "$path"
    rmdir "${path%/*}" 2>/dev/null || :
  done <placed
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Downloads one volume to $work. Its line of `members` is in the variables of `read_member`. $size is `folder`, or the bytes
# of the disk that it must become.

read_member() { read -r path id _ mark _ kib acls; }

becomes_disk() { [ "$size" != folder ] && is_disk "$id"; }
enter_target() { if becomes_disk; then enter "${disks:-$shared}"; else enter "$shared"; fi; }

# restic has this option since 0.15.
restores_holes() { restic restore --help | grep -q -e --sparse; }

# Prints the MiB that the download needs, with room for inodes and a journal. It is not known for a part of a snapshot.
needed_mib() {
  if [ "$path" = . ] || tags_of "$id" | grep -qx volumes; then
    kib=0
  elif [ "${kib:--}" = - ] || ! { is_disk "$id" || restores_holes; }; then
    total=$(restic "$lookup" stats --quiet --no-lock --json "$id" | sed -n 's/.*"total_size": *\([0-9]*\).*/\1/p')
    kib=$((${total:-0} / 1024))
  fi
  # The agent copies such a folder into a disk.
  if [ "$size" != folder ] && ! is_disk "$id"; then kib=$((kib * 2)); fi
  echo $((kib * 21 / 20 / 1024 + 32))
}
free_mib() { echo $(($(stat -f -c '%a * %S' .) / mib)); }

# A new hole changes the time of a file, and takes the capabilities from a program.
dig_holes() {
  # shellcheck disable=SC2016 # For the inner shell.
  find "$work" -type f -size +1M ! -perm /111 -exec sh -ec 'for file; do
    time=$(stat -c %y "$file")
    fallocate --dig-holes "$file" 2>/dev/null || :
    touch -m -d "$time" "$file"
  done' sh {} +
}

# Reads an archive. Prints ./NAME and a zero byte for each entry with an ACL. `printf` undoes the quoting of tar.
names_with_acls() {
  tar --list -vv --file=- --ignore-zeros --numeric-owner --acls --xattrs --xattrs-include='*' --quoting-style=c |
    sed -nE '/^[^ ]/h; /^  (a: (.*,)?mask::|x: [0-9]+ system.posix_acl_access$)/ {
      g; s/^[^"]*"(\.?\/)?(([^"\\]|\\.)*)".*/.\/\2/; s/\/$//; s/%/%%/g; s/$/\\0/p
    }' | xargs -r -d '\n' -n 1 printf
}

# note_lost_acls DIRECTORY SOURCE: `arcus verify` names these volumes. Without its ACL, a file gives the rights of the mask to
# its group, so the group loses all. SOURCE is the directory's path in the snapshot. `find` keeps links out of the paths.
note_lost_acls() {
  echo "$path" >>"$notes/lost-acls"
  restic "$lookup" dump --quiet --no-lock "$id" "$2" | names_with_acls | sort -zu >"$notes/had-acls"
  (cd "$1" && find . ! -type l -print0 | sort -z | comm -z -12 - "$notes/had-acls" | xargs -0r chmod g-rwx)
}

# get_folder OPTION...: restic reports no error if the storage refuses ACLs.
get_folder() {
  if restores_holes; then set -- --sparse "$@"; fi
  (umask 022 && restic "$lookup" restore --quiet --no-lock "$id" --target "$work" "$@")
  [ "${1:-}" = --sparse ] || dig_holes
  if [ "$acls" = acls ] && ! (cd "$work" && has_acls "$path"); then note_lost_acls "$work" /; fi
}

# For a claim that was a disk, and is a folder now. GlusterFS keeps its own state in `trusted.*`.
get_disk_as_folder() {
  mkdir -p "$work/$path"
  with_archive "$id" unpack --directory "$work/$path" --xattrs-exclude='trusted.*' || exit 1
  if grep -q posix_acl "$notes/unpacked"; then note_lost_acls "$work/$path" /files.tar; fi
}

# get OPTION...: enters the directory that gets the volume, and downloads it. The options select files of a folder.
get() {
  enter_target
  rm -rf "$work"
  needed=$(needed_mib) free=$(free_mib)
  [ "$needed" -le "$free" ] || fail "it needs $needed MiB, and $PWD has $free MiB free"
  mkdir "$work"
  if becomes_disk; then
    mkdir "$work/claims"
    make_disk "$id" "$work/$path" "$size"
  elif is_disk "$id"; then
    get_disk_as_folder
  else
    get_folder "$@"
  fi
}

# attempt COMMAND...: sets `result`. After a failure, it also sets `why`, and deletes the download.
attempt() {
  strictly "$@" 2>"$notes/attempted" </dev/null
  [ "$result" != 0 ] || return 0
  why=$(reason "$notes/attempted" | sed 's/^error: //' | cut -c 1-300)
  tail -n 20 "$notes/attempted" >&2
  remove_downloads
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Restores all volumes that it can, and names the others. Files appear under their name only when they are complete.

# Prints what a restore decides on as a whole, below the current directory: each volume, and each other entry.
units() {
  find . -mindepth 1 -maxdepth 1 ! -name '.arcus*' ! -name .trashcan ! -name deleted-claims -printf '%y %f\n' | while IFS= read -r entry; do
    case " $parents ,$entry" in
      *" ${entry#? } "*,d\ *) find "${entry#? }" -mindepth 1 -maxdepth 1 ;;
      *) printf '%s\n' "${entry#? }" ;;
    esac
  done
}

# move_back UNIT: from the download in $work, unless the storage has files there.
move_back() {
  has_files "./$1" && return 0
  case $1 in */*) [ -d "${1%/*}" ] || mkdir -m "$(stat -c %a "$work/${1%/*}")" "./${1%/*}" ;; esac
  [ ! -d "$1" ] || find "./$1" -depth -type d -exec rmdir {} +
  printf '%s\n' "$1" >>"$notes/restored"
  mv -T "$work/$1" "./$1"
}

# Prints the units that have files. They are newer than any backup, so they stay.
survivors() (
  placed_disks
  enter "$shared"
  units >"$notes/units"
  while IFS= read -r unit; do
    if has_files "./$unit"; then printf '%s\n' "$unit"; fi
  done <"$notes/units"
)

# The new cluster can have made an empty folder, on which pods would start.
remove_empty() (
  enter "$shared"
  [ "$1" = . ] || [ ! -d "$1" ] || has_files "./$1" || find "./$1" -depth -type d -exec rmdir {} +
)

# Turns paths into patterns of restic.
as_patterns() { sed 's/[][*?\\]/\\&/g; s|^|/|'; }

# Restores the member in the variables of `read_member`.
bring_back() {
  size=folder
  set -- --include "$(printf '%s\n' "$path" | as_patterns)"
  if is_disk "$id"; then
    size=$(tags_of "$id" | sed -n 's/^bytes=//p')
    size=${size:-0}
    remove_empty "$path"
  elif [ "$path" = . ]; then
    set --
    as_patterns <left >units
    while IFS= read -r unit; do set -- "$@" --exclude "$unit"; done <units
  fi
  get "$@"
  (cd "$work" && units) >"$notes/units"
  while IFS= read -r unit; do move_back "$unit"; done <"$notes/units"
}

# Only a fault of this volume lets the restore go on. After an outage, the next try brings back all.
try_member() {
  attempt bring_back
  [ "$result" != 0 ] || return 0
  timeout 120 restic "$lookup" cat config --no-lock </dev/null >/dev/null ||
    fail "the repository does not answer; run \`arcus restore\` again"
  if [ "$path" = . ] && list_parts; then try_parts; return; fi
  printf '%s\n' "failed $path ($why)" >>result
  remove_empty "$path"
}

# The snapshot of `.` has several units, and in release 3 all volumes. One that is damaged must not cost the others.
list_parts() {
  echo "$parents" | tr ' ' '\n' >parents
  # shellcheck disable=SC2046 # Plain words.
  restic "$lookup" ls --quiet --no-lock "$id" / $(as_patterns <parents) </dev/null >entries &&
    sed -n 's|^/||p' entries | grep -vxF -f parents -f left >parts
}
try_parts() {
  while IFS= read -r path; do try_member; done <parts
  path=.
}

# files BACKUP: the result has a line for each volume that is `left`, has `failed`, is `marked`, has a `dump`, or that the backup `lacks`.
files() {
  members_of "$1" | grep -v ^dump/ >chosen || fail "the repository has no backup $1"
  touch restored
  survivors >left
  # Other plugins leave these volumes alone, too.
  grep -vxFf restored left | sort -u >"$restoring/kept"
  sed 's/^/left /' "$restoring/kept" >result
  while read_member; do
    if grep -qxF "$path" "$restoring/kept"; then continue; fi
    if [ "$id" != - ] && ! grep -qxF "$path" left; then try_member; fi
    if grep -qF "failed $path (" result; then continue; fi
    if grep -qxF "$path" restored || { [ "$path" = . ] && [ "$id" != - ]; }; then
      [ "${mark:--}" = - ] || echo "marked $path ($mark)" >>result
      dumps_of "$1" "$path" >>result
    else
      echo "lacks $path" >>result
      remove_empty "$path"
    fi
  done <chosen
  remove_downloads
  mv result "files-$1"
}

# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Restores one claim. Each task has the arguments BACKUP RUN SIZE PARENT NAME..., where the volume is PARENT/NAME, and the
# words of NAME are joined without blanks.

# A claim that was created again has another id in its name, and can have moved from Rainbond's volumes to the agent's.
read_arguments() {
  backup=$1 run=$2 size=$3 parent=$4
  shift 4
  name=$(printf %s "$@")
  case $parent/$name in
    claims/*) one="claims/${name%_*}_*" other="rainbond/pvc-*_${name%_*}" ;;
    rainbond/pvc-*_*_*) one="rainbond/pvc-*_${name#*_}" other="claims/${name#*_}_*" ;;
    *) one=$parent/$name other=$parent/$name ;;
  esac
}

# Prints the lines of its input that begin with the volume itself, or else with one of the same claim.
best_matches() {
  others=
  while read -r first more; do
    # shellcheck disable=SC2254 # Patterns.
    case $first in
      "$parent/$name") echo "$first${more:+ $more}" && return ;;
      $one | $other) others="$others$first${more:+ $more}\n" ;;
    esac
  done
  printf %b "$others"
}
require_single() {
  [ "$(echo "$1" | grep -c .)" = 1 ] || fail "this backup has no single folder $one; choose another one with --before"
}

# Sets the variables of `read_member`. In a backup of release 3, `.` has all volumes.
choose_member() {
  grep -q "^$backup " members || fail "a newer backup has replaced the chosen one; run \`arcus restore\` again"
  found=$(members_of "$backup" | grep -v '^[^ ]* - ' | best_matches)
  [ -n "$found" ] || found=$(members_of "$backup" | sed -n '/^\. [^-]/p')
  require_single "$found"
  read_member <<END
$found
END
}

# For the plan. Prints `mark MARK`, the lines of `dumps_of`, `acls` if a folder may get some, and before the download
# `space NEEDED FREE DIRECTORY`, in MiB.
inspect() {
  read_arguments "$@"
  choose_member
  [ "$path" = . ] || [ "$mark" = - ] || echo "mark $mark"
  [ "$path" = . ] || dumps_of "$backup" "$path"
  if ! becomes_disk && { [ "$acls" = acls ] || is_disk "$id"; }; then echo acls; fi
  [ ! -e "fetched-$run" ] || return 0
  enter_target
  unfinished=$(du -sm "$work" 2>/dev/null | cut -f 1)
  echo "space $(needed_mib) $(($(free_mib) + ${unfinished:-0})) $PWD"
}

get_claim() {
  get --include "/$one" --include "/$other"
  found=$(find "$work" -mindepth 2 -maxdepth 2 -printf '%P\n' | best_matches)
  require_single "$found"
  mv "$work/$found" "$work/run-$run"
  echo "$PWD" >"$notes/fetched-$run"
}

# Downloads the volume. The file fetched-RUN names the directory that has it.
fetch() {
  read_arguments "$@"
  choose_member
  remove_downloads
  attempt get_claim
  [ "$result" = 0 ] || fail "$parent/$name is not restored, and stays as it is: $why"
}

# set_aside DIRECTORY: moves the volume away, if it is there.
set_aside() (
  enter "$1"
  [ -e "$parent/$name" ] || return 0
  old=deleted-claims/$(date +%F)
  mkdir -p "$old"
  mv -T "$parent/$name" "$old/$name.$run"
  echo "the replaced files are in $1/$old"
)

# Replaces the volume by its download.
claim() {
  read_arguments "$@"
  enter "$(cat "fetched-$run")"
  [ -e "$work/run-$run" ] || fail "the download is gone; run \`arcus restore\` again"
  # The one that pods would get goes last, so an interruption uncovers no older one.
  [ ! -d "$shared/$parent/$name" ] || set_aside "$shared"
  for root in $disks "$shared"; do set_aside "$root"; done
  mkdir -p "$parent"
  mv -T "$work/run-$run" "$parent/$name"
  rm -rf "$work"
  touch "$notes/restored-$run"
}

# shellcheck shell=sh disable=SC2154 # The files of this folder are joined to one program.
# Runs the task.

# strictly COMMAND...: ends it at its first error, and sets `result`. In a condition, the shell would ignore errors.
strictly() {
  set +e
  (
    set -e
    "$@"
  )
  result=$?
  set -e
}
with_repository() {
  use_repository
  "$@"
}

# Keeps the first line of a failure for `arcus verify`.
noted() {
  strictly with_repository "$@" 2>said
  cat said >&2
  rm -rf error kubernetes
  if [ "$result" != 0 ]; then reason said >error; fi
  write_metrics
  if [ "$result" = 0 ] && [ "$task" = now ]; then echo 'the backup is saved' >&2; fi
  exit "$result"
}

# lock MODE SECONDS HOLDER: locks the open file 9.
lock() {
  flock -n "$1" 9 && return
  echo "$3 runs on this node; waiting for its end" >&2
  flock -w "$2" "$1" 9 || fail "$3 still runs on this node after $2 s; try again later"
}

task=${1:-}
[ $# = 0 ] || shift
if [ "$task" = restic ]; then
  use_repository
  exec restic "$lookup" "$@"
fi
mkdir -p "$notes"
cd "$notes" || exit
# A backup can take hours, so the restore of a claim has a lock of its own.
restore_lock=/run/arcus-backup-restore.lock
case $task in
  inspect) ;;
  dump) exec 9>$restore_lock && lock --shared 3600 'a restore, or the deletion of old backups,' ;;
  open | fetch | claim) exec 9>$restore_lock && lock --exclusive 3600 'another restore, or the deletion of old backups,' ;;
  *) exec 9>/run/arcus-backup.lock && lock --exclusive 86400 'a backup' ;;
esac
case $task in
  create) connect create ;;
  connect) connect ;;
  open)
    connect
    rm -f opened-* fetched-* restored-*
    touch "opened-$1"
    ;;
  adopt) rm -f earlier ;;
  due | check) noted "$task" ;;
  now) noted save 0 ;;
  save-files)
    with_repository may_save
    list
    save_files
    ;;
  download | files | inspect | fetch | claim | dump) with_repository "$task" "$@" ;;
  close)
    rm -rf files-* restored earlier
    rm -rf "$restoring"
    ;;
  forget)
    remove_placed
    rm -rf "$restoring" "$restoring.new" "$notes" "$folder/wanted" /run/arcus-metrics/backup.prom
    ;;
  *) fail "unknown task \`$task\`; use now, check, dump or restic" ;;
esac

