#!/bin/sh
# Written by Arcus. Copies the description of the volumes from one glusterd to another. Bricks keep running.
# `drop` removes the options of an unused NFS server. GlusterFS 11 forgets them, and no command removes them.
# `pack` writes the description to an archive.
# `take` reads that archive. The old description is kept.
set -eu
umask 077
cd /var/lib/glusterd
archive=arcus-description.tar.gz

stop() {
  systemctl stop glusterd.service
  trap 'sync -f . && systemctl start glusterd.service' EXIT
}

# replace FILE: with the input.
replace() {
  dd of=arcus-new conv=fsync status=none
  mv arcus-new "$1"
}

# The version stays, so peers reject this node until they have done the same. With a higher one, they would take the
# description by themselves, and all restart their bricks at once.
drop() {
  for info in vols/*/info; do
    grep -qx 'nfs.disable=on' "$info" || continue
    stop
    sed '/^nfs[.]/d' "$info" | replace "$info"
  done
}

pack() {
  tar -czf arcus-new vols/*/*info vols/*/bricks
  sync -f arcus-new
  mv arcus-new $archive
}

take() {
  work=arcus-description-$(date +%Y%m%d-%H%M%S)
  mkdir -p "$work/new" vols
  tar -xzf $archive -C "$work/new"
  stop
  cp -a vols "$work"
  # The files of this node's own bricks stay, because they have their ports.
  (cd "$work/new" && find vols -type f) | while read -r file; do
    mkdir -p "${file%/*}"
    if [ ! -e "$file" ] || [ "${file##*/}" = info ]; then replace "$file" <"$work/new/$file"; fi
  done
  # As after an update: this writes the files for bricks and clients. It then ends by its own signal.
  glusterd --xlator-option '*.upgrade=on' --no-daemon || [ $? = 15 ]
  rm -r "$work/new" $archive
}

for action; do
  "$action"
done
