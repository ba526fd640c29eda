#!/bin/sh
# sizes
cd '<path:/>' || exit
# Disks come first, because a folder can have too many files to count.
for type in f d; do
  find "$PWD/claims" -mindepth 1 -maxdepth 1 -type $type -print0
  find "$PWD/deleted-claims" -mindepth 2 -maxdepth 2 -type $type -print0
done 2>/dev/null | timeout 45 du -sk --files0-from=-
