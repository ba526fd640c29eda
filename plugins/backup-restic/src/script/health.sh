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
