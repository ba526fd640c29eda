#!/bin/sh
# shellcheck disable=SC2154 # This is a part of restore.sh.
# `restore prepare ADDRESS API-ADDRESS` stops etcd and notes its revision. In a move, it also writes these addresses.
# `restore seed` starts etcd with its own data, as the only member.
# `restore rejoin ADDRESS` moves that data aside, and joins the member at this address.
# `restore finish` ends the rebuild.
work=$folder/rebuild
pki=/etc/kubernetes/pki
flags=/var/lib/kubelet/kubeadm-flags.env

# <containers.sh>

is_control_plane() { [ -e /etc/kubernetes/admin.conf ]; }
# note NAME TEXT
note() {
  echo "$2" >"$work/note"
  sync -f "$work"
  mv "$work/note" "$work/$1"
}
retry() {
  for _ in $(seq 150); do if "$@"; then return; else sleep 2; fi; done
  echo "error: etcd has not accepted this member ($1); see its log in /var/log/containers, and run the repair again" >&2
  exit 1
}

write_addresses() {
  if [ ! -e "$work/old-address" ]; then
    cp -a /etc/kubernetes $flags "$work"
    note old-address "$(grep -sohE -e '--(node-ip|advertise-address)=[0-9.]+' $flags "$manifests/kube-apiserver.yaml" | sed 's/.*=//; q')"
  fi
  old=$(sed 's/[.]/[.]/g' "$work/old-address")
  # Pods keep the addresses that they have started with.
  end_containers k8s.io
  if is_control_plane; then
    halt
    sed -i "s/\b${old:?}\b/$1/g" "$stopped/etcd.yaml" "$stopped/kube-apiserver.yaml"
    for name in apiserver etcd/server etcd/peer; do
      rm -f $pki/$name.crt $pki/$name.key
      kubeadm init phase certs "$(echo $name | tr / -)" --config "$work/moves"
    done
  fi
  sed -i "/^ *server:/ { s|//${old:?}:|//$1:|; \|//$1:|! s|//[0-9.]*:|//$2:|; }" /etc/kubernetes/*.conf
  sed -i "s/--node-ip=[0-9.]*/--node-ip=$1/" $flags
  systemctl start kubelet
}

prepare() {
  if [ -e "$work/moves" ]; then write_addresses "$@"; else halt; fi
  rm -rf "$new" "$given"
  revision=
  if is_control_plane && cp -p /var/lib/etcd/member/snap/db "$snapshot"; then
    choose_tool
    revision=$(in_image "$tool" snapshot status "$snapshot" --write-out json | sed -n 's/.*"revision": *\([0-9]*\).*/\1/p')
  elif is_control_plane && [ -e /var/lib/etcd/member/snap/db ]; then
    exit 1
  fi
  note revision "${revision:-0}"
}

seed() {
  # After an interruption, the seed can already have newer data.
  if ! sha256sum <"$snapshot" | grep -qsf "$folder/restored"; then
    [ -d "$new" ] || read_snapshot --skip-hash-check
    start
  fi
  note joined first
}

# member VERB REQUEST
member() {
  curl -fsS --noproxy '*' --max-time 10 --cacert $pki/etcd/ca.crt --cert $pki/etcd/healthcheck-client.crt \
    --key $pki/etcd/healthcheck-client.key --data "$2" "https://$peer:2379/v3/cluster/member/$1"
}
# Writes a line for each member to `$work/members`.
list_members() { member list '{"linearizable": true}' | tr -d ' \n' | tr '{' '\n' | grep '^"ID"' >"$work/members"; }
own_members() { grep -F -e "\"name\":\"$name\"" -e "\"$url\"" "$work/members"; }

# A learner does not count for the majority, so the others keep serving if it does not start.
add_learner() {
  list_members || return
  for id in $(own_members | cut -d '"' -f 4); do member remove "{\"ID\": \"$id\"}" || return; done
  member add "{\"peerURLs\": [\"$url\"], \"isLearner\": true}" && list_members
}

promote() {
  list_members && own=$(own_members) || return
  case $own in *'"isLearner":true'*) member promote "{\"ID\": \"$(echo "$own" | cut -d '"' -f 4)\"}" ;; esac
}

rejoin() {
  [ -e "$work/added" ] || stop
  peer=$1 name=$(setting '- --name=') url=$(setting '- --initial-advertise-peer-urls=')
  if [ ! -e "$work/added" ]; then
    retry add_learner
    others=$(sed -n 's/.*"name":"\([^"]*\)","peerURLs":."\([^"]*\)".*/\1=\2/p' "$work/members" | tr '\n' ,)
    sed -i -e '/- --initial-cluster-state=/d' \
      -e "s|^\( *- --initial-cluster\)=.*|\1=$others$name=$url\n\1-state=existing|" "$stopped/etcd.yaml"
    note added "$peer"
  fi
  [ -e "$manifests/etcd.yaml" ] || mv "$stopped/etcd.yaml" "$manifests"
  systemctl restart kubelet
  retry promote
  [ -e "$manifests/kube-apiserver.yaml" ] || mv "$stopped/kube-apiserver.yaml" "$manifests"
  note joined later
}

finish() { mv "$work" "$folder/before-$(date +%Y%m%d-%H%M%S)"; }
