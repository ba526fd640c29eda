# Commands that only read. Up to 4 run at the same time: each `kubectl` needs 50 MB of memory.

# ask ID SECONDS LIMIT STDIN COMMAND...: starts a command. The answer has three parts: exit status, stdout, stderr. The
# command is killed if it prints more than LIMIT bytes or takes longer than SECONDS.
ask() {
  if ! command -v "$5" >/dev/null 2>&1; then
    say "$1" 127 missing
    return
  fi
  send_answers 3
  run_query "$@" 3>&- 4>&- 2>/dev/null &
  QUERIES="$QUERIES $!:$1"
}

# run_query: takes the arguments of `ask`, and writes the answer to files. LIMIT + 1 bytes show that there was more.
run_query() {
  local answer="$TEMP_DIR/query.$1" seconds="$2" limit="$3" input=/dev/null begun
  if [ -n "$4" ]; then
    input=$answer.in
    printf %s "$4" >"$input"
  fi
  shift 4
  uptime_s
  begun=$REPLY
  # 5 is the pipe of stdout, while the inner pipe carries stderr.
  {
    {
      timeout -k 2 "$seconds" "$@" <"$input" 5>&-
      echo $? >"$answer.status"
    } 2>&1 >&5 | head -c $((limit + 1)) >"$answer.err"
  } 5>&1 | head -c $((limit + 1)) >"$answer.out"
  read_line "$answer.status"
  case $REPLY in 124 | 137)
    uptime_s
    if [ $((REPLY - begun)) -ge "$seconds" ]; then echo timeout >"$answer.status"; fi
    ;;
  esac
}

# send_answers COUNT: waits until at most COUNT queries are left, and sends the answers of the others, oldest first.
send_answers() {
  local count="$1" id answer
  # shellcheck disable=SC2086 # Several words.
  set -- $QUERIES
  while [ $# -gt "$count" ]; do
    wait "${1%:*}"
    id=${1#*:}
    answer=$TEMP_DIR/query.$id
    read_line "$answer.status"
    if [ "$REPLY" = timeout ]; then
      say "$id" 124 timeout
    else
      # Without a status, the command was killed by SIGPIPE, together with the shell that writes the status.
      say "$id" "${REPLY:-141}" ran
      say_file $((id + 1)) "$answer.out"
      say_file $((id + 2)) "$answer.err"
    fi
    shift
  done
  QUERIES=$*
}
