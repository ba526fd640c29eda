# timers ID: the uptime, then "UPTIME NAME" for each timer that has not done its work: when it will run.
timers() {
  local text file
  read_line /proc/uptime
  text=${REPLY%% *}
  for file in "$STATE"/timers/*; do
    read_line "$file"
    if [ -n "$REPLY" ]; then text="$text
${REPLY#\# } ${file##*/}"; fi
  done
  say "$1" 0 "$text"
}

# watched ID FOLDER: the uptime, then the log of an observer.
watched() {
  if [ ! -e "$2/log" ]; then
    say "$1" 20 ''
    return
  fi
  read_line /proc/uptime
  say "$1" 0 "${REPLY%% *}"
  say_file "$(($1 + 1))" "$2/log"
}
