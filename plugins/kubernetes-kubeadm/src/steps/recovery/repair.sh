#!/bin/sh
# Written by Arcus.
# `repair shrink` drops the history of etcd, and frees the space on this member.
# `repair disarm` ends the alarms NOSPACE of all members.
# `repair bootstrap` lets the kubelet ask for a new certificate.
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

"$1"
