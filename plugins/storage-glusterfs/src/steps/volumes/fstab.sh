#!/bin/sh
# Written by Arcus. Usage: arcus-gluster-fstab LINE
# Replaces the line of a mount point in /etc/fstab, and leaves the running mount alone.
set -eu
target=$(echo "$1" | cut -d ' ' -f 2)
cp --preserve=all /etc/fstab /etc/fstab.arcus-new
awk -v line="$1" -v target="$target" '
  $1 ~ /^#/ || $2 != target { print; next }
  !found++ { print line }
  END { if (!found) print line }' /etc/fstab >/etc/fstab.arcus-new
dd of=/etc/fstab.arcus-new conv=notrunc,fsync count=0 status=none
mv /etc/fstab.arcus-new /etc/fstab
systemctl daemon-reload
