#!/bin/sh
# Written by Arcus. Runs after glusterd has stopped. At a shutdown, it ends the bricks while the network is still up, so
# that clients continue without them at once.
[ "$(systemctl is-system-running)" = stopping ] || exit 0
# This script is in the unit, too.
trap '' TERM
systemctl kill --signal=TERM glusterd.service
for _ in $(seq 150); do
  pidof glusterfsd >/dev/null || exit 0
  sleep 0.2
done
systemctl kill --signal=KILL glusterd.service
