#!/bin/sh
# A stand-in for `arcus-agent export` and `read`, with its options for tar. The files of a disk are in /srv/disks/VOLUME.
# Each call takes its status from the next line of /srv/statuses.
# With /srv/clones, `read` offers that folder as the clone of each disk, and its entry `stamp` as their stamp.
if [ "$1" = read ]; then
  [ -d /srv/clones ] || exit 1
  while read -r _; do
    echo "{\"Ok\": {\"folder\": \"/srv/clones\", \"stamp\": $(cat /srv/clones/stamp 2>/dev/null || echo null)}}"
  done
  exit
fi
tar --create --sparse --xattrs --xattrs-include='*' --numeric-owner --directory "/srv/disks/$2" . || exit 1
[ -s /srv/statuses ] || exit 0
read -r status </srv/statuses
sed -i 1d /srv/statuses
exit "$status"
