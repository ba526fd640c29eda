#!/bin/sh
# Written by Arcus. Closes ports of Rainbond's gateway for other machines and for pods, with or without a firewall.
# `close` sets the rules, `keep` restores them for ever, and `open` removes them.
set -u
# The admin API of the proxy, and the store of the ingress controller.
private='9180 12379'
# The first user of the console becomes its administrator. So it stays closed until it has one.
console=7070

# rules -I|-D PORTS: adds the missing rules, or removes the present ones. Fails only for IPv4.
rules() {
  for program in iptables ip6tables; do
    present=$($program -w 5 -t mangle -S INPUT 2>/dev/null)
    for port in $2; do
      case $1$present in
        -I*"--dport $port -j DROP"*) ;;
        -I* | -D*"--dport $port -j DROP"*)
          $program -w 5 -t mangle "$1" INPUT ! -i lo -p tcp --dport "$port" -j DROP || [ $program = ip6tables ] || return
          ;;
      esac
    done
  done
}

# says NAME VALUE: whether this setting of the console has this part.
says() { echo "$info" | grep -q "\"$1\": *{[^}]*$2"; }

case $1 in
  close) rules -I "$private" ;;
  open) rules -D "$private $console" ;;
  keep)
    # Arcus closes the registration a moment after it has created the user. An administrator may open it again.
    patience=0
    while :; do
      info=$(curl --silent --noproxy '*' --max-time 5 http://127.0.0.1:$console/console/config/info)
      if says is_user_register '"value": *true'; then
        if [ $patience = 0 ] || says is_regist '"enable": *false'; then break; fi
        patience=$((patience - 1))
      elif says is_user_register '"value": *false'; then
        patience=60
      fi
      rules -I "$private $console"
      sleep 1
    done
    rules -D $console
    # A reload of the firewall can remove the rules.
    while sleep 2; do rules -I "$private"; done
    ;;
esac
