# job_runs FOLDER: whether the job of this folder runs: its wrapper holds the lock. Before that, systemd knows whether
# it will start. The lock is shared here, so that one probe does not take another for the job.
job_runs() {
  if [ -e "$1/lock" ] && ! flock -s -n "$1/lock" true 3>&- 4>&- 2>/dev/null; then return 0; fi
  if [ -e "$1/status" ] || [ -e "$1/began" ]; then return 1; fi
  read_line "$1/unit"
  [ -n "$REPLY" ] || return 1
  case $(systemctl show -p ActiveState -- "$REPLY" 2>/dev/null) in *=active | *=activating) return 0 ;; esac
  return 1
}
