#!/bin/sh
# Written by Arcus. Usage: arcus-bricks VOLUME BRICK... [VOLUME BRICK...]
# Starts a brick again that has not served for 30 s, and writes metrics for the agent. glusterd does not start a brick
# that has died, and can lose the port of one that starts slowly. Stop arcus-bricks.service before you work on a brick.
set -u
folder=/run/arcus-metrics
metrics=$folder/glusterfs.prom
registered=' ' announced=' '

ask() { timeout 20 gluster --log-file=/dev/null "$@"; }

# is_brick ARGUMENT: any other argument sets `volume`, for the bricks that follow it.
is_brick() { case $1 in /*) ;; *) volume=$1 && return 1 ;; esac }

# is_lost PORT: glusterd says that it does not know it, so no new client finds the brick. No answer proves nothing.
# It is lost only at the start, so one good answer is enough.
is_lost() {
  case $registered in *" $1 "*) return 1 ;; esac
  rm -f $folder/state
  ask get-state glusterd odir $folder file state >/dev/null 2>&1 && grep -q '\.port: ' $folder/state || return 1
  grep -q "\.port: $1\$" $folder/state || return 0
  registered="$registered$1 "
  return 1
}

ports() { sed -n 's/.* --brick-port \([0-9]*\).*/\1/p' "$@"; }

# open_old_ports: for the brick of `look`, once after each start. A client of GlusterFS 11 that got a port just before its
# brick ended tries that port for ever, and writes one copy less. After one accepted connection, it asks glusterd again.
open_old_ports() {
  case $announced in *" $port "*) return ;; esac
  announced="$announced$port "
  glusterfs --version 2>/dev/null | grep -q '^glusterfs 1[1-9]' || return
  for old in $(ports "$(echo "$process" | sed -n 's/.* -l \([^ ]*\).*/\1/p')" | tail -n 5); do
    # It ends at once if the port is in use.
    timeout 600 systemd-socket-activate --accept --listen "$old" true >/dev/null 2>&1 &
  done
}

# look BRICK: sets `state`. Each brick has at least the self-heal daemons as clients.
look() {
  process=$(pgrep -af -- "--brick-name $1 " | head -n 1)
  port=$(echo "$process" | ports)
  if [ -z "$port" ] || { clients=$(ss -Htn state established "sport = :$port") && [ -z "$clients" ]; }; then
    state=unused
  elif is_lost "$port"; then
    state=lost
  else
    state=serves
  fi
}

# Not if the operator has stopped it, its disk is missing, this node is alone, or the guard has closed its ports.
should_serve() {
  ! grep -qs '"closed":true' /run/arcus-brick-guard/report.json &&
    grep -qx status=1 "/var/lib/glusterd/vols/$volume/info" &&
    getfattr -n trusted.glusterfs.volume-id "$1" >/dev/null 2>&1 &&
    ask peer status --xml | grep -qF '<connected>1<'
}

# Whether all other bricks are online with a port. Only then its clients can do without this one, and no other
# watchdog ends a brick with clients at the same time.
is_spare() {
  all=$(sed -n 's/^count=//p' "/var/lib/glusterd/vols/$volume/info")
  good=$(ask --mode=script volume status "$volume" --xml | awk -F '[<>]' '
    $2 == "path" { is_brick = $3 ~ /^\// }
    $2 == "status" { is_online = $3 == 1 }
    $2 == "port" && is_brick && is_online && $3 ~ /^[1-9]/ { good++ }
    END { print good + 0 }')
  [ $((good + 1)) = "$all" ]
}

unserved=0 broken=''
while sleep 10; do
  earlier=$broken broken=''
  {
    echo '# HELP arcus_storage_serves 1 while clients can use this part of the storage.'
    for brick; do
      is_brick "$brick" || continue
      look "$brick"
      [ -z "$port" ] || open_old_ports
      if [ $state = serves ]; then value=1; else value=0; fi
      echo "arcus_storage_serves{brick=\"$brick\"} $value"
      if [ $state != serves ] && should_serve "$brick" && { [ $state = unused ] || is_spare; }; then broken="$broken $brick"; fi
    done
    echo '# HELP arcus_storage_files_to_heal Files here that lack another copy.'
    for brick; do
      is_brick "$brick" || continue
      count=$(find "$brick/.glusterfs/indices/xattrop" -type f ! -name 'xattrop-*' 2>/dev/null | wc -l)
      echo "arcus_storage_files_to_heal{brick=\"$brick\"} $count"
    done
  } >"$metrics.new"
  mv "$metrics.new" "$metrics"
  # A brick that has just failed gets its own 30 s.
  [ "$broken" = "$earlier" ] || unserved=0
  if [ -n "$broken" ]; then unserved=$((unserved + 1)); else unserved=0; fi
  if [ "$unserved" -gt 3 ]; then
    for brick in $broken; do
      echo "$brick has not served for 30 s; restarting it and glusterd"
      pkill -KILL -f -- "--brick-name $brick "
    done
    # Unlike `gluster volume start force`, this takes no lock and changes nothing on other nodes. Other bricks keep running.
    systemctl try-restart glusterd.service
    unserved=0
  fi
done
