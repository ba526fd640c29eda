#!/bin/sh
# fences
cd '/var/lib/glusterd/vols/<ident>' || exit 0
sed -n 's/^ *option auth\.addr\..*\.reject //p' ./*.vol | sort -u | grep -vxF "$(sed -n 's/^auth\.reject=//p' info)"
