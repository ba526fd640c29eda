#!/bin/sh
# disk-tools
command -v mkfs.ext4 >/dev/null || echo e2fsprogs
command -v tar >/dev/null || echo tar
for device in /dev/loop-control /dev/fuse; do [ -c $device ] || echo $device; done
