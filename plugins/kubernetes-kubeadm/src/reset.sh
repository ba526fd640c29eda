#!/bin/sh
# Written by Arcus. Removes Kubernetes from this machine. It can run again after an interruption.
set -eu
systemctl disable --now kubelet.service 2>/dev/null || :

# Volumes of applications are mounted below the kubelet's folder. Deleting it must never reach their files.
mounts() { awk '$2 ~ "^/var/lib/kubelet/" { print $2 }' /proc/mounts | sort -r; }
mounts | while read -r target; do umount -l -c "$target" || :; done
if [ -n "$(mounts)" ]; then
  echo "error: cannot unmount $(mounts | head -n 1)" >&2
  exit 1
fi

# Without this file, kubeadm does not wait for the API, and does not try to leave etcd.
rm -f /etc/kubernetes/admin.conf /etc/kubernetes/super-admin.conf
if [ -e /etc/kubernetes/kubelet.conf ] || [ -n "$(ls /etc/kubernetes/manifests 2>/dev/null)" ]; then
  systemctl start containerd.service
  kubeadm reset --force --cri-socket unix:///run/containerd/containerd.sock --skip-phases remove-etcd-member
fi

if systemctl --quiet is-active containerd.service; then
  k8s() { ctr --namespace k8s.io "$@"; }
  for id in $(k8s tasks list --quiet); do k8s tasks delete --force "$id"; done
  for id in $(k8s containers list --quiet); do k8s containers delete "$id"; done
  k8s images list --quiet | xargs -r ctr --namespace k8s.io images remove --sync >/dev/null
fi
if command -v iptables-save >/dev/null; then
  for table in nat filter mangle; do
    rules=$(iptables-save -t $table)
    case $rules in *KUBE-* | *CNI-*) echo "$rules" | grep -v -e KUBE- -e CNI- | iptables-restore ;; esac
  done
fi
for link in cni0 flannel.1; do ip link delete $link 2>/dev/null || :; done
apt-mark unhold kubeadm kubelet kubectl >/dev/null 2>&1 || :

# Some of these can be disks of their own.
for folder in /etc/kubernetes /var/lib/etcd /var/lib/kubelet /var/lib/cni /var/log/pods /var/log/containers; do
  if [ -d $folder ]; then find $folder/ -xdev -mindepth 1 ! -name lost+found -delete; fi
  rmdir $folder 2>/dev/null || :
done
for package in kubeadm containerd.io; do
  rm -f /etc/apt/sources.list.d/arcus-$package.list /etc/apt/keyrings/arcus-$package.asc /etc/yum.repos.d/arcus-$package.repo
done
rm -rf --one-file-system /var/lib/arcus-kubernetes
