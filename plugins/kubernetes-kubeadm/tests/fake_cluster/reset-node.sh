#!/bin/sh
# Usage: reset-node.sh PREPARE SCRIPT ARGUMENT. It needs its own namespace for mounts: empty folders in memory hide all that a reset
# deletes. Stand-ins that do nothing replace the programs.
set -eu
[ "$(readlink /proc/self/ns/mnt)" != "$(readlink "/proc/$PPID/ns/mnt")" ]
for folder in /run /srv /var/lib /var/log; do mount -n -t tmpfs tmpfs $folder; done
mkdir /run/programs
cp -L "$(command -v awk)" /run/programs/awk
mount -n -t tmpfs tmpfs /etc
for program in systemctl kubeadm ctr iptables-save ip apt-mark; do ln -s /bin/true /run/programs/$program; done
export PATH="/run/programs:$PATH"
mkdir -p /etc/kubernetes/manifests /var/lib/arcus-kubernetes /var/lib/etcd/member /var/lib/kubelet/pods
touch /var/lib/etcd/member/db /var/lib/kubelet/pods/file
echo own >/var/lib/arcus-kubernetes/cluster
sh -ec "$1"
echo own | sh -c "$2" reset "$3" 2>&1 || :
find /etc /srv /var/lib -type f | sort
