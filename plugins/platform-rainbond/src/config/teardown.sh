#!/bin/sh
# Moves the folder of a deleted volume to deleted-claims, as the agent does. It runs in a pod of the provisioner.
set -eu

# Otherwise the storage is not mounted, and the volume must wait.
[ -d "$SHARED/rainbond" ]
folder=$SHARED/rainbond/${VOL_DIR##*/}
[ -e "$folder" ] || exit 0
day=$SHARED/deleted-claims/$(date -u +%F)
umask 077
mkdir -p "$day"
mv "$folder" "$day/"
