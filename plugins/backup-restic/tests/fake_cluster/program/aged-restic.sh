#!/bin/bash
# Runs restic, but lists the snapshots in /srv/aged with an earlier year.
set -o pipefail
PATH=${PATH#*:}
case $* in *' snapshots '*) ;; *) exec restic "$@" ;; esac
restic "$@" | sed 's/{"time"/\n&/g' | sed -E "/\"id\":\"($(paste -sd '|' /srv/aged))/ s/\"time\":\"..../\"time\":\"2020/"
