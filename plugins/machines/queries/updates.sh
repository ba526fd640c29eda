#!/bin/sh
# updates
# Prints why the node needs a reboot: `requested`, `kernel FILE`, and `replaced UNIT` for each unit that runs a deleted file.
[ ! -e /run/reboot-required ] || echo requested
booted=$(sed -n 's/^btime //p' /proc/stat)
find /boot -maxdepth 1 -name 'vmlinuz-*' ! -name '*rescue*' -newerct "@$booted" -printf 'kernel %f\n' 2>/dev/null

# Only services and mounts count: containers have their own files.
unit='^(0:|[0-9]+:name=systemd):/system\.slice/(.*\.slice/)?[^/]*\.(service|mount)$'
grep -slE "$unit" /proc/[0-9]*/cgroup | sed 's/cgroup$/maps/' |
  xargs -r grep -slE '^[^ ]* ..x.* /(usr|opt|s?bin|lib|lib64)/.* \(deleted\)$' | sed 's/maps$/cgroup/' |
  xargs -r grep -shE "$unit" | sed 's|.*/|replaced |' | sort -u
