#!/bin/sh
# Written by Arcus. Keeps one copy a day of what a backup would save of Kubernetes and of platforms, in the folder `daily`.
# `forget` deletes all copies. They have the keys of the cluster.
set -eu
umask 077
export HOME=/root LC_ALL=C
KEEP=7 MOST_KIB=2097152 FULLEST_PERCENT=80
cd "${0%/*}"
if [ "${1-}" = forget ]; then exec rm -rf daily; fi
mkdir -p daily
cd daily
today=$(date +%F)
rm -rf new
if systemctl is-enabled --quiet arcus-backup.timer 2>/dev/null; then
  exec find . -mindepth 1 -maxdepth 1 \( -name error -o -name failed -o -mtime +$KEEP \) -exec rm -rf {} +
fi
[ ! -d "$today" ] || exit 0

fail() {
  # One failure is normal while the cluster is being built or changed, so `verify` reports only the second.
  if [ -e failed ]; then echo "$1" >error; fi
  echo "$1" | tee failed >&2
  rm -rf new
  exit 1
}
# save FOLDER COMMAND...
save() {
  folder=$PWD/$1
  shift
  mkdir -p "$folder"
  said=$(timeout 3000 "$@" "$folder" 2>&1) || fail "$* has failed: $(echo "$said" | tail -n 1)"
}

# The kubelet stops pods when this disk is nearly full.
used=$(df --output=pcent . | tr -dc 0-9)
[ "$used" -lt $FULLEST_PERCENT ] || fail "the disk of $PWD is $used % full"
# First, so that a platform's database knows all objects of the snapshot.
if [ -e /var/lib/arcus-kubernetes/save ]; then save new sh /var/lib/arcus-kubernetes/save; fi
for program in /usr/local/sbin/arcus-save-*; do
  if [ -x "$program" ]; then save "new/plugins/${program##*/arcus-save-}" "$program"; fi
done
if [ -d new ]; then sync -f new && mv new "$today"; fi
rm -f error failed

# Today's copy always stays, also if the clock was ahead before.
set -- 2*
left=$#
for old; do
  if [ "$old" != "$today" ] && { [ "$left" -gt $KEEP ] || [ "$(du -sk . | cut -f 1)" -gt $MOST_KIB ]; }; then
    rm -rf "$old"
    left=$((left - 1))
  fi
done
