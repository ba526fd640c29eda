#!/bin/sh
# Written by Arcus. Usage: arcus-delete-volume VOLUME... BRICK...
# Deletes bricks and the state of glusterd, but only what belongs to these volumes. It can run again after an interruption.
set -eu
state=/var/lib/glusterd
volumes=''
while [ "${1#/}" = "$1" ]; do
  volumes="$volumes $1"
  shift
done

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

# is_brick PATH: of one of the volumes.
is_brick() {
  [ ! -L "$1" ] && [ -d "$1/.glusterfs" ] || return 1
  for volume in $volumes; do
    if grep -qsxF "path=$1" "$state/vols/$volume"/bricks/* && has_mark "$1"; then return 0; fi
  done
  return 1
}

for folder in "$state"/vols/*; do
  [ -e "$folder" ] || continue
  case "$volumes " in *" ${folder##*/} "*) ;; *) refuse "this machine has other volumes than$volumes" ;; esac
done
for brick; do
  [ -n "$(ls -A "$brick" 2>/dev/null)" ] || continue
  is_brick "$brick" || refuse "$brick is not a brick of the volume$(echo "$volumes" | sed 's/ / or /2')"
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
