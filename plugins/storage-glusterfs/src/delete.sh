#!/bin/sh
# Written by Arcus. Usage: arcus-delete-volume VOLUME BRICK...
# Deletes bricks and the state of glusterd, but only what belongs to this volume. It can run again after an interruption.
set -eu
state=/var/lib/glusterd
volume=$1
shift

refuse() {
  echo "error: $1, so nothing is deleted" >&2
  exit 1
}
# has_mark BRICK: an earlier reset can have removed getfattr.
has_mark() {
  command -v getfattr >/dev/null || return 0
  id=$(sed -n 's/^volume-id=//p' "$state/vols/$volume/info" | tr -d -)
  getfattr --absolute-names -h -e hex -n trusted.glusterfs.volume-id "$1" 2>/dev/null | grep -q "=0x$id\$"
}

[ -z "$(find $state/vols -mindepth 1 -maxdepth 1 ! -name "$volume")" ] || refuse "this machine has other volumes than $volume"
for brick; do
  [ -n "$(ls -A "$brick" 2>/dev/null)" ] || continue
  if ! grep -qsxF "path=$brick" "$state/vols/$volume"/bricks/* || [ -L "$brick" ] || [ ! -d "$brick/.glusterfs" ] || ! has_mark "$brick"; then
    refuse "$brick is not a brick of the volume $volume"
  fi
done
# What identifies them goes last.
for brick; do
  [ -d "$brick" ] || continue
  find "$brick" -mindepth 1 -maxdepth 1 ! -name .glusterfs -exec rm -rf --one-file-system {} +
  rm -rf --one-file-system "$brick/.glusterfs"
  rmdir "$brick"
done
rm -f /etc/ssl/arcus-gluster.key /etc/ssl/arcus-gluster.pem
rm -rf --one-file-system $state
