#!/bin/sh
# hosts
cd /var/lib/glusterd || exit 0
sed 's/^/move /' arcus-move/addresses
[ ! -e arcus-move/written ] || echo written
awk -F = '$1 == "uuid" { uuid = $2 } $1 == "hostname" { host = $2 } $1 == "path" { print "brick", uuid, host, $2 }' 'vols/<ident>/bricks/'*
exit 0
