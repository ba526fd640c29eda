#!/bin/sh
# Written by Arcus. Encrypts the Secrets of a running cluster. All control planes finish a task before the next begins.
# `encrypt read` lets this API server read encrypted Secrets. It still writes them in clear.
# `encrypt store` stores encrypt.yaml in the cluster, for upgrades and new control planes.
# `encrypt write` lets this API server encrypt.
# `encrypt finish` writes all Secrets again, and removes their old values from the database of this member of etcd.
set -eu
folder=/var/lib/arcus-kubernetes
key=/etc/kubernetes/pki/arcus-encryption.yaml
reading=/etc/kubernetes/pki/arcus-reading.yaml
export KUBECONFIG=/etc/kubernetes/admin.conf

# <replace.sh>

# shellcheck disable=SC2154 # `replace` sets `file`.
set_argument() {
  new=$folder/kube-apiserver.new
  cp -p "$file" "$new"
  sed -i -e '/^ *- --encryption-provider-config=/d' -e "s|^\( *- \)kube-apiserver\$|&\n\1--encryption-provider-config=$1|" "$new"
  put "$new" "$file"
  rm "$new"
}

rewrite() {
  first=$(kubectl get secrets --all-namespaces --output 'jsonpath={.items[*].kind}') || return
  [ -z "$first" ] || kubectl get secrets --all-namespaces --output json | kubectl replace --validate=false --filename - >/dev/null
}

case $1 in
  read)
    # The first provider writes.
    (umask 077 && sed -e '/- identity:/d' -e 's/^  providers:$/&\n  - identity: {}/' $key >$reading)
    replace kube-apiserver set_argument $reading
    ;;
  store) within 60 kubeadm init phase upload-config kubeadm --kubeconfig "$KUBECONFIG" --config $folder/encrypt.yaml ;;
  write) replace kube-apiserver set_argument $key ;;
  finish)
    # Others can change or delete a Secret meanwhile.
    within 300 rewrite || fail 'not all Secrets can be written again'
    $folder/repair shrink
    rm -f $reading
    ;;
esac
