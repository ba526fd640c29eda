#!/bin/sh
# in-test-pod
process=$(grep -lsxz HOSTNAME='<ident>' /proc/[0-9]*/environ | head -n 1)
process=${process%/*}
[ -n "$process" ] || { echo 'its container has ended' >&2; exit 1; }
address=$(grep -z '^KUBERNETES_SERVICE_HOST=' "$process/environ" | tr -d '\0' | cut -d = -f 2)
export address process names='<enum:yes|no>'
# Attempt <uint>: Arcus sends equal queries only once.
nsenter --net="$process/ns/net" unshare --mount sh -ec '
  get() { curl -sSk --noproxy "*" --max-time 3 --output /dev/null "https://$1/livez"; }
  get "$address"
  [ $names = yes ] || exit 0
  mount -t tmpfs none /tmp
  cp $process/root/etc/resolv.conf /tmp
  echo "hosts: dns" >/tmp/nsswitch.conf
  mount --bind /tmp/resolv.conf /etc/resolv.conf
  mount --bind /tmp/nsswitch.conf /etc/nsswitch.conf
  RES_OPTIONS="timeout:1 attempts:2" get kubernetes.default || exit 53
  # After the three domains of the cluster come those of the node.
  for domain in $(sed -n "s/^search [^ ]* [^ ]* [^ ]* //p" /etc/resolv.conf); do
    (! RES_OPTIONS="timeout:1 attempts:1" getent ahostsv4 "arcus.no-such-name.${domain%.}." >/dev/null || echo "$domain") &
  done
  wait'
