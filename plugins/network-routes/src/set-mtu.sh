#!/bin/sh
# arcus-pod-mtu MTU: gives it to the running pods and their bridge. They keep their connections.
ip -o link show master cni0 | sed -n 's/^[0-9]*: \([^@:]*\).* link-netns \([^ \\]*\).*/\1 \2/p' | while read -r port pod; do
  # A pod can end meanwhile. Its port is the last, because Arcus reads only that.
  ip -n "$pod" link set eth0 mtu "$1" && ip link set "$port" mtu "$1"
done
exec ip link set cni0 mtu "$1"
