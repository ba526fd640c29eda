# Runs tasks. A task is a function; its output goes to OUTPUT. `failed` and `refused` set how it ended.

# begin INDEX: reports that a task begins. Ends the script if the connection is lost, the run was stopped, or another run
# has taken over.
begin() {
  if [ "$TOKEN" != 0 ] && [ -e "$STATE/steps/$RUN.stop" ]; then finish; fi
  TASK=$1 RESULT='done' CODE=- STATUS=0 MESSAGE='' KILL_IF_LOST=0 FOLDER=''
  : >"$OUTPUT"
  frame b "$TASK" 0 '' || exit 71
  if [ "$TOKEN" != 0 ]; then
    stored_token
    if [ "$REPLY" != "$TOKEN" ]; then stop_fenced "$REPLY"; fi
  fi
}

# end ID: records a task that is done, writes it to the disk, reports the result, and fails if the next task must not run.
end() {
  local output=''
  if [ -s "$OUTPUT" ]; then
    # The dot keeps newlines at the end.
    output=$(
      tail -c 8192 "$OUTPUT" | tr -d '\000'
      echo .
    )
    output=${output%.}
  fi
  if [ "$RESULT" = 'done' ] && [ "$TOKEN" != 0 ]; then
    printf '%s\n' "$1" >>"$STATE/steps/$RUN"
    flush_task
  fi
  frame r "$TASK" "$STATUS" "$RESULT $CODE
$MESSAGE
$output" || exit 71
  [ "$RESULT" = 'done' ]
}

# flush_task: the task fails unless its changes so far are on the disk.
flush_task() { flush "$STATE" "$FOLDER" || failed state.failed "cannot write the changes to the disk; see dmesg"; }

# failed CODE MESSAGE [STATUS], refused CODE MESSAGE [STATUS]
failed() {
  RESULT=failed CODE=$1 MESSAGE=$2 STATUS=${3:-1}
  return 1
}
refused() {
  RESULT=refused CODE=$1 MESSAGE=$2 STATUS=${3:-1}
  return 1
}

# stored_token: the highest fencing token that this node has seen, in REPLY.
stored_token() {
  read_line "$STATE/epoch"
  case $REPLY in '' | *[!0-9]*) REPLY=0 ;; esac
}

# stop_fenced TOKEN: another run has taken over. stop_unable REASON: the state folder cannot be used.
stop_fenced() {
  frame f 0 0 "$1"
  exit 0
}
stop_unable() {
  frame f 1 0 "$1"
  exit 0
}

# fence: ends the script if this node has seen a higher fencing token. Stores ours if it is higher.
fence() {
  local error
  stored_token
  if [ "$REPLY" = "$TOKEN" ] && [ -s "$STATE/format" ] && [ -d "$STATE/steps" ] && [ -w "$STATE/steps" ]; then return; fi
  error=$(store_token 2>&1 3>&- 4>&-) || stop_unable "$error"
  stored_token
  if [ "$REPLY" -gt "$TOKEN" ]; then stop_fenced "$REPLY"; fi
}
# store_token: holds the guard until its subshell ends.
store_token() {
  [ -d "$STATE/steps" ] || mkdir -p -m 0700 "$STATE/steps" "$STATE/started" "$STATE/written" || return
  true >>"$STATE/guard" || return
  exec 9>>"$STATE/guard"
  if ! flock -w 20 9; then
    echo "$STATE/guard is locked"
    return 1
  fi
  stored_token
  if [ "$REPLY" -gt "$TOKEN" ]; then return 0; fi
  [ "$REPLY" = "$TOKEN" ] || replace_file "$STATE/epoch" .new printf '%s\n' "$TOKEN" || return
  mark_format
}

# mark_format: stores the version of the state, unless it has one.
mark_format() { [ -s "$STATE/format" ] || replace_file "$STATE/format" .new printf '%s\n' "$FORMAT"; }

# watch SECONDS FEED COMMAND...: runs COMMAND, at most for SECONDS, and reports its last line once a second. FEED is a
# function that prints its input, or `-`. Returns the exit status, also in STATUS; after a timeout, RESULT is
# `timeout`. KILL_IF_LOST is 0 for a package manager: one that is killed leaves more work than it saves.
watch() {
  local seconds="$1" feed="$2" begun command_pid reporter_pid
  shift 2
  uptime_s
  begun=$REPLY
  if [ "$feed" = - ]; then
    { umask 022; exec timeout -k 10 "$seconds" "$@"; } >>"$OUTPUT" 2>&1 </dev/null 3>&- 4>&- &
  else
    "$feed" 3>&- 4>&- 2>/dev/null | { umask 022; exec timeout -k 10 "$seconds" "$@"; } >>"$OUTPUT" 2>&1 3>&- 4>&- &
  fi
  command_pid=$!
  report_progress "$command_pid" </dev/null 2>/dev/null &
  reporter_pid=$!
  wait "$command_pid"
  STATUS=$?
  # Not TERM: it is lost if the reporter has not yet reset its traps.
  kill -9 "$reporter_pid" 2>/dev/null
  wait "$reporter_pid" 2>/dev/null
  if [ "$STATUS" = 124 ] || [ "$STATUS" = 137 ]; then
    uptime_s
    if [ $((REPLY - begun)) -ge "$seconds" ]; then RESULT=timeout MESSAGE="took longer than $seconds s"; fi
  fi
  return "$STATUS"
}

# report_progress PID: sends the last line of OUTPUT once a second, until it is killed or the connection is lost.
report_progress() {
  local reads=0 line last=''
  trap - 0 HUP INT TERM
  trap '' PIPE
  exec 4<&-
  while sleep 1 >/dev/null 2>&1 3>&-; do
    line=''
    # Read only what is new: several nodes may share one machine, and every process per second counts there.
    # BusyBox compares whole seconds, so the same time can hide a change.
    if [ "$reads" = 0 ] || ! [ "$OUTPUT.seen" -nt "$OUTPUT" ]; then
      : >"$OUTPUT.seen"
      reads=$((reads + 1))
      if [ $((reads % 5)) = 0 ] && [ "$(wc -c <"$OUTPUT")" -gt 16777216 ]; then : >"$OUTPUT"; fi
      line=$(tail -c 400 "$OUTPUT")
      line=${line##*"
"}
      line=$(printf '%.200s.' "$line")
      line=${line%.}
      if [ "$line" = "$last" ]; then line=''; else last=$line; fi
    fi
    # An empty line is sent too: it shows whether the connection still exists.
    frame p "$TASK" 0 "$line" || {
      [ "$KILL_IF_LOST" = 0 ] || kill "$1"
      exit
    }
  done
}

# run SECONDS FEED IGNORE_STATUS COMMAND...: a task that runs COMMAND. With IGNORE_STATUS 1, every exit status is good.
run() {
  local seconds="$1" feed="$2" ignore_status="$3"
  shift 3
  if is_on_noexec "$1"; then
    set -- sh -c "$WITHOUT_EXEC" "$@"
  elif ! command -v "$1" >/dev/null 2>&1; then
    refused tool.missing "there is no program $1 on this node" 127
    return
  fi
  KILL_IF_LOST=1
  watch "$seconds" "$feed" "$@" && return
  if [ "$RESULT" = timeout ] || [ "$ignore_status" = 1 ]; then return 0; fi
  failed command.failed "$1 ended with status $STATUS" "$STATUS"
}

# with_systemd: refuses the task on a node where systemd does not run.
with_systemd() {
  if command -v systemd-run >/dev/null && [ -d /run/systemd/system ]; then return 0; fi
  refused tool.missing "systemd does not run on this node" 127
}
