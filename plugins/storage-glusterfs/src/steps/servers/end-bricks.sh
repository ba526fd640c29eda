#!/bin/sh
# Written by Arcus. Runs after glusterd has stopped. At a shutdown, it ends the bricks while the network is still up, so
# that clients continue without them at once. Otherwise they keep running, and it corrects their ports in glusterd's files.

# glusterd restarts its bricks when it receives a newer description of a volume, but does not store their new ports.
# After its next start, it would report the old ones.
store_ports() {
  umask 077
  new=/var/lib/glusterd/arcus-port
  pgrep -ax glusterfsd |
    sed -n 's/.* -s \([^ ]*\) --volfile-id \([^.]*\)\..* --brick-name \([^ ]*\) .* --brick-port \([0-9]*\).*/\2 \1:\3 \4/p' |
    tr / - | while read -r volume brick port; do
    file=/var/lib/glusterd/vols/$volume/bricks/$brick
    if [ ! -f "$file" ] || grep -qx "listen-port=$port" "$file"; then continue; fi
    sed "s/^listen-port=.*/listen-port=$port/" "$file" >$new && dd if=/dev/null of=$new conv=notrunc,fsync status=none && mv $new "$file"
  done
}

if [ "$(systemctl is-system-running)" != stopping ]; then
  store_ports
  exit 0
fi
# This script is in the unit, too.
trap '' TERM
systemctl kill --signal=TERM glusterd.service
for _ in $(seq 150); do
  pidof glusterfsd >/dev/null || exit 0
  sleep 0.2
done
systemctl kill --signal=KILL glusterd.service
