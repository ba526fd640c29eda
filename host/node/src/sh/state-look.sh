# lock_fact ID: the highest fencing token; if the lock is taken, also the time now, the time of its last sign of life,
# and its owner.
lock_fact() {
  local text
  if [ -e "$STATE" ] && [ ! -x "$STATE" ]; then
    say "$1" 13 ''
    return
  fi
  read_line "$STATE/epoch"
  text=${REPLY:-0}
  if [ -n "$REPLY" ] && [ ! -e "$STATE/defaults" ]; then text="$text old"; fi
  if [ -e "$STATE/lock" ]; then
    text="$text
$(date +%s) $(stat -c %Y "$STATE/lock" 2>/dev/null)
$(cat "$STATE/lock" 2>/dev/null)"
  fi
  say "$1" 0 "$text"
}
