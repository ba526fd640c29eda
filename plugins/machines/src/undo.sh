#!/bin/sh
# Written by Arcus. Undoes what the host has noted on this node, newest first. Arguments: PHASE CLUSTER-ID. Each phase
# can run again after an interruption, and ends by deleting its notes.
set -eu
cd "/var/lib/arcus/$2"
[ -e installed ] || exit 0

# notes KIND: the last note of each name, without the kind.
notes() { tac installed | awk -v kind="$1" '$1 == kind && !seen[kind == "file" ? $2 : $0]++' | cut -d ' ' -f 2-; }
forget() {
  grep -Ev "$1" installed >installed.new || :
  mv installed.new installed
}
has_dpkg() { [ -e /var/lib/dpkg/status ] && command -v apt-get >/dev/null; }

services() {
  notes service | while read -r unit state boot; do
    rm -f "/etc/systemd/system/$unit.d/arcus-held.conf" "started/$unit"
    [ "$(systemctl show -p LoadState "$unit")" = LoadState=loaded ] || continue
    if [ "$boot" = disabled ]; then systemctl --quiet disable "$unit"; fi
    if [ "$state" = stopped ]; then
      systemctl stop "$unit"
      # Some units leave processes behind on purpose, such as the bricks of GlusterFS.
      systemctl kill --signal=KILL "$unit" 2>/dev/null || :
      systemctl reset-failed "$unit" 2>/dev/null || :
    fi
  done
  notes mount | while read -r field; do
    # fstab writes a blank as \040.
    target=$(printf %b "$(printf %s "$field" | sed 's/\\/\\0/g')")
    if grep -qF " $field " /proc/mounts; then timeout 20 umount "$target" || umount -l -c "$target"; fi
    cp -p /etc/fstab /etc/fstab.arcus-new
    field=$field awk '$1 ~ /^#/ || $2 != ENVIRON["field"]' /etc/fstab >/etc/fstab.arcus-new
    mv /etc/fstab.arcus-new /etc/fstab
    rmdir "$target" 2>/dev/null || :
  done
  forget '^mount |^service [^ ]* stopped '
}

# Packages that others have installed since can need some of ours. Those stay.
# shellcheck disable=SC2086 # Lists of names.
packages() {
  names=$(notes package) removed=$(notes removed)
  export DEBIAN_FRONTEND=noninteractive
  # shellcheck disable=SC1091 # Written by Arcus.
  if [ -e /etc/arcus-proxy ]; then set -a && . /etc/arcus-proxy && set +a; fi
  if [ -n "$names" ] && has_dpkg; then
    dpkg --configure -a
    if ! said=$(dpkg --force-hold --remove $names 2>&1); then
      case $said in *'dependency problems'*) ;; *) echo "$said" && exit 1 ;; esac
      dpkg-query -W -f '${db:Status-Status} ${Package} install\n' $names | sed -n 's/^installed //p' | dpkg --set-selections
    fi
  elif [ -n "$names" ] && ! rpm -e $names; then
    for _ in 1 2 3 4; do
      for name in $names; do rpm -e "$name" 2>/dev/null || :; done
    done
  fi
  # An installation can have replaced them, as chrony replaces systemd-timesyncd.
  for name in $removed; do
    if has_dpkg; then apt-get -q -y --no-remove install "$name"; else yum -y install "$name"; fi ||
      echo "cannot install $name again"
  done
  forget '^(package|removed) '
}

files() {
  if [ -e /var/lib/arcus-machines/firewall ]; then sh /var/lib/arcus-machines/firewall close; fi
  rm -rf /var/lib/arcus-machines /var/lib/arcus-bundle/*
  notes file | while read -r name digest path; do
    # Large files are artifacts, which nobody edits.
    if [ -n "$(find "$path" -prune -size -65536k 2>/dev/null)" ] && [ "$(sha256sum <"$path" | cut -c 1-64)" != "$digest" ]; then
      continue
    fi
    rm -f "$path.arcus-original"
    if [ ! -e "replaced/$name" ]; then
      rm -f "$path"
    elif [ -e "$path" ]; then
      cp -a "replaced/$name" "$path.arcus-new"
      mv "$path.arcus-new" "$path"
    fi
  done
  notes directory | while read -r path; do rmdir "$path" 2>/dev/null || :; done
  systemctl daemon-reload
  # These ran before Arcus, and now have their old files.
  notes service | while read -r unit _; do
    rm -f "started/$unit"
    systemctl reload-or-try-restart "$unit" || :
  done
  # A new cluster must find no results of old jobs. The lock and the fencing token stay.
  for job in jobs/*; do
    if [ -e "$job/status" ] || flock -n "$job/lock" true; then rm -rf "$job"; fi
  done
  rm -rf digests originals replaced secrets written installed
}

"$1"
