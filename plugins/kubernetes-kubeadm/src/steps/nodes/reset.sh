#!/bin/sh
# Written by Arcus. Removes Kubernetes from this machine. It can run again after an interruption.
# Its input is the cluster's id. /var/lib/etcd is deleted only if the machine is a control plane.
# With the argument `worker` or `control-plane`, only this node leaves: it makes the checks, then runs `kubeadm reset`.
set -eu
own=/var/lib/arcus-kubernetes
refuse() {
  echo "error: $1, so nothing is deleted" >&2
  exit 1
}
leaves=${1:-}
if [ -z "$leaves" ]; then
  read -r cluster
  [ ! -e $own/cluster ] || [ "$(cat $own/cluster)" = "$cluster" ] || refuse 'the Kubernetes of this machine belongs to another cluster'
  # The manifest goes first, so an interrupted run needs the note.
  if grep -qsx ' *- --data-dir=/var/lib/etcd' /etc/kubernetes/manifests/etcd.yaml $own/stopped/etcd.yaml; then
    touch $own/had-etcd
  fi
fi
folders='/etc/kubernetes /var/lib/kubelet /var/lib/cni /var/log/pods /var/log/containers'

# The kubelet's folder is often a link to another disk. It must not be the top of one that has other data, too.
kubelet=$(readlink -m /var/lib/kubelet)
if [ -L /var/lib/kubelet ] || mountpoint -q /var/lib/kubelet; then
  for path in "$kubelet"/* "$kubelet"/.[!.]*; do
    [ -e "$path" ] || continue
    case ${path##*/} in
      *_state | config.json | config.yaml | instance-config.yaml | kubeadm-flags.env) ;;
      checkpoints | device-plugins | image_manager | lost+found | pki | plugins | plugins_registry | pod-resources | pods | pods-api | seccomp) ;;
      *) refuse "$path is in the kubelet's folder, but is not the kubelet's; move it away" ;;
    esac
  done
fi
systemctl stop kubelet.service 2>/dev/null || :

# Volumes of applications are mounted below these folders. Deleting must never reach their files.
mounts() {
  for folder in $folders; do
    awk -v top="$(readlink -m "$folder")/" '{ gsub(/\\040/, " ", $2) } index($2, top) == 1 { print $2 }' /proc/mounts
  done | sort -r
}
mounts | while read -r target; do umount -l -c "$target" || :; done
[ -z "$(mounts)" ] || refuse "cannot unmount $(mounts | head -n 1)"

set -- reset --force --cri-socket unix:///run/containerd/containerd.sock
case $leaves in
  control-plane) exec kubeadm "$@" ;;
  # That phase empties /var/lib/etcd, also on a worker, where it belongs to others.
  worker) exec kubeadm "$@" --skip-phases remove-etcd-member ;;
esac

systemctl disable kubelet.service 2>/dev/null || :
# Without this file, kubeadm does not wait for the API, and does not try to leave etcd.
rm -f /etc/kubernetes/admin.conf /etc/kubernetes/super-admin.conf
if [ -e /etc/kubernetes/kubelet.conf ] || [ -n "$(ls /etc/kubernetes/manifests 2>/dev/null)" ]; then
  systemctl start containerd.service
  kubeadm "$@" --skip-phases remove-etcd-member
fi

if systemctl --quiet is-active containerd.service; then
  k8s() { ctr --namespace k8s.io "$@"; }
  for id in $(k8s tasks list --quiet); do k8s tasks delete --force "$id"; done
  for id in $(k8s containers list --quiet); do
    # A network that needs the API, such as Calico, could not remove its pods. Their interfaces end with their namespaces.
    for name in $(k8s containers info --spec "$id" | sed -n 's|.*"path": *".*/run/netns/\(cni-[0-9a-f-]*\)".*|\1|p'); do
      [ ! -e "/run/netns/$name" ] || ip netns delete "$name"
    done
    k8s containers delete "$id"
  done
  k8s images list --quiet | xargs -r ctr --namespace k8s.io images remove --sync >/dev/null
fi
if command -v iptables-save >/dev/null; then
  for table in nat filter mangle; do
    rules=$(iptables-save -t $table)
    case $rules in *KUBE-* | *CNI-*) ;; *) continue ;; esac
    # No other rule is written again: an older iptables drops the conditions that it does not know.
    echo "$rules" | awk -v own='KUBE-|CNI-' '
      /^\*/
      /^:/ && $1 ~ own { print "-F", substr($1, 2); chains = chains "-X " substr($1, 2) "\n" }
      $0 ~ own && $2 !~ own && sub(/^-A/, "-D")
      /^COMMIT/ { print chains $0 }' | iptables-restore --noflush
  done
fi
for link in cni0 flannel.1; do ip link delete $link 2>/dev/null || :; done
apt-mark unhold kubeadm kubelet kubectl >/dev/null 2>&1 || :

# Some of these can be disks of their own.
for folder in $folders; do
  # Nobody has checked where another link leads.
  if [ -L "$folder" ] && [ "$folder" != /var/lib/kubelet ]; then continue; fi
  if [ -d "$folder" ]; then find "$folder/" -xdev -mindepth 1 ! -name lost+found -delete; fi
  rmdir "$folder" 2>/dev/null || :
done
if [ -e $own/had-etcd ]; then
  for name in member new backup.db backup.db.part snapshot.db snapshot.db.part; do rm -rf --one-file-system "/var/lib/etcd/${name:?}"; done
  rmdir /var/lib/etcd 2>/dev/null || :
fi
for package in kubeadm containerd.io; do
  rm -f /etc/apt/sources.list.d/arcus-$package.list /etc/apt/keyrings/arcus-$package.asc /etc/yum.repos.d/arcus-$package.repo
done
rm -rf --one-file-system $own
