#!/bin/sh
# dead-mounts
grep -Hs ' - fuse' /proc/self/mountinfo /proc/[0-9]*/mountinfo |
  awk '/^.proc.self/ { live[$3]; sources[$(NF - 1)]; next }
    $4 != "/" && $(NF - 1) in sources && !($3 in live) { sub(/mountinfo.*/, "environ", $1); print $1 }' |
  xargs -r grep -hsz '^HOSTNAME=' | tr '\0' '\n' | cut -d = -f 2 | sort -u
