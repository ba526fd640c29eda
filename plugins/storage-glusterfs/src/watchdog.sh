#!/bin/sh
# Written by Arcus. Usage: arcus-bricks VOLUME BRICK...
# Starts a brick again that has not served for 30 s, and writes metrics for the agent. glusterd does not start a brick
# that has died, and can lose the port of one that starts slowly. Stop arcus-bricks.service before you work on a brick.
set -u
volume=$1
shift
folder=/run/arcus-metrics
metrics=$folder/glusterfs.prom
registered=' '

# is_registered PORT: new clients ask glusterd for it. It is lost only at the start, so one good answer is enough.
is_registered() {
  case $registered in *" $1 "*) return 0 ;; esac
  timeout 20 gluster --log-file=/dev/null get-state glusterd odir "$folder" file state >/dev/null 2>&1 &&
    grep -q "\.port: $1\$" "$folder/state" && registered="$registered$1 "
}

# Each brick has at least the self-heal daemons as clients.
serves() {
  port=$(pgrep -af -- "--brick-name $1 " | sed -n 's/.* --brick-port \([0-9]*\).*/\1/p' | head -n 1)
  [ -n "$port" ] && [ -n "$(ss -Htn state established "sport = :$port")" ] && is_registered "$port"
}

# Not if the operator has stopped it, its disk is missing, or this node is alone.
should_serve() {
  grep -qx status=1 "/var/lib/glusterd/vols/$volume/info" &&
    getfattr -n trusted.glusterfs.volume-id "$1" >/dev/null 2>&1 &&
    timeout 20 gluster --log-file=/dev/null peer status | grep -qF '(Connected)'
}

unserved=0
while sleep 10; do
  broken=''
  {
    echo '# HELP arcus_storage_serves 1 while clients can use this part of the storage.'
    for brick; do
      if serves "$brick"; then state=1; else state=0 broken=$brick; fi
      echo "arcus_storage_serves{brick=\"$brick\"} $state"
    done
    echo '# HELP arcus_storage_files_to_heal Files here that lack another copy.'
    for brick; do
      count=$(find "$brick/.glusterfs/indices/xattrop" -type f ! -name 'xattrop-*' 2>/dev/null | wc -l)
      echo "arcus_storage_files_to_heal{brick=\"$brick\"} $count"
    done
  } >"$metrics.new"
  mv "$metrics.new" "$metrics"
  if [ -n "$broken" ] && should_serve "$broken"; then unserved=$((unserved + 1)); else unserved=0; fi
  if [ "$unserved" -gt 3 ]; then
    echo "$broken has not served for 30 s; restarting it and glusterd"
    pkill -KILL -f -- "--brick-name $broken "
    # Its unit allows six starts in an hour. At the seventh, it would stay stopped.
    systemctl reset-failed glusterd.service
    # Unlike `gluster volume start force`, this takes no lock and changes nothing on other nodes.
    systemctl try-restart glusterd.service
    unserved=0
  fi
done
