#!/bin/sh
# stored-members
cd /etc/kubernetes || exit
url=$(sed -n 's/^ *- --initial-advertise-peer-urls=//p' manifests/etcd.yaml)
# Without a majority, the kubelet stops etcd from time to time. Its file can also have members that were removed.
{ curl -fs --http1.1 --noproxy '*' --max-time 3 --cacert pki/etcd/ca.crt --cert pki/etcd/peer.crt --key pki/etcd/peer.key "$url/members" ||
  tr '\0' '\n' </var/lib/etcd/member/snap/db; } |
  grep -aoE '"id":[0-9]+,"peerURLs":."https://[0-9.]+' | sed 's|.*//||' | sort -u
