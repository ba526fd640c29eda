#!/bin/sh
# Prepares a new mount namespace. Empty folders in memory hide all that the backup writes to.
set -eu
for program in restic openssl nsenter setfacl setfattr mkfs.ext4; do
  command -v $program >/dev/null || { echo "$program is missing" >&2 && exit 1; }
done
for folder in /var /run /usr/local /srv /srv/shared /srv/arcus-disks /srv/nas; do
  mkdir -p $folder
  mount -n -t tmpfs tmpfs $folder
done
mkdir -p /usr/local/sbin /var/lib/arcus-kubernetes
[ -z "${ARCUS_RESTIC:-}" ] || ln -s "$ARCUS_RESTIC" /usr/local/sbin/restic
