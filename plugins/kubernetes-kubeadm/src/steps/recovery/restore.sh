#!/bin/sh
# Written by Arcus. Restores a snapshot of etcd on one control plane, in three steps. The old data is kept.
# `restore read` reads the snapshot, while everything still runs.
# `restore read-backup` first takes it from the download of a backup.
# `restore stop` stops the API and etcd on another control plane, and moves its data aside.
# `restore leave` also sends its kubelet to the address of the cluster.
# `restore start` stops them here, and starts both with the data of the snapshot.
# `restore prune NODE...` deletes all other nodes from the API.
set -eu
folder=/var/lib/arcus-kubernetes
snapshot=$folder/etcd-snapshot.db
new=$folder/etcd-new
stopped=$folder/stopped
manifests=/etc/kubernetes/manifests
key=/etc/kubernetes/pki/arcus-encryption.yaml
given=$folder/encryption-key.yaml

# The programs for snapshots are only in the image of etcd.
in_image() {
  ctr --namespace k8s.io run --rm --env ETCDCTL_API=3 --mount "type=bind,src=$folder,dst=$folder,options=rbind:rw" \
    "$image" "arcus-restore-$$" "$@"
}
# Runs pgrep or pkill for the machine's own network. Pods can have other programs with the same name.
on_host() { "$@" --ns 1 --nslist net; }
# setting PREFIX: a value in the manifest of etcd.
setting() {
  file=$manifests/etcd.yaml
  [ -e "$file" ] || file=$stopped/etcd.yaml
  sed -n "s/^ *$1//p" "$file"
}

# Puts the key for the Secrets of the snapshot beside the new data. Values in etcd begin with the name of their key.
choose_key() {
  grep -qaF "$key" "$snapshot" || return 0
  # shellcheck disable=SC2013 # The names have no blanks.
  for name in $(grep -aoE 'k8s:enc:secretbox:v1:arcus-[0-9a-f]{12}:' "$snapshot" | cut -d : -f 5 | sort -u); do
    if grep -qsF "$name" "$given"; then continue; fi
    if [ -e "$given" ] || ! grep -qsF "$name" "$key"; then
      rm -f "$given"
      echo "error: the Secrets in this snapshot have another key; add --artifact encryption-key=FILE, with the file of .arcus/kept that has the name $name" >&2
      exit 1
    fi
  done
  if [ -e "$given" ]; then cp -p "$given" "$new.part/key"; elif [ -e "$key" ]; then cp -p "$key" "$new.part/key"; fi
}

read_backup() {
  cp -p /var/lib/arcus-restore/etcd.db "$snapshot"
  if [ -e /var/lib/arcus-restore/arcus-encryption.yaml ]; then cp -p /var/lib/arcus-restore/arcus-encryption.yaml "$given"; fi
  read_snapshot
}

choose_tool() {
  tool=etcdutl image=$(setting 'image: ')
  # Images of 3.6 before 3.6.5 have no program that restores.
  case $image in *:3.6.[0-4]-*)
    image=${image%:*}:3.6.5-0
    ctr --namespace k8s.io images list --quiet | grep -qxF "$image" ||
      ctr --namespace k8s.io images pull --hosts-dir /etc/containerd/certs.d "$image" >/dev/null
    ;;
  esac
  # Before version 3.5, there was only one program.
  in_image etcdutl version >/dev/null 2>&1 || tool=etcdctl
}

# read_snapshot [OPTION...]
# shellcheck disable=SC2120 # rebuild.sh has an option.
read_snapshot() {
  rm -rf "$new" "$new.part"
  choose_tool
  # The token gives the cluster a new id. Otherwise, control planes with the old data would count as its members.
  set -- "$tool" snapshot restore "$snapshot" --data-dir "$new.part" --initial-cluster-token "arcus-$(date +%s)" "$@"
  # Otherwise, programs that have seen later changes would ignore new ones.
  case $(in_image "$tool" snapshot restore --help 2>&1) in
    *bump-revision*) set -- "$@" --bump-revision 1000000000 --mark-compacted ;;
  esac
  name=$(setting '- --name=') url=$(setting '- --initial-advertise-peer-urls=')
  in_image "$@" --name "$name" --initial-cluster "$name=$url" --initial-advertise-peer-urls "$url"
  choose_key
  sha256sum <"$snapshot" | cut -d ' ' -f 1 >"$new.part/snapshot"
  mv "$new.part" "$new"
}

# send SIGNAL: to the API and etcd. Fails if neither runs.
send() { on_host pkill "-$1" -f '^[^ ]*kube-apiserver |^[^ ]*etcd[^ ]* (.* )?--data-dir=/var/lib/etcd( |$)'; }

halt() {
  mkdir -p "$stopped"
  for name in kube-apiserver etcd; do
    if [ -e "$manifests/$name.yaml" ]; then mv "$manifests/$name.yaml" "$stopped"; fi
  done
  # Until the kubelet notices, it can start them again. It ends them only if it has reached the API since its own start.
  sleep 2
  for _ in $(seq 30); do if send TERM; then sleep 1; else return 0; fi; done
  while send KILL; do sleep 1; done
}

stop() {
  halt
  if [ -e /var/lib/etcd/member ]; then
    old=/var/lib/etcd-$(date +%Y%m%d-%H%M%S)
    mkdir -m 700 "$old"
    mv /var/lib/etcd/* "$old"
    echo "the old data is in $old"
  fi
}

# A kubelet that asks only its own API would keep the pods that the snapshot lacks, beside their replacements.
leave() {
  server=$(sed -n 's/^ *server: //p' /etc/kubernetes/admin.conf)
  if [ -n "$server" ] && [ -e /etc/kubernetes/kubelet.conf ]; then
    sed -i "s|^\( *server:\).*|\1 $server|" /etc/kubernetes/kubelet.conf
    systemctl restart kubelet
  fi
  stop
}

start() {
  [ -e "$new/snapshot" ] || read_snapshot
  stop
  # With -T, a copy that was interrupted is completed.
  cp -aT "$new/member" /var/lib/etcd/new
  mv /var/lib/etcd/new /var/lib/etcd/member
  # The other control planes get their arguments from the restored data, so this one must agree with it.
  sed -i '\|--encryption-provider-config=/etc/kubernetes/pki/arcus-|d' "$stopped/kube-apiserver.yaml"
  if [ -e "$new/key" ]; then
    cp -p "$new/key" "$key"
    sed -i "s|^\\( *- \\)kube-apiserver\$|&\\n\\1--encryption-provider-config=$key|" "$stopped/kube-apiserver.yaml"
  fi
  mv "$stopped/etcd.yaml" "$stopped/kube-apiserver.yaml" "$manifests"
  for name in kube-controller kube-scheduler; do on_host pkill "$name" || :; done
  # The kubelet waits up to five minutes before it starts a program again that failed often. A new one does not.
  systemctl restart kubelet
  mv "$new/snapshot" "$folder/restored"
  rm -rf "$new" "$given"
}

prune() {
  export KUBECONFIG=/etc/kubernetes/admin.conf
  listed=$(kubectl get nodes --output 'jsonpath={.items[*].metadata.name}')
  for name in $listed; do
    case " $* " in *" $name "*) ;; *) kubectl delete node "$name" ;; esac
  done
}

# <rebuild.sh>

case $1 in
  # The snapshot replaces a rebuild that has found no data.
  start | leave)
    "$1"
    [ ! -d "$folder/rebuild" ] || finish
    ;;
  read) read_snapshot ;;
  read-backup) read_backup ;;
  *) "$@" ;;
esac
