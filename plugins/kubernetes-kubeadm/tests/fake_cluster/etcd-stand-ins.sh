#!/bin/sh
# Stand-ins for the programs around etcd. A snapshot is a text, which its tool copies to the new data.
# shellcheck disable=SC2154 # script.sh sets `root`.
systemctl() { :; }
pkill() { false; }
kubeadm() { :; }
ctr() {
  case $* in
    *'snapshot status'*) echo '{"revision":42}' ;;
    *'--data-dir'*)
      mkdir -p "$root/var/lib/arcus-kubernetes/etcd-new.part/member/snap"
      sed 's/^/restored /' "$root/var/lib/arcus-kubernetes/etcd-snapshot.db" >"$root/var/lib/arcus-kubernetes/etcd-new.part/member/snap/db"
      ;;
  esac
}
# The API of the member k2.
curl() {
  case $* in
    */add) echo '{"ID":"2","peerURLs":["https://10.0.0.1:2380"],"isLearner":true}' >"$root/added" ;;
    */remove) : >"$root/added" ;;
    */promote) sed -i 's/,"isLearner":true//' "$root/added" ;;
    */list) echo '[{"ID":"1","name":"k2","peerURLs":["https://10.0.0.2:2380"]},' && cat "$root/added" ;;
  esac
}
