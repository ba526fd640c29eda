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
