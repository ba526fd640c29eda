#!/bin/sh
# booted
# Field 22 is the start of the first process, in hundredths of a second. In a container, the kernel is older.
awk 'NR == 1 { now = $1 } NR == 2 { printf "%d\n", now - $22 / 100 + 1 }' /proc/uptime /proc/1/stat
