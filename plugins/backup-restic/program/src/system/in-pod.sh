#!/bin/sh
# Runs a hook in its pod. Arguments: WORD dump|prepare COMMAND...
# kubectl also ends with 0 if the kubelet restarts, so only the word is a proof. It follows the output in the same stream.
# The end of the input ends the hook with all its processes. An image may have no program besides the shell.
arcus_word=$1 arcus_kind=$2
shift 2
arcus_end() {
  for file in /proc/[0-9]*/stat; do
    read -r line <"$file" || continue
    case ${line##*) } in ?" $1 "*) arcus_end "${line%% *}" ;; esac
  done
  kill -KILL "$1"
}
exec 3<&0 4>&1
[ "$arcus_kind" = dump ] || exec >/dev/null
(exec "$@") </dev/null 3<&- 4>&- &
hook=$!
{
  read -r line <&3
  trap '' TERM
  arcus_end $hook
  kill -KILL -$$
} >/dev/null 2>&1 4>&- &
wait $hook
status=$?
kill $!
wait
[ $status != 0 ] || printf %s "$arcus_word" >&4
exit $status
