#!/bin/sh
# Usage: node.sh COMMAND... Runs the watchdog beside three dummy bricks, and prints what happened. It needs its own
# namespaces for mounts and processes: so it writes only to memory, and the watchdog can signal nothing else.
set -eu
[ $$ = 1 ]
for program in getfattr setfattr pgrep pkill; do command -v $program >/dev/null || { echo "$program is missing" >&2 && exit 1; }; done
for folder in /var/lib /run /usr/local /srv; do mount -n -t tmpfs tmpfs $folder; done
mkdir -p /usr/local/sbin /run/arcus-metrics /var/lib/glusterd/vols/data "$BRICK/.glusterfs/indices/xattrop"
printf %s "$WATCHDOG" >"$1"
printf %s "$STANDINS" >/usr/local/sbin/standins
chmod +x /usr/local/sbin/*
for program in gluster ss systemctl sleep has-fault; do ln -s standins /usr/local/sbin/$program; done
echo 0 >/run/clock
: >/run/systemctl

if has-fault volume-stopped; then echo status=2; else echo status=1; fi >/var/lib/glusterd/vols/data/info
has-fault disk-missing || setfattr -n trusted.glusterfs.volume-id -v 1 "$BRICK"
echo count=3 >>/var/lib/glusterd/vols/data/info
mkdir /var/lib/glusterd/vols/data-disks "$BRICK-shards"
echo status=1 >/var/lib/glusterd/vols/data-disks/info
setfattr -n trusted.glusterfs.volume-id -v 2 "$BRICK-shards"
# Two files wait for a heal. GlusterFS always has the third entry.
(cd "$BRICK/.glusterfs/indices/xattrop" && touch 1111 2222 xattrop-0000)

# start PATH PORT: a process with the arguments of a brick.
start() {
  sh -c 'echo >&3; read -r _ </run/never' glusterfsd --brick-name "$1" --brick-port "$2" &
  read -r _ <&3
}
# state PID: the signal that ends a process shows whether it was still running.
state() {
  kill -USR1 "$1" || true
  wait "$1" || status=$?
  if [ "$(kill -l "$status")" = USR1 ]; then echo runs; else echo killed; fi
}
mkfifo /run/started /run/never
exec 3<>/run/started
# The name of the other volume's brick begins with that of ours.
start "${BRICK}2" 49153
other=$!
start "$BRICK-shards" 49154
shards=$!
has-fault brick-dead || start "$BRICK" 49152
own=$!

"$@" >&2
# The watchdog hides the errors of its commands.
if [ -e /run/unknown-calls ]; then sed 's/^/no stand-in for: /' /run/unknown-calls >&2 && exit 1; fi
printf 'brick '
if has-fault brick-dead; then echo dead; else state $own; fi
printf 'other '
state $other
printf 'shards '
state $shards
cat /run/systemctl /run/arcus-metrics/glusterfs.prom
