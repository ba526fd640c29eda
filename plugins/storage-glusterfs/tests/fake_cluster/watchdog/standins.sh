#!/bin/sh
# Stand-ins for the programs that the watchdog calls, chosen by the name of the link. Time is a number in /run/clock.
set -eu
read -r now </run/clock

# $FAULTS has words like NAME:FIRST:LAST, with the seconds in which the fault lasts.
has_fault() {
  for fault in $FAULTS; do
    seconds=${fault#*:}
    if [ "${fault%%:*}" = "$1" ] && [ "$now" -ge "${seconds%:*}" ] && [ "$now" -le "${seconds#*:}" ]; then return 0; fi
  done
  return 1
}
# peer FAULT
peer() {
  if has_fault "$1" || has_fault alone; then state=0; else state=1; fi
  printf '<peer>\n<connected>%s</connected>\n</peer>\n' $state
}
# brick FAULT: with the fault, it has no port.
brick() {
  if has_fault "$1"; then port=N/A; else port=49152; fi
  printf '<node>\n<path>%s</path>\n<status>1</status>\n<port>%s</port>\n</node>\n' "$BRICK" $port
}

case "${0##*/} $*" in
  'has-fault '*) has_fault "$1" ;;
  # Its failure ends the watchdog's loop.
  'sleep '*) [ $((now + $1)) -le "$END" ] && echo $((now + $1)) >/run/clock ;;
  'systemctl '*) echo "systemctl $* at $now s" >>/run/systemctl ;;
  'ss -Htn state established sport = :49152') has_fault no-clients || echo '0 0 10.99.0.31:49152 10.99.0.32:49150' ;;
  'ss -Htn state established sport = :49154') has_fault shards-unused || echo '0 0 10.99.0.31:49154 10.99.0.32:49149' ;;
  'gluster --log-file=/dev/null peer status --xml')
    peer alone
    peer peer-down
    ;;
  'gluster --log-file=/dev/null --mode=script volume status data --xml')
    if has_fault status-fails; then exit 1; fi
    brick port-lost
    brick other-port-lost
    has_fault peer-down || brick never
    ;;
  'gluster --log-file=/dev/null get-state glusterd odir '*' file '*)
    if has_fault get-state-fails; then exit 1; fi
    if has_fault port-lost; then port=0; else port=49152; fi
    printf 'Volume1.Brick1.path: 10.99.0.31:%s\nVolume1.Brick1.port: %s\n' "$BRICK" $port >"$5/$7"
    echo 'Volume2.Brick1.port: 49154' >>"$5/$7"
    ;;
  *)
    echo "${0##*/} $*" >>/run/unknown-calls
    exit 127
    ;;
esac
