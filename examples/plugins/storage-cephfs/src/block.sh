#!/bin/sh
# arcus-storage-block add ADDRESS | remove ADDRESS | list
set -eu
blocklist() { ceph --conf /etc/arcus-cephfs/ceph.conf --id "$(cat /etc/arcus-cephfs/user)-fence" --connect-timeout 8 osd blocklist "$@"; }
case ${2-} in *:*) range=${2-}/128 ;; *) range=${2-}/32 ;; esac
case $1 in
  # Without a time, Ceph forgets it after an hour. These are twenty years.
  add) blocklist range add "$range" 631152000 ;;
  remove) blocklist range rm "$range" ;;
  # A line is `cidr:ADDRESS:0/32 TIME`.
  list) all=$(blocklist ls) && printf '%s\n' "$all" | sed -n 's|^cidr:\(.*\):0/32 .*|\1|p' ;;
  *) exit 2 ;;
esac
