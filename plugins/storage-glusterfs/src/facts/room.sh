#!/bin/sh
# room
stat -f -c '%S %b %f' '<path:/>' || exit
sed -n 's/^storage\.reserve=//p' '/var/lib/glusterd/vols/<ident>/info'
