# Commands that only read. Up to 4 run at the same time: each `kubectl` needs 50 MB of memory.

# open_queue: lets the next queries run in parallel. Each writes its id to a pipe when it ends, so a slow one does
# not delay the others. Descriptor 6 reads it. Only the queries keep it open for writing, so it ends with the last one.
open_queue() {
  # shellcheck disable=SC2094 # Without a writer, opening it would wait.
  if mkfifo "$TEMP_DIR/ended" 2>/dev/null; then exec 7<>"$TEMP_DIR/ended" 6<"$TEMP_DIR/ended" 7>&-; fi
}

# ask ID SECONDS LIMIT STDIN COMMAND...: starts a command. The answer has three parts: exit status, stdout, stderr. The
# command is killed if it prints more than LIMIT bytes or takes longer than SECONDS.
ask() {
  if ! command -v "$5" >/dev/null 2>&1 && ! is_on_noexec "$5"; then
    say "$1" 127 missing
  elif [ -p "$TEMP_DIR/ended" ]; then
    send_answers 3
    exec 7>"$TEMP_DIR/ended"
    {
      exec 3>&- 4>&- 6<&- 2>/dev/null
      run_query "$@" 7>&-
      echo "$1" >&7
    } &
    exec 7>&-
    QUERIES=$((QUERIES + 1))
  else
    run_query "$@" 3>&- 4>&- 2>/dev/null
    send_answer "$1"
  fi
}

# run_query: takes the arguments of `ask`, and writes the answer to files. LIMIT + 1 bytes show that there was more.
run_query() {
  local answer="$TEMP_DIR/query.$1" seconds="$2" limit="$3" input=/dev/null begun out='' err=''
  if [ -n "$4" ]; then
    input=$answer.in
    printf %s "$4" >"$input"
  fi
  shift 4
  if is_on_noexec "$1"; then set -- sh -c "$WITHOUT_EXEC" "$@"; fi
  uptime_s
  begun=$REPLY
  # 5 is the pipe of stdout, while the inner pipe carries stderr.
  {
    {
      {
        timeout -k 2 "$seconds" "$@" <"$input" 5>&- 8>&- 9>&-
        echo $? >"$answer.status"
      } 2>&1 >&5 | head -c $((limit + 1)) >&9
    } 5>&1 | head -c $((limit + 1)) >&8
    # The positions in the files are their sizes, which saves a process.
    read -r _ out </proc/self/fdinfo/8
    read -r _ err </proc/self/fdinfo/9
  } 8>"$answer.out" 9>"$answer.err"
  echo "$out $err" >"$answer.sizes"
  read_line "$answer.status"
  case $REPLY in 124 | 137)
    uptime_s
    if [ $((REPLY - begun)) -ge "$seconds" ]; then echo timeout >"$answer.status"; fi
    ;;
  esac
}

# send_answers COUNT: sends the answers of queries as they end, until at most COUNT are left.
send_answers() {
  local id
  while [ "$QUERIES" -gt "$1" ]; do
    if read -r id <&6; then
      QUERIES=$((QUERIES - 1))
      send_answer "$id"
    else
      # A query was killed, or a signal has interrupted `read`.
      each_line "$(cat <&6)" send_answer
      QUERIES=0
    fi
  done
}

# send_answer ID
send_answer() {
  local answer="$TEMP_DIR/query.$1"
  read_line "$answer.status"
  if [ "$REPLY" = timeout ]; then
    say "$1" 124 timeout
  else
    # Without a status, the command was killed by SIGPIPE, together with the shell that writes the status.
    say "$1" "${REPLY:-141}" ran
    read_line "$answer.sizes"
    say_file $(($1 + 1)) "$answer.out" "${REPLY% *}"
    say_file $(($1 + 2)) "$answer.err" "${REPLY#* }"
  fi
}
