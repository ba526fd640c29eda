#!/bin/sh
# cut-off-pods
# A pod needs a route of its own, and its link on the node needs a bridge or a route. Other kinds of links are not judged.
routed=$(ip -oneline route show table all | sed -n 's/^[0-9.]*[0-9/]* .*dev \([^ ]*\).*/\1/p' | paste -sd ' ')
loose=$(ip -oneline link show type veth | awk -v routed=" $routed " '
  { sub(/@.*/, "", $2) }
  $2 ~ /^(veth|cali)/ && !/ master / && !index(routed, " " $2 " ") && $(NF - 1) == "link-netns" { print $NF }' | paste -sd ' ')
for path in /run/netns/cni-*; do
  space=${path##*/}
  case " $loose " in
    *" $space "*) ;;
    *) if ip -netns "$space" route 2>/dev/null | grep -qv linkdown; then continue; fi ;;
  esac
  # A pod that starts or ends has no container. Each container has its id in its control group, and in the name of its log.
  for process in $(ip netns pids "$space" 2>/dev/null); do
    id=$(grep -soE '[0-9a-f]{64}' "/proc/$process/cgroup" | head -n 1)
    for log in /var/log/containers/*-"$id".log; do
      [ ! -L "$log" ] || echo "${log##*/}" | awk -F _ '{ print $2 "/" $1 }'
    done
  done
done | sort -u
