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
