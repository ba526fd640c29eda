#!/bin/sh
# Written by Arcus. `save DIRECTORY` writes what a restore needs: a snapshot of etcd, the version and the keys of the cluster.
set -eu
umask 077
name=$(sed -n 's/^ *- --name=//p' /etc/kubernetes/manifests/etcd.yaml)
cd /etc/kubernetes/pki
kubectl --kubeconfig ../admin.conf --namespace kube-system exec "etcd-$name" -- etcdctl \
  --endpoints=https://127.0.0.1:2379 --cacert="$PWD/etcd/ca.crt" --cert="$PWD/etcd/healthcheck-client.crt" \
  --key="$PWD/etcd/healthcheck-client.key" snapshot save /var/lib/etcd/backup.db
sed -n 's/^ *image: .*kube-apiserver:v//p' /etc/kubernetes/manifests/kube-apiserver.yaml >"$1/version"
mv /var/lib/etcd/backup.db "$1/etcd.db"
cp --parents ca.crt ca.key front-proxy-ca.crt front-proxy-ca.key etcd/ca.crt etcd/ca.key sa.key sa.pub "$1"
if [ -e arcus-encryption.yaml ]; then cp arcus-encryption.yaml "$1"; fi
