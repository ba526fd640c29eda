#!/bin/sh
# Prints nothing on a node that has never had the program. Fails if the program is damaged, or from an earlier release.
program=/usr/local/sbin/arcus-backup
[ -e $program ] || [ -e /var/lib/arcus-backup/notes/working ] || exit 0
# A script could wait for the end of a backup.
[ "$(head -c 2 $program)" != '#!' ] && exec $program status
