#!/bin/sh
# Written by Arcus. Closes ports of Rainbond for other machines and for pods, and leads their requests to the gate.
# `close` sets the rules, `keep` restores them for ever, and `open` removes them. The unit sets the variables in capitals.
set -u
chain=ARCUS-RAINBOND
console=7070
# The gate's unit, and the addresses that reach the console without one.
gate=/etc/systemd/system/arcus-rainbond-gate.service
trusted=/etc/arcus-trusted
# While the gate of builds runs, this folder has an entry with the address that it stands for.
builds=/run/arcus-rainbond-builds

# filter PROGRAM closed|open: the rules of the table `mangle`. A firewall cannot accept what these drop.
filter() {
  printf '%s\n' '*mangle' ":$chain - [0:0]" "-A $chain -i lo -j RETURN"
  # With IPVS, the addresses of Services are local, too.
  [ "$1" = ip6tables ] || [ -z "$SERVICES" ] || echo "-A $chain -d $SERVICES -j RETURN"
  tcp="-A $chain -p tcp -m multiport --dports"
  echo "$tcp $GATE_PORT,$BUILDS_PORT -m conntrack ! --ctstate DNAT -j DROP"
  if [ "$PRIVATE_PORTS" ]; then
    if [ "$2" = closed ]; then
      echo "$tcp $GATE_PORT -j DROP"
    elif [ "$1" = iptables ] && [ ! -e $gate ]; then
      # A pod connects with the address of its node.
      sed -n -e "s|^node \\([0-9.]*\\)\$|$tcp $console -s \\1 -j DROP|p" \
        -e "s|^other \\([0-9./]*\\)\$|$tcp $console -s \\1 -j RETURN|p" $trusted 2>/dev/null
    fi
    echo "$tcp $PRIVATE_PORTS,$console -j DROP"
  fi
  echo COMMIT
}

redirects() {
  printf '%s\n' '*nat' ":$chain - [0:0]"
  for api in "$builds"/*; do
    [ ! -e "$api" ] || echo "-A $chain -d ${api##*/} -p tcp --dport 6060 -j DNAT --to-destination $ADDRESS:$BUILDS_PORT"
  done
  if [ "$PRIVATE_PORTS" ] && [ -e $gate ]; then
    echo "-A $chain ${SERVICES:+! -d $SERVICES} -p tcp --dport $console -m addrtype --dst-type LOCAL -j DNAT --to-destination :$GATE_PORT"
  fi
  echo COMMIT
}

# first PROGRAM TABLE HOOK: whether the hook jumps to the chain, and before kube-proxy takes the packet.
first() {
  hook=$($1 -w 5 -t "$2" -S "$3")
  case ${hook%%-j KUBE-SERVICES*} in *"-j $chain"*) ;; *) return 1 ;; esac
}

# load PROGRAM TABLE HOOK: replaces the chain by the one on stdin, all at once.
load() {
  "$1-restore" -w 5 --noflush || return
  first "$@" && return
  $1 -w 5 -t "$2" -D "$3" -j $chain 2>/dev/null
  $1 -w 5 -t "$2" -I "$3" -j $chain
}

# state closed|open: the wanted rules, and the present ones.
state() {
  filter iptables "$1"
  redirects
  for place in 'iptables mangle INPUT' 'ip6tables mangle INPUT' 'iptables nat PREROUTING'; do
    # shellcheck disable=SC2086 # Three words.
    set -- $place
    first "$@" && $1 -w 5 -t "$2" -S $chain
  done 2>/dev/null
}

# rules closed|open: sets them again if anything has changed. Fails only for IPv4.
rules() {
  [ "$(state "$1")" != "${loaded:-}" ] || return 0
  filter ip6tables "$1" | load ip6tables mangle INPUT 2>/dev/null
  filter iptables "$1" | load iptables mangle INPUT && redirects | load iptables nat PREROUTING || return
  # Without a jump, the state would stay the same when a firewall removes the rules at this moment.
  loaded=$(state "$1")
  first iptables mangle INPUT && first iptables nat PREROUTING || loaded=
}

# remove PROGRAM TABLE HOOK
remove() {
  while $1 -w 5 -t "$2" -D "$3" -j $chain; do :; done
  $1 -w 5 -t "$2" -F $chain && $1 -w 5 -t "$2" -X $chain
} 2>/dev/null

# says NAME VALUE: whether this setting of the console has this part.
says() { echo "$info" | grep -q "\"$1\": *{[^}]*$2"; }

# The first user of the console becomes its administrator. So it stays closed until it has one.
wait_for_administrator() {
  # Arcus closes the registration a moment after it has created the user. An administrator may open it again.
  patience=0
  while :; do
    info=$(curl --silent --noproxy '*' --max-time 5 http://127.0.0.1:$console/console/config/info)
    if says is_user_register '"value": *true'; then
      if [ $patience = 0 ] || says is_regist '"enable": *false'; then break; fi
      patience=$((patience - 1))
    elif says is_user_register '"value": *false'; then
      patience=30
    fi
    rules closed
    sleep 2
  done
}

case $1 in
  close)
    rules "$AT_START" || exit
    # Up to version 0.6, the rules were in the hook itself.
    for program in iptables ip6tables; do
      for port in 7070 9180 12379; do $program -w 5 -t mangle -D INPUT ! -i lo -p tcp --dport $port -j DROP 2>/dev/null; done
    done
    ;;
  open)
    remove iptables nat PREROUTING
    remove iptables mangle INPUT
    remove ip6tables mangle INPUT
    ;;
  keep)
    [ "$AT_START" = open ] || wait_for_administrator
    # A reload of the firewall can remove the rules.
    while :; do
      rules open
      sleep 2
    done
    ;;
esac
exit 0
