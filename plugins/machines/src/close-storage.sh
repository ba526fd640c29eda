#!/bin/sh
# Written by Arcus. Closes the storage with a table of nftables, which no firewall can override.
# `load` sets the rules, `check` compares them, `keep` restores them for ever, and `open` removes them.
# The lines of its file:
#   server HOST PORTS   no pod or container of this machine may connect there
#   pods RANGE          the addresses of pods
#   own PORTS           this machine serves the storage there
#   client ADDRESS      an address or range that may connect to `own`, and at which it answers
set -eu
folder=/var/lib/arcus-machines
table='inet arcus_storage'
loaded=/run/arcus-close-storage
refuse='reject with tcp reset'

lines() { sed -n "s/^$1 //p" $folder/storage; }
family() { case $1 in *:*) echo ip6 ;; *) echo ip ;; esac }

# addresses HOST: all that a name has ever had. A mount keeps its old one, and no name server may answer at boot.
addresses() {
  case $1 in
    *:*) echo "$1" ;;
    *[!0-9./]*)
      known=$folder/addresses-$1
      touch "$known"
      new=$(timeout 5 getent ahosts "$1" | awk '{ print $1 }' | grep -vxFf "$known" | sort -u)
      [ -z "$new" ] || echo "$new" >>"$known"
      [ -s "$known" ] || echo "$1 has no address, so pods can reach it" >&2
      cat "$known"
      ;;
    *) echo "$1" ;;
  esac
}

rules() {
  printf 'table %s\ndelete table %s\ntable %s {\n' "$table" "$table" "$table"
  echo 'chain servers {'
  lines server | while read -r host ports; do
    for address in $(addresses "$host"); do
      echo "$(family "$address") daddr $address tcp dport $ports $refuse"
      # NFS 3 also has UDP.
      [ "$ports" != 2049 ] || echo "$(family "$address") daddr $address udp dport $ports reject"
    done
  done
  # After this hook, a pod gets the address of its node. With IPVS, its packets leave like those of the node.
  printf '}\nchain forward {\ntype filter hook forward priority -150;\nct direction original jump servers\n}\n'
  printf 'chain output {\ntype filter hook output priority -50;\n'
  for range in $(lines pods); do echo "$(family "$range") saddr $range ct direction original jump servers"; done
  # Other nodes keep their pods away only from the listed addresses of this one. So it answers only at those.
  printf '}\nchain targets {\n'
  for client in $(lines client); do echo "$(family "$client") daddr $client accept"; done
  printf 'meta l4proto tcp %s\n}\nchain clients {\n' "$refuse"
  # A pod on another node can come through a NodePort, with the address of that node.
  echo "ct status dnat meta l4proto tcp $refuse"
  for client in $(lines client); do echo "$(family "$client") saddr $client goto targets"; done
  printf 'meta l4proto tcp %s\n}\nchain input {\ntype filter hook input priority -140;\niif lo accept\n' "$refuse"
  # Only new connections: a range also has the ports of this machine's own ones.
  for ports in $(lines own); do echo "tcp dport $ports tcp flags & (syn | ack) == syn goto clients"; done
  printf '}\n}\n'
}

# shellcheck disable=SC2086 # Two words.
present() { nft list table $table 2>&1; }

case $1 in
  load)
    # A reload can meet a round of `keep` that has read the old rules.
    exec 9<"$0"
    flock -w 20 9 || :
    all=$(rules)
    echo "$all" | nft --file /dev/stdin
    present >$loaded
    ;;
  check)
    [ "$(present)" = "$(cat $loaded)" ] || { echo 'the kernel lacks its rules' && exit 1; }
    for host in $(lines server | cut -d ' ' -f 1); do
      [ ! -e "$folder/addresses-$host" ] || [ -s "$folder/addresses-$host" ] || { echo "$host has no address" && exit 1; }
    done
    ;;
  keep)
    # A reload of the firewall can remove the table. Once a minute, a name may have a new address.
    round=0
    while sleep 2; do
      round=$(((round + 1) % 30))
      if [ $round = 0 ] || [ "$(present)" != "$(cat $loaded)" ]; then "$0" load || :; fi
    done
    ;;
  open) printf 'table %s\ndelete table %s\n' "$table" "$table" | nft --file /dev/stdin ;;
esac
