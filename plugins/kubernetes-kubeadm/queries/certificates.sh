#!/bin/sh
# certificates
cd /etc/kubernetes || exit
# add KEY FILE...: without the key of their authority, others renew these certificates.
add() {
  [ -e "pki/$1" ] && shift || return
  for file; do [ ! -e "$file" ] || files="$files $file"; done
}
files=/dev/null
add ca.key pki/apiserver.crt pki/apiserver-kubelet-client.crt admin.conf super-admin.conf controller-manager.conf scheduler.conf
add etcd/ca.key pki/apiserver-etcd-client.crt pki/etcd/healthcheck-client.crt pki/etcd/peer.crt pki/etcd/server.crt
add front-proxy-ca.key pki/front-proxy-client.crt
date +%s
# shellcheck disable=SC2086 # The names have no spaces.
awk '$1 == "client-certificate-data:" { print FILENAME, $2 }
  /END CERTIFICATE/ && !seen[FILENAME]++ { print FILENAME, body }
  { body = /BEGIN CERTIFICATE/ ? "" : body $1 }' $files
