# start_job FOLDER UNIT FEED SCRIPT AGAIN [FORMER]: starts a job as a systemd unit, unless it runs already, here or in
# FORMER, its folder in an earlier release. FEED prints its input, SCRIPT its program: job-wrapper.sh with the command.
# With AGAIN 0, a job that has ended in FOLDER is not started again.
start_job() {
  local folder="$1" unit="$2" feed="$3" script="$4" again="$5" former="${6-}"
  with_systemd || return
  mkdir -p -m 0700 "${folder%/*}" || {
    failed state.failed "cannot create ${folder%/*}"
    return
  }
  exec 8>>"${folder%/*}/.guard"
  flock -w 20 8 3>&- 4>&- || {
    failed job.failed "the job is already being started"
    return
  }
  start_job_locked
  exec 8>&-
}

# start_job_locked: the part that one script at a time may run. Reads the variables of `start_job`.
start_job_locked() {
  local attempts=0
  if [ -n "$former" ] && job_runs "$former"; then
    echo attached
    return
  fi
  if [ -d "$folder" ]; then
    if job_runs "$folder"; then
      echo attached
      return
    fi
    if [ ! -e "$folder/began" ]; then
      # It was prepared, but never began: the machine or the connection failed in between.
      rm -rf -- "$folder"
    elif [ "$again" = 0 ]; then
      echo ended before
      return
    elif ! { rm -rf -- "$folder.before" && mv -T -- "$folder" "$folder.before"; }; then
      failed state.failed "cannot move the old $folder"
      return
    fi
  fi
  if ! { mkdir -m 0700 -- "$folder" && "$feed" >"$folder/stdin" && "$script" >"$folder/run" &&
    cp /proc/sys/kernel/random/boot_id "$folder/boot-id" && printf '%s\n' "$unit" >"$folder/unit"; }; then
    rm -rf -- "$folder"
    failed state.failed "cannot write to $folder"
    return
  fi
  systemctl reset-failed -- "$unit" >/dev/null 2>&1
  if ! timeout 60 systemd-run --unit="$unit" --description="Arcus job ${folder##*/}" /bin/sh "$folder/run" "$folder" \
    </dev/null 3>&- 4>&- 8>&-; then
    if [ ! -e "$folder/began" ]; then rm -rf -- "$folder"; fi
    failed job.failed "systemd-run could not start the job"
    return
  fi
  # Its wrapper creates this file.
  while [ ! -e "$folder/began" ] && [ "$attempts" -lt 100 ]; do
    sleep 0.1
    attempts=$((attempts + 1))
  done
  if [ ! -e "$folder/began" ]; then failed job.failed "the job was started, but did not begin within 10 s"; fi
}
