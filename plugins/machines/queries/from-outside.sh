#!/bin/bash
# from-outside
# Connects to ports, with `_` between them, from a network namespace whose address no rule trusts. Prints what it reaches.
# The namespace ends with the script, and takes the interface and the route of the node along.
export address='<address>' ports='<ident>' node=$$

on_node() { nsenter --net="/proc/$node/ns/net" ip "$@"; }
connect() {
  local near=02:00:c0:00:02:01 far=02:00:c0:00:02:02
  for number in $(seq 101 110); do
    link=arcus-try$number
    said=$(on_node link add "$link" address "$near" type veth peer name out address "$far" netns $$ 2>&1) && break
  done
  [ -z "$said" ] || { echo "$said" >&2 && exit 1; }
  on_node link set "$link" up
  on_node route add "192.0.2.$number" dev "$link"
  on_node neigh replace "192.0.2.$number" lladdr "$far" dev "$link"
  ip address add "192.0.2.$number" dev out
  ip link set out up
  ip route add "$address" dev out
  ip neigh replace "$address" lladdr "$near" dev out
  for port in ${ports//_/ }; do
    { ! timeout 3 bash -c ": >/dev/tcp/$address/$port" 2>/dev/null || echo "$address port $port"; } &
  done
  wait
}
export -f on_node connect
unshare --net bash -eu -c connect
