#!/bin/sh
# Written by Arcus. GlusterFS has no command that changes the address of a node, so this changes its files.
# `write` stops glusterd, and replaces the addresses in `arcus-move/addresses`, which has lines OLD NEW. Bricks keep running.
# `write PATH...` also ends the bricks and these mounts.
# `finish` moves the old files aside.
set -eu
cd /var/lib/glusterd
work=$PWD/arcus-move
if [ "$1" = finish ]; then exec mv "$work" "$work-$(date +%Y%m%d-%H%M%S)"; fi
shift

# Always from the old files, and in two passes: a machine can get the address that another one had.
rewrite() {
  if [ ! -d "$work/old/vols" ]; then
    mkdir -p "$work/old"
    cp -a peers "$work/old"
    sync -f .
    # From now on, no fence changes these files. One that has begun needs a moment.
    mv vols "$work/old"
    sleep 1
  fi
  awk '{ gsub(/[.]/, "[.]", $1); print "/^user.arcus.former/! s/\\b" $1 "\\b/@" NR "@/g"; last = last "s/@" NR "@/" $2 "/g\n" }
    END { printf "%s", last }' "$work/addresses" >"$work/sed"
  umask 077
  mkdir -p "$work/new"
  cd "$work/new"
  (cd "$work/old" && find . -type d) | xargs mkdir -p
  (cd "$work/old" && find . -type f) | while read -r file; do
    sed -f "$work/sed" "$work/old/$file" >"$(echo "$file" | sed -f "$work/sed")"
  done
  # Mounts that keep running still show the old address.
  while read -r old _; do
    for file in vols/*/info; do grep -qF "user.arcus.former.$old=" "$file" || echo "user.arcus.former.$old=moved" >>"$file"; done
  done <"$work/addresses"
  cd /var/lib/glusterd
  rm -rf peers vols
  mv "$work/new/peers" "$work/new/vols" .
}

if [ -e glusterd.info ]; then
  systemctl stop glusterd.service
  # A brick has the address in its name. glusterd starts the healer again, with the new addresses.
  [ $# = 0 ] || pkill -KILL -x glusterfsd || :
  pkill -KILL -f -- '--process-name glustershd' || :
  rewrite
  systemctl reset-failed glusterd.service 2>/dev/null || :
fi
for path; do
  ! grep -q " $path fuse.glusterfs " /proc/mounts || umount --force --lazy --no-canonicalize "$path"
done
sync -f .
touch "$work/written"
