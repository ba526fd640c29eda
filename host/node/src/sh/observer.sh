# Measures availability, until it is stopped or its time is over. $1 is its folder. A line of the log is one attempt
# that succeeded: "NUMBER BEGAN ENDED", by the machine's uptime. tasks/programs.rs sets before this text:
#   KIND             connect, ping, get, post, write or command
#   INTERVAL         seconds between two attempts
#   DURATION         seconds until it ends by itself
#   HOST PORT        where to connect, or what to ping
#   URL_PATH         what to get, or where to post the numbers of attempts
#   MAX_PENDING      attempts that may begin before a pending one is killed
#   RECORDS TAG      the file to write to, and the first field of each record
#   run_command      a function that runs the command
# shellcheck shell=bash
set -u
cd / || exit 1
PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/sbin:/usr/local/bin LC_ALL=C HOME=/root
export PATH LC_ALL HOME
folder=$1
number=0

give_up() {
  echo "$1" >"$folder/why"
  exit 1
}

: >"$folder/log" || exit 1
# Nobody writes to this pipe. Reading from it with a timeout is a pause without a process.
{ mkfifo "$folder/pause" && exec 7<>"$folder/pause"; } || give_up "the observer cannot make its files"
pause() { read -r -t "$INTERVAL" -u 7; }

read -r uptime _ </proc/uptime
end=$((${uptime%.*} + DURATION))
# goes_on: whether there is time for another attempt.
goes_on() {
  [ -e "$folder/stop" ] && exit 0
  read -r uptime _ </proc/uptime
  [ "${uptime%.*}" -lt "$end" ]
}

# succeeded NUMBER BEGAN
succeeded() {
  read -r uptime _ </proc/uptime
  printf '%s %s %s\n' "$1" "$2" "$uptime" >>"$folder/log"
}

# request METHOD BODY
request() {
  local status
  exec 9<>"/dev/tcp/$HOST/$PORT" || return
  printf '%s %s HTTP/1.0\r\nHost: %s\r\nContent-Length: %s\r\n\r\n%s' "$1" "$URL_PATH" "$HOST" "${#2}" "$2" >&9
  read -r _ status _ <&9
  [ "$status" = 200 ]
}

# attempt NUMBER: one connection, ping or request, in a process of its own.
attempt() {
  read -r began _ </proc/uptime
  case $KIND in
    connect) exec 9<>"/dev/tcp/$HOST/$PORT" ;;
    ping) ping -n -c 1 -W 1 "$HOST" >/dev/null ;;
    get) request GET '' ;;
    post) request POST "$1"$'\n' ;;
  esac || exit 1
  succeeded "$1" "$began"
}

# Attempts run in parallel and are killed early: TCP repeats a lost packet only after a second, which would hide a
# short outage.
attempt_in_parallel() {
  declare -A number_of
  while goes_on; do
    attempt "$number" 2>/dev/null &
    number_of[$!]=$number
    number=$((number + 1))
    if ((number % 5 == 0)); then
      for pid in $(jobs -pr); do
        if ((number - ${number_of[$pid]:-$number} > MAX_PENDING)); then kill "$pid" 2>/dev/null; fi
      done
    fi
    pause
  done
}

: >"$folder/began.new"
case $KIND in
  connect | ping | get | post)
    mv "$folder/began.new" "$folder/began"
    attempt_in_parallel
    ;;
  write)
    # Never a file that exists.
    set -C
    { : >"$RECORDS"; } 2>/dev/null || give_up "cannot create $RECORDS"
    set +C
    # From now on, `forget_watch` may remove it.
    { printf '%s\n' "$RECORDS" >"$folder/wrote" && chmod 600 "$RECORDS"; } || give_up "cannot write to $RECORDS"
    mv "$folder/began.new" "$folder/began"
    # Each record has its own place, so an incomplete one does not move the others.
    while goes_on; do
      read -r began _ </proc/uptime
      if printf '%s %010d ...................\n' "$TAG" "$number" |
        dd of="$RECORDS" bs=64 seek="$number" conv=notrunc,fsync 2>/dev/null; then
        succeeded "$number" "$began"
      fi
      number=$((number + 1))
      pause
    done
    ;;
  command)
    mv "$folder/began.new" "$folder/began"
    while goes_on; do
      read -r began _ </proc/uptime
      if run_command </dev/null >/dev/null 2>&1; then succeeded "$number" "$began"; fi
      number=$((number + 1))
      pause
    done
    ;;
esac
# The time is over, and nobody has asked for the log.
if [ "$KIND" = write ]; then rm -f -- "$RECORDS"; fi
rm -rf -- "$folder"
