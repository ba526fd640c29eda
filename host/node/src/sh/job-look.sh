# job_fact ID FOLDER [FORMER]: one line each: when the job began, its exit status, the boot that it began in, this boot,
# `running` or `ended`; then the end of its output, as base64. FORMER is the job's folder in an earlier release. It
# counts while its job runs, and until the job is started again.
job_fact() {
  local file text state=ended
  if [ -n "${3-}" ] && { [ ! -d "$2" ] || job_runs "$3"; }; then set -- "$1" "$3"; fi
  if [ ! -d "$2" ]; then
    if [ -e "$STATE" ] && [ ! -x "$STATE" ]; then say "$1" 13 ''; else say "$1" 20 ''; fi
    return
  fi
  # In this order, a job that begins or ends meanwhile never looks as if it had ended without a status.
  read_line "$2/began"
  text="$REPLY
"
  if job_runs "$2"; then state=running; fi
  for file in "$2/status" "$2/boot-id" /proc/sys/kernel/random/boot_id; do
    read_line "$file"
    text="$text$REPLY
"
  done
  say "$1" 0 "$text$state
$( { [ ! -e "$2/output" ] || tail -c 4096 "$2/output"; } 2>/dev/null | base64)"
}
