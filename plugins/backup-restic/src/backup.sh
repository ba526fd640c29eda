#!/bin/sh
# Written by Arcus. Saves and restores with restic.
#   arcus-backup now            saves a backup
#   arcus-backup restic WORDS   runs restic with the repository and its password, for example `restic snapshots`
# Arcus and its timer use the other tasks.
set -eu
umask 077
folder=/var/lib/arcus-backup
notes=$folder/notes
restoring=/var/lib/arcus-restore
# Settings and passwords with which the repository has opened. So a wrong new password stops no backup.
from=$notes/working

fail() {
  echo "error: $1" >&2
  exit 1
}
setting() { sed -n "s/^$1=//p" "$from/settings"; }

use_repository() {
  export HOME=/root TZ=UTC RESTIC_CACHE_DIR="$notes/cache" RESTIC_PASSWORD_FILE="$from/password"
  # shellcheck disable=SC1091 # Written by Arcus.
  if [ -e /etc/arcus-proxy ]; then set -a && . /etc/arcus-proxy && set +a; fi
  repository=$(setting repository) user=$(setting user) cluster=$(setting cluster) shared=$(setting shared)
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
}

# Writes the catalog. Each line has the kind, id, seconds since 1970, date and time of a backup, the oldest first.
list() {
  timeout 300 restic snapshots --no-lock --compact --host "$cluster" >"$notes/listed" || fail "restic cannot read the repository"
  awk '$1 ~ /^[0-9a-f]+$/ && NF == 5 { print $5, $1, $2, $3 }' "$notes/listed" >"$notes/rows"
  cut -d ' ' -f 3- "$notes/rows" | date -f - +%s | paste -d ' ' - "$notes/rows" | awk '{ print $2, $3, $1, $4, $5 }' >"$notes/listed"
  mv "$notes/listed" "$notes/catalog"
}

# connect [create]: tries the wanted settings, and keeps them if they work.
connect() {
  from=$folder/wanted
  use_repository
  if ! said=$(timeout 120 restic cat config --no-lock 2>&1); then
    case ${1:-},$said in
      *'wrong password'*) fail "the repository has another password; give the secret backup-password of its first backup" ;;
      create,*) timeout 120 restic init ;;
      *) fail "cannot open the repository: $(echo "$said" | head -n 1)" ;;
    esac
  fi
  list
  rm -rf "$notes/working" "$notes/error"
  cp -r "$from" "$notes/working"
}

need_shared() {
  [ "$(setting mounted)" = no ] || timeout 30 mountpoint -q "$shared" || fail "$shared is not mounted"
}
save_kubernetes() {
  rm -rf "$notes/kubernetes"
  mkdir "$notes/kubernetes"
  /var/lib/arcus-kubernetes/save "$notes/kubernetes" >&2
  (cd "$notes/kubernetes" && restic backup --quiet --host "$cluster" --tag kubernetes .)
  rm -r "$notes/kubernetes"
}
save_volumes() {
  need_shared
  # restic refuses an empty directory. With status 3 it has saved all files that it could read: some vanished meanwhile.
  mkdir -p "$shared/claims"
  (cd "$shared" && restic backup --quiet --host "$cluster" --tag volumes --exclude "$shared/.arcus*" --exclude "$shared/deleted-claims" .) || [ $? = 3 ]
}

# save SECONDS: saves each kind whose last backup, from any node, is older than that.
save() {
  [ ! -d $restoring ] || fail "a restore is not finished; run \`arcus restore\` again"
  list
  saved=
  for kind in $(setting kinds); do
    last=$(awk -v kind="$kind" '$1 == kind { last = $3 } END { print last + 0 }' "$notes/catalog")
    [ $(($(date +%s) - last)) -ge "$1" ] || continue
    "save_$kind"
    saved=yes
    list
  done
  [ -n "$saved" ] || return 0
  # This needs the repository for itself. While another node saves, it waits for the next backup.
  restic unlock --quiet
  if [ -z "$(restic list locks --quiet --no-lock)" ]; then
    restic forget --quiet --host "$cluster" --group-by tags --keep-within "$(setting keep-days)d" --prune >/dev/null
    list
  fi
}
due() { save $(($(setting every-hours) * 3600 - 300)); }

# Keeps the last lines of a failure for `arcus verify`.
noted() {
  set +e
  (
    set -e
    use_repository
    "$@"
  ) 2>"$notes/said"
  status=$?
  cat "$notes/said" >&2
  rm -rf "$notes/error" "$notes/kubernetes"
  if [ $status != 0 ]; then { grep -m 1 -E '^(Fatal|error)' "$notes/said" || tail -n 1 "$notes/said"; } >"$notes/error"; fi
  exit $status
}

# download KUBERNETES [VOLUMES]: ids of backups.
download() {
  [ ! -d $restoring ] || return 0
  rm -rf "$notes/download" $restoring.new
  restic restore --no-lock "$1" --target "$notes/download"
  echo "$*" >"$notes/download/backups"
  mv "$notes/download" $restoring.new
  sync
  mv $restoring.new $restoring
}

# files ID: a storage that has survived has newer files than any backup, so it stays as it is.
files() {
  need_shared
  if [ ! -e "$notes/began-$1" ] && [ -n "$(find "$shared/" -path "$shared/.*" -prune -o -type f -print -quit)" ]; then
    echo "$shared has files, so none are restored"
  else
    touch "$notes/began-$1" && sync
    (umask 022 && restic restore --no-lock "$1" --target "$shared")
  fi
  touch "$notes/files-$1"
  rm -f "$notes/began-$1"
}

# claim ID RUN PARENT NAME...: restores the folder PARENT/NAME of a volume. The words of NAME are joined without blanks.
# A claim that was created again has another id at the end of its name.
claim() {
  need_shared
  id=$1 run=$2 parent=$3
  shift 3
  name=$(printf %s "$@") work=$shared/.arcus-restore pattern=$(printf %s "$@")
  if [ "$parent" = claims ]; then pattern="${name%_*}_*"; fi
  rm -rf "$work"
  restic restore --no-lock "$id" --target "$work" --include "/$parent/$pattern"
  found=$work/$parent/$name
  # shellcheck disable=SC2086 # A pattern.
  set -- "$work/$parent"/$pattern
  if [ ! -d "$found" ] && [ $# = 1 ]; then found=$1; fi
  [ -d "$found" ] || { rm -rf "$work" && fail "this backup has no single folder $parent/$pattern; choose another one with --before"; }
  if [ -e "$shared/$parent/$name" ]; then
    old=$shared/deleted-claims/$(date +%F)
    mkdir -p "$old"
    mv "$shared/$parent/$name" "$old/$name.$run"
    echo "the replaced files are in $old"
  fi
  mkdir -p "$shared/$parent"
  mv "$found" "$shared/$parent/$name"
  rm -rf "$work"
  touch "$notes/restored-$run"
}

task=$1
shift
if [ "$task" = restic ]; then
  use_repository
  exec restic "$@"
fi
mkdir -p $notes
cd $notes
exec 9>/run/arcus-backup.lock
flock 9
case $task in
  create) connect create ;;
  connect) connect ;;
  open)
    connect
    rm -f opened-* restored-*
    touch "opened-$1"
    ;;
  due) noted due ;;
  now) noted save 0 ;;
  download | files | claim)
    use_repository
    "$task" "$@"
    ;;
  close) rm -rf $restoring files-* ;;
  forget) rm -rf $restoring $restoring.new $notes $folder/wanted ;;
  *) fail "unknown task $task" ;;
esac
