#!/bin/sh
# Written by Arcus. Keeps its two tables of nftables in the kernel, which no firewall can override.
# `load` sets the rules, `keep` restores them for ever, and `open` removes them. `check` compares the table of the storage,
# and `check-cluster` the other one. A table exists while its file does.
# The file `cluster` has rules of nftables. The lines of the file `storage`:
#   server HOST PORTS   no pod or container of this machine may connect there
#   pods RANGE          the addresses of pods
#   own PORTS           this machine serves the storage there
#   client ADDRESS      an address or range that may connect to `own`, and at which it answers
set -eu
folder=/var/lib/arcus-machines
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

storage_rules() {
  printf 'table inet arcus_storage {\nchain servers {\n'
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

# The virtual router ids of the VIPs. keepalived gets them after this table is written, and may serve other addresses too.
router_ids() {
  sed -n 's/^# vrrp //p' $folder/cluster | while read -r vip; do
    # shellcheck disable=SC2016 # For awk.
    find /etc/keepalived -type f ! -name '*.arcus-*' -exec awk -v vip="$vip" '
      FNR == 1 || $1 == "vrrp_instance" { id = ""; holds = 0 }
      $1 == "virtual_router_id" && $2 ~ /^[0-9]+$/ && $2 < 256 { id = $2 }
      index($1 "/", vip "/") == 1 { holds = 1 }
      holds && id != "" { print id; holds = 0 }' {} + 2>/dev/null || :
  done | sort -u
}

cluster_rules() {
  cat $folder/cluster
  router_ids | sed 's/.*/add rule inet arcus_cluster input ip protocol 112 @th,8,8 & goto peers/'
}

# The functions below take the name of a table: `cluster` or `storage`.
removal() { printf 'table inet arcus_%s\ndelete table inet arcus_%s\n' "$1" "$1"; }
present() { nft list table inet "arcus_$1" 2>/dev/null || :; }
# What the table is made from.
source_of() {
  if [ ! -e "$folder/$1" ]; then :; elif [ "$1" = cluster ]; then cluster_rules; else cat $folder/storage; fi
}
is_current() {
  [ -e "$folder/$1" ] || [ -e "$loaded-$1" ] || return 0
  [ "$(source_of "$1" && present "$1")" = "$(cat "$loaded-$1" 2>/dev/null)" ]
}

load() {
  source=$(source_of "$1") rules=$source
  if [ "$1" = storage ] && [ -e $folder/storage ]; then rules=$(storage_rules); fi
  if ! said=$({ removal "$1" && echo "$rules"; } 2>/dev/null | nft --file /dev/stdin 2>&1) && [ -e "$folder/$1" ]; then
    command -v nft >/dev/null || said='nftables is not installed'
    echo "$said" | head -n 1 >"$loaded-$1.error"
    return 1
  fi
  rm -f "$loaded-$1.error"
  if [ ! -e "$folder/$1" ]; then rm -f "$loaded-$1" && return; fi
  { [ -z "$source" ] || echo "$source"; } >"$loaded-$1.new"
  present "$1" >>"$loaded-$1.new"
  mv "$loaded-$1.new" "$loaded-$1"
}

check() {
  if is_current "$1"; then return; fi
  [ -e "$loaded-$1.error" ] || { echo 'the kernel lacks its rules' && exit 1; }
  echo "it cannot load its rules: $(cat "$loaded-$1.error")"
  exit 3
}

case $1 in
  load)
    # A reload can meet a round of `keep` that has read the old rules.
    exec 9<"$0"
    flock -w 20 9 || :
    status=0
    for table in ${2:-cluster storage}; do load "$table" || status=1; done
    exit $status
    ;;
  check-cluster) check cluster ;;
  check)
    check storage
    for host in $(lines server | cut -d ' ' -f 1); do
      [ ! -e "$folder/addresses-$host" ] || [ -s "$folder/addresses-$host" ] || { echo "$host has no address" && exit 1; }
    done
    ;;
  keep)
    # A reload of the firewall can remove the tables. Once a minute, a name may have a new address.
    round=0
    while sleep 2; do
      round=$(((round + 1) % 30))
      is_current cluster || "$0" load cluster || :
      if [ $round = 0 ] || ! is_current storage; then "$0" load storage || :; fi
    done
    ;;
  open) for table in cluster storage; do removal $table 2>/dev/null | nft --file /dev/stdin || :; done ;;
esac
