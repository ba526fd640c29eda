#!/bin/sh
# Signs all certificates of this node again, so that they expire now. /run/ca.key is the key of the cluster's authority.
set -eu
systemctl stop kubelet
cd /etc/kubernetes
# expire CERTIFICATE KEY AUTHORITY AUTHORITY-KEY
expire() {
  openssl x509 -x509toreq -copy_extensions copyall -in "$1" -key "$2" -out /run/request
  openssl x509 -req -copy_extensions copyall -days 0 -set_serial "$$" -CA "pki/$3.crt" -CAkey "$4" -in /run/request -out "$1"
}
for file in /var/lib/kubelet/pki/kubelet-*-current.pem; do
  openssl pkey -in "$file" -out /run/own.key
  expire "$file" /run/own.key ca /run/ca.key
  cat /run/own.key >>"$file"
done
[ -e admin.conf ] || exit 0
for pair in ca:apiserver ca:apiserver-kubelet-client front-proxy-ca:front-proxy-client etcd/ca:apiserver-etcd-client \
  etcd/ca:etcd/server etcd/ca:etcd/peer etcd/ca:etcd/healthcheck-client; do
  expire "pki/${pair#*:}.crt" "pki/${pair#*:}.key" "${pair%:*}" "pki/${pair%:*}.key"
done
for file in *admin.conf controller-manager.conf scheduler.conf; do
  for part in certificate key; do sed -n "s/.*client-$part-data: //p" "$file" | base64 -d >/run/own.$part; done
  expire /run/own.certificate /run/own.key ca /run/ca.key
  sed -i "s|\(client-certificate-data:\).*|\1 $(base64 -w 0 /run/own.certificate)|" "$file"
done
