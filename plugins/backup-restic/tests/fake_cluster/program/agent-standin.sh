#!/bin/sh
# A stand-in for `arcus-agent export`, with its options for tar. The files of a disk are in /srv/disks/VOLUME.
# Each call takes its status from the next line of /srv/statuses.
tar --create --sparse --xattrs --xattrs-include='*' --numeric-owner --directory "/srv/disks/$2" . || exit 1
[ -s /srv/statuses ] || exit 0
read -r status </srv/statuses
sed -i 1d /srv/statuses
exit "$status"
