#!/bin/sh
# disk-tools
for program in mkfs.ext4 e2fsck tune2fs resize2fs losetup tar; do command -v $program >/dev/null || echo $program; done
for device in /dev/loop-control /dev/fuse; do [ -c $device ] || echo $device; done
