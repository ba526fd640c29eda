#!/bin/sh
# Written by Arcus. `save DIRECTORY` writes what a restore needs: a snapshot of etcd, the version, the nodes and the keys of the cluster.
set -eu
umask 077
# Two callers would write the same file.
exec 9<"$0"
flock 9
name=$(sed -n 's/^ *- --name=//p' /etc/kubernetes/manifests/etcd.yaml)
cd /etc/kubernetes/pki
api() { kubectl --kubeconfig ../admin.conf --namespace kube-system "$@"; }
# During an upgrade, the programs of this node can have another version than the cluster.
version() { api get configmap kubeadm-config --output 'jsonpath={.data.ClusterConfiguration}' | sed -n 's/^"*kubernetesVersion"*: "*v\([^"]*\).*/\1/p'; }
version >"$1/version"
api get nodes --output 'jsonpath={range .items[*]}{.metadata.name}{"\n"}{end}' >"$1/nodes"
api exec "etcd-$name" -- etcdctl \
  --endpoints=https://127.0.0.1:2379 --cacert="$PWD/etcd/ca.crt" --cert="$PWD/etcd/healthcheck-client.crt" \
  --key="$PWD/etcd/healthcheck-client.key" snapshot save /var/lib/etcd/backup.db
if [ ! -s "$1/version" ] || [ "$(version)" != "$(cat "$1/version")" ]; then
  echo 'error: the version of Kubernetes is unknown, or has changed during the backup; try again' >&2
  exit 1
fi
mv /var/lib/etcd/backup.db "$1/etcd.db"
cp --parents ca.crt ca.key front-proxy-ca.crt front-proxy-ca.key etcd/ca.crt etcd/ca.key sa.key sa.pub "$1"
if [ -e arcus-encryption.yaml ]; then cp arcus-encryption.yaml "$1"; fi
