#!/bin/sh
# settled
runs() { pgrep -f '^[^ ]*gluster .*volume (add|replace|reset)-brick ' >/dev/null; }
runs || exit 0
while runs; do sleep 0.5; done
# The command does not wait until a new brick has started.
sleep 2
