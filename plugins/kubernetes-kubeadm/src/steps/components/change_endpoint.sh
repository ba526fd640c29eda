#!/bin/sh
# Written by Arcus. Changes the address of the API to that in endpoint.yaml, in two steps:
# `change-endpoint certificate` makes a certificate for it, on each control plane.
# `change-endpoint settings` tells kube-proxy, new nodes and kubeadm, on one of them.
set -eu
folder=/var/lib/arcus-kubernetes
file=$folder/endpoint.yaml
pki=/etc/kubernetes/pki

certificate() {
  # kubeadm replaces no certificate, and without one the API server cannot start. So the new one is made elsewhere.
  new=$pki/arcus-new
  rm -rf "$new"
  mkdir -m 700 "$new"
  ln -s "$pki/ca.crt" "$pki/ca.key" "$new"
  sed "s#^certificatesDir:.*#certificatesDir: $new#" "$file" >"$new/kubeadm.yaml"
  kubeadm init phase certs apiserver --config "$new/kubeadm.yaml"
  sync -f "$new"
  mv "$new/apiserver.key" "$new/apiserver.crt" "$pki"
  rm -r "$new"
}

settings() {
  url=https://$(sed -n 's/^controlPlaneEndpoint: "\(.*\)"$/\1/p' "$file")
  for map in kube-public/cluster-info kube-system/kube-proxy; do
    kubectl --namespace "${map%/*}" get configmap "${map#*/}" --ignore-not-found --output yaml >"$folder/map.yaml"
    # Other networks do without kube-proxy.
    [ -s "$folder/map.yaml" ] || continue
    sed -i "s#server: https://[^\"\\\\ ]*#server: $url#" "$folder/map.yaml"
    kubectl replace --filename "$folder/map.yaml"
  done
  rm "$folder/map.yaml"
  if [ -n "$(kubectl --namespace kube-system get daemonset kube-proxy --ignore-not-found --output name)" ]; then
    kubectl --namespace kube-system rollout restart daemonset kube-proxy
  fi
  # Last, because Arcus reads there whether all of this is done.
  kubeadm init phase upload-config kubeadm --config "$file"
}

export KUBECONFIG=/etc/kubernetes/admin.conf
"$1"
