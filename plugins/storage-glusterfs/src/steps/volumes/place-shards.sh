#!/bin/sh
# Written by Arcus. Usage: arcus-place-shards VOLUME DIGITS
# Chooses the replica sets that get new shards: DIGITS has 1 or 0 for each set. No data moves. It can run again after an
# interruption.
#
# The hash of a shard's name selects its set. After a change, most old shards are on another set than their hash says. While
# that other set is offline, a client takes such a shard for a hole, and creates it again. A link on the selected set prevents
# this, and each lookup leaves one. `gluster volume rebalance fix-layout` creates no links.
set -eu
volume=$1 digits=$2
folder=/run/arcus-place-shards

detach() { umount --lazy $folder 2>/dev/null || :; }
# attach OPTION...
attach() {
  detach
  glusterfs --volfile-server=localhost --volfile-id="$volume" --use-readdirp=no --log-level=WARNING "$@" $folder
  for _ in $(seq 30); do if is_complete; then break; else sleep 1; fi; done
  require_complete
}
is_complete() {
  # These files have no size, so the `cat` of uutils prints nothing.
  states=$(grep -h ^connected $folder/.meta/graphs/active/"$volume"-client-*/private) || return 1
  [ "$(echo "$states" | sed -n 's/^connected *= *//p' | sort -u)" = 1 ]
}
require_complete() {
  is_complete && return
  echo "error: a brick of $volume is offline; start it, then run \`arcus apply\` again" >&2
  exit 1
}
link_shards() {
  find $folder/.shard -ignore_readdir_race -maxdepth 1 -printf '%s' >/dev/null
  # The list lacks the shards of a set that is offline.
  require_complete
}
# set_option NAME VALUE: each `gluster volume status` locks the volume for a moment.
set_option() {
  for _ in 1 2 3 4 5; do
    gluster --mode=script volume set "$volume" "$1" "$2" && return
    sleep 3
  done
  return 1
}

mkdir -p $folder
trap detach EXIT
# Normal clients cannot see the directory .shard. That of geo-replication (-1) can list it, and that of healing (-7) can change it.
attach --client-pid=-1
set_option user.arcus.shard-sets changing
if [ ! -d $folder/.shard ]; then
  # GlusterFS creates it with the first shard.
  attach
  dd if=/dev/zero of=$folder/.arcus-shard bs=4096 seek=16384 count=1 conv=notrunc,fsync status=none
  rm $folder/.arcus-shard
fi

closed=$(echo "$digits" | fold -w 1 | awk -v volume="$volume" '$0 == 0 { print volume "-replicate-" (NR - 1) }' | paste -sd , -)
attach --client-pid=-7 ${closed:+"--xlator-option=$volume-dht.decommissioned-bricks=$closed"}
setfattr -n distribute.fix.layout -v yes $folder/.shard
attach --client-pid=-1
link_shards
# Each set is listed with its first and last hash.
found=$(getfattr --absolute-names --only-values -n trusted.glusterfs.pathinfo $folder/.shard |
  grep -ao 'replicate-[0-9]* [0-9]* [0-9]*)' | sort -V | awk '{ printf "%d", $3 != "0)" }')
[ "$found" = "$digits" ] || { echo "error: GlusterFS has chosen the sets $found instead of $digits" >&2 && exit 1; }

# Running clients keep the old choice until their list of translators changes. Disks work with and without this translator.
if grep -qx 'performance.open-behind=off' "/var/lib/glusterd/vols/$volume/info"; then other=on; else other=off; fi
set_option performance.open-behind $other
sleep 15
attach --client-pid=-1
link_shards
set_option user.arcus.shard-sets "$digits"
