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
  if [ "$result" != 0 ]; then { grep -m 1 -E '^(Fatal|error)' said || tail -n 1 said; } >error; fi
  write_metrics
  exit "$result"
}

task=${1:-}
[ $# = 0 ] || shift
if [ "$task" = restic ]; then
  use_repository
  exec restic "$lookup" "$@"
fi
mkdir -p "$notes"
cd "$notes" || exit
exec 9>/run/arcus-backup.lock
flock 9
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
  download | files | fetch | claim) with_repository "$task" "$@" ;;
  close)
    rm -rf files-* restored earlier
    rm -rf "$restoring"
    ;;
  forget)
    remove_placed
    rm -rf "$restoring" "$restoring.new" "$notes" "$folder/wanted" /run/arcus-metrics/backup.prom
    ;;
  *) fail "unknown task \`$task\`; use now, check or restic" ;;
esac
