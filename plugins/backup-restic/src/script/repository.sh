#!/bin/sh
# Written by Arcus. Saves and restores with restic.
#   arcus-backup now            saves a backup
#   arcus-backup check          checks the repository, and reads a sample of its data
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

use_repository() {
  export HOME=/root TZ=UTC LC_ALL=C RESTIC_CACHE_DIR="$notes/cache" RESTIC_PASSWORD_FILE="$from/password"
  # shellcheck disable=SC1091 # Written by Arcus.
  if [ -e /etc/arcus-proxy ]; then set -a && . /etc/arcus-proxy && set +a; fi
  repository=$(setting repository) user=$(setting user) cluster=$(setting cluster) shared=$(setting shared)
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

# Reads the repository into three files, the oldest backup first.
#   snapshots   SECONDS DATE TIME ID TAG...
#   members     BACKUP PATH ID SECONDS   the snapshot of each volume in a backup; `- 0` if it has none
#   catalog     KIND ID SECONDS DATE TIME; for a backup of volumes also:
#               full ID SECONDS            when a run last tried all volumes
#               oldest ID SECONDS PATH
#               behind ID PATH DATE TIME   for each volume that this run could not save; `never` if it has no snapshot
# The README describes the tags.
list() {
  timeout 300 restic "$lookup" snapshots --no-lock --json --host "$cluster" >listed || fail "restic cannot read the repository"
  json <listed >fields || fail "restic does not list its snapshots as JSON"
  awk -F '[/\t]' '{ value = substr($0, index($0, "\t") + 1) }
    $3 == "time" { time[$2] = value; count = $2 + 1 }
    $3 == "id" { id[$2] = substr(value, 1, 8) }
    $3 == "tags" { tags[$2] = tags[$2] " " value }
    END { for (one = 0; one < count; one++) print time[one], id[one] tags[one] }' fields >rows
  cut -d ' ' -f 1 rows | date -f - '+%s.%N %F %T' >listed
  cut -d ' ' -f 2- rows | paste -d ' ' listed - | sort -s -k 1,1n | sed 's/\.[0-9]*//' >snapshots
  : >members
  awk '
    function member(path, id,  seconds) {
      seconds = id in time ? time[id] : 0
      print $4, path, (seconds ? id : "-"), seconds >"members"
      if (oldest == "" || seconds < least) { oldest = path; least = seconds }
      if (seconds < full) print "behind", $4, path, (seconds ? date[id] : "never")
    }
    NR == FNR { time[$4] = $1; date[$4] = $2 " " $3; path[$4] = substr($6, 6); next }
    { oldest = ""; full = $1 }
    $5 == "kubernetes" { print $5, $4, $1, $2, $3 }
    $5 == "volumes" || $5 == "volume-list" {
      if ($6 ~ /^full=/) full = substr($6, 6) + 0
      if ($5 == "volumes") member(".", $4)
      else for (tag = 7; tag <= NF; tag++) {
        if (split($tag, part, "=") == 2) member(part[2], part[1])
        else member($tag in path ? path[$tag] : "snapshot-" $tag, $tag)
      }
      print "volumes", $4, $1, $2, $3
      print "full", $4, full
      print "oldest", $4, least, oldest
    }' snapshots snapshots >listed
  mv listed catalog
}

# last KIND: the id and seconds of the last backup that is not from the future.
last() {
  awk -v kind="$1" -v limit=$(($(date +%s) + skew)) '$1 == kind && $3 <= limit { id = $2; time = $3 }
    END { print id == "" ? "- 0" : id " " time }' catalog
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
  rm -rf working error
  cp -r "$from" working
}

# Deletes expired backups, and snapshots of volumes that no backup names. Another node can be about to name a young one.
expire() {
  least=$(setting keep-at-least)
  tac snapshots | awk -v now="$(date +%s)" -v skew=$skew -v days="$(setting keep-days)" -v least="${least:-7}" '
    { kind = $5 == "volume-list" ? "volumes" : $5 }
    kind == "volume" { if ($1 < now - 7 * 86400) spare[$4] }
    # The files of a node: the last ones, and those that a kept backup of Kubernetes needs.
    kind == "files" && has_files[$6]++ { spare[$4] }
    kind == "kubernetes" || kind == "volumes" {
      keeps = $1 > now + skew
      if (!keeps) {
        if (!(kind in newest)) newest[kind] = $1
        if (++count[kind] <= least || $1 > newest[kind] - days * 86400) keeps = 1
        if (!day[kind, $2]++ && ++dates[kind] <= least) keeps = 1
      }
      if (keeps && kind == "kubernetes") split("", has_files)
      if (!keeps) spare[$4]
      else for (tag = 6; tag <= NF; tag++) named[substr($tag, 1, 8)]
    }
    END { for (id in spare) if (!(id in named)) print id }' >expired
  [ -s expired ] || return 0
  xargs restic "$lookup" forget --quiet <expired >/dev/null
  restic "$lookup" prune --quiet >/dev/null
  list
}

# Whether no other node works on the repository.
is_idle() {
  restic "$lookup" unlock --quiet
  locks=$(restic "$lookup" list locks --quiet --no-lock)
  [ -z "$locks" ]
}

# The file `checked` has the result. Without a lock, it stops no backup; with one, it cannot meet a deletion.
check() {
  if said=$(restic "$lookup" check --quiet --no-lock --read-data-subset=500M 2>&1 || restic "$lookup" check --quiet --read-data-subset=500M 2>&1); then
    echo passed >checked
    return
  fi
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
      oldest=$(sed -n "s/^oldest ${found% *} \\([0-9]*\\).*/\\1/p" catalog)
      echo "arcus_backup_time_seconds{kind=\"$kind\"} ${oldest:-${found#* }}"
    done
    echo '# HELP arcus_backup_late_seconds Age from which the last backup is late.'
    for kind in $(setting kinds); do echo "arcus_backup_late_seconds{kind=\"$kind\"} $((($(setting every-hours) + 3) * 3600))"; done
    echo '# HELP arcus_backup_run_succeeded 1 if the last run on this node had no error.'
    if [ -e error ]; then echo 'arcus_backup_run_succeeded 0'; else echo 'arcus_backup_run_succeeded 1'; fi
    echo '# HELP arcus_backup_check_succeeded 1 if the repository has passed its last check on this node.'
    [ ! -e checked ] || echo "arcus_backup_check_succeeded $(grep -c ^passed checked)"
  } >metrics
  install -m 644 metrics /run/arcus-metrics/backup.new
  mv /run/arcus-metrics/backup.new /run/arcus-metrics/backup.prom
}
