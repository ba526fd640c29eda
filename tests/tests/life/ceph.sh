#!/bin/sh
# Starts a Ceph with authentication at the address $1: a monitor, a manager, two OSDs in memory, and a server for metadata.
set -eu
id=5f1c0d2e-8a47-4b39-9c61-2e7d3a90b4f8
cat > /etc/ceph/ceph.conf << X
[global]
fsid = $id
mon host = $1
public network = ${1%.*}.0/24
auth allow insecure global id reclaim = false
osd objectstore = memstore
memstore device bytes = 3221225472
osd pool default size = 2
osd pool default min size = 1
osd crush chooseleaf type = 0
osd pool default pg autoscale mode = off
mon data avail crit = 1
X
start() { # kind, name
  systemd-run --quiet --unit "lab-$1-$2" "ceph-$1" --foreground --id "$2"
}
keyring=/etc/ceph/ceph.client.admin.keyring
ceph-authtool --create-keyring $keyring --gen-key -n client.admin --cap mon 'allow *' --cap osd 'allow *' --cap mds 'allow *'
ceph-authtool $keyring --gen-key -n mon. --cap mon 'allow *'
monmaptool --create --addv a "[v2:$1:3300,v1:$1:6789]" --fsid $id /tmp/monitors
ceph-mon --mkfs --id a --monmap /tmp/monitors --keyring $keyring
start mon a
# Without it, the file system has no size.
mkdir -p /var/lib/ceph/mgr/ceph-a
ceph auth get-or-create mgr.a mon 'allow profile mgr' osd 'allow *' mds 'allow *' > /var/lib/ceph/mgr/ceph-a/keyring
start mgr a
for number in 0 1; do
  mkdir "/var/lib/ceph/osd/ceph-$number"
  uuid=$(cat /proc/sys/kernel/random/uuid)
  ceph osd new "$uuid"
  ceph auth get-or-create "osd.$number" mon 'allow profile osd' osd 'allow *' > "/var/lib/ceph/osd/ceph-$number/keyring"
  ceph-osd --mkfs --id "$number" --osd-uuid "$uuid"
  start osd "$number"
done
mkdir /var/lib/ceph/mds/ceph-a
ceph auth get-or-create mds.a mon 'allow profile mds' osd 'allow *' mds allow > /var/lib/ceph/mds/ceph-a/keyring
start mds a
ceph osd pool create files 8
ceph osd pool create names 8
ceph fs new shop names files
ceph fs authorize shop client.arcus / rw
ceph auth get-or-create client.arcus-fence mon 'allow r, allow command "osd blocklist"'
