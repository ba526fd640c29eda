#!/bin/sh
# Written by Arcus.
# `repair shrink` drops the history of etcd, and frees the space on this member.
# `repair disarm` ends the alarms NOSPACE of all members.
# `repair bootstrap` lets the kubelet ask for a new certificate.
# `repair sign NAME ADDRESS` makes that certificate on a control plane, without the API.
# `repair name NAME ADDRESS` makes the name of the node independent of its host name.
# `repair runtime` ends all containers, and starts containerd without its data. The old data is kept.
set -eu
pki=/etc/kubernetes/pki/etcd

# etcd PATH REQUEST
etcd() {
  curl -sS --noproxy '*' --max-time 300 --cacert $pki/ca.crt --cert $pki/healthcheck-client.crt \
    --key $pki/healthcheck-client.key --data "$2" "https://127.0.0.1:2379/v3/$1"
  echo
}

shrink() {
  revision=$(etcd maintenance/status '{}' | sed 's/.*"revision": *"\([0-9]*\)".*/\1/')
  # The second member answers that this was done.
  etcd kv/compaction "{\"revision\": \"$revision\", \"physical\": true}"
  etcd maintenance/defragment '{}'
}

disarm() {
  for id in $(etcd maintenance/alarm '{}' | grep -o '"memberID": *"[0-9]*"' | tr -dc '0-9\n'); do
    etcd maintenance/alarm "{\"action\": \"DEACTIVATE\", \"memberID\": \"$id\", \"alarm\": \"NOSPACE\"}"
  done
}

bootstrap() {
  trap 'rm -f /etc/kubernetes/bootstrap-kubelet.conf' EXIT
  current=/var/lib/kubelet/pki/kubelet-client-current.pem
  old=$(sha256sum <$current)
  systemctl restart kubelet
  for _ in $(seq 120); do
    [ "$(sha256sum <$current)" = "$old" ] || return 0
    sleep 1
  done
  echo 'error: the kubelet got no certificate; see kubectl get csr' >&2
  exit 1
}

sign() {
  umask 077
  cd /var/lib/kubelet/pki
  rm -rf new
  kubeadm init phase kubeconfig kubelet --kubeconfig-dir "$PWD/new" --node-name "$1" --apiserver-advertise-address "$2" \
    --kubernetes-version "$(kubeadm version --output short)"
  file=$PWD/kubelet-client-$(date +%F-%H-%M-%S).pem
  for part in certificate key; do sed -n "s/^ *client-$part-data: //p" new/kubelet.conf | base64 -d; done >"$file"
  sync -f "$file"
  ln -sf "$file" kubelet-client-current.pem
  rm -r new
  systemctl restart kubelet
}

name() {
  sed -i "/--hostname-override=/!s/^KUBELET_KUBEADM_ARGS=\"/&--hostname-override=$1 /" /var/lib/kubelet/kubeadm-flags.env
  sync -f /var/lib/kubelet/kubeadm-flags.env
  [ "$(uname -n)" = "$1" ] || systemctl try-restart kubelet
}

# <containers.sh>

# A new containerd knows none of the old containers. The kubelet would start a second writer beside each.
runtime() {
  root=$(containerd config dump | sed -n "s/^root = [\"']\(.*\).$/\1/p")
  cd "${root:?cannot read the settings of containerd}"
  touch /var/lib/arcus-kubernetes/runtime-unfinished
  sync -f /var/lib/arcus-kubernetes
  systemctl stop containerd
  end_containers '*'
  pkill -KILL -f '^[^ ]*containerd-shim' || :
  awk '$2 ~ "^/run/containerd/" { print $2 }' /proc/mounts | sort -r | xargs -r -n 1 umount -l
  rm -rf --one-file-system /run/containerd/*
  # Nobody else would release the addresses and host ports of the old pods.
  for path in /run/netns/cni-*; do [ ! -e "$path" ] || ip netns delete "${path##*/}"; done
  rm -rf /var/lib/cni/networks /var/lib/cni/results
  iptables -w -t nat -F CNI-HOSTPORT-DNAT 2>/dev/null || :
  old=damaged-$(date +%Y%m%d-%H%M%S)
  mkdir -m 700 "$old"
  for name in io.containerd.*; do [ ! -e "$name" ] || mv "$name" "$old"; done
  echo "the old data is in $root/$old"
  systemctl reset-failed containerd || :
  systemctl start containerd
  if systemctl --quiet is-enabled arcus-images 2>/dev/null; then systemctl restart arcus-images; fi
  systemctl start kubelet
  rm /var/lib/arcus-kubernetes/runtime-unfinished
}

"$@"
