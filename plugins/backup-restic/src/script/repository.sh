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
