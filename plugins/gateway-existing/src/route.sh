#!/bin/sh
# Written by Arcus. Sends this machine's connections to the load balancer's API straight to a healthy control plane.
# Arguments: BALANCER PORT PATH ADDRESS..., with the own address first. Without arguments, it removes its rules.
set -u
chain=ARCUS-API
nat() { iptables -w 5 -t nat "$@"; }

if [ $# = 0 ]; then
  while nat -D OUTPUT -j $chain; do :; done 2>/dev/null
  nat -F $chain && nat -X $chain
  exit 0
fi
balancer=$1 port=$2 path=$3
shift 3
target=$1 addresses='' written='' seen=''
while :; do
  for candidate; do
    # A busy API keeps its connections, so the one in use gets more time.
    if [ "$candidate" = "$target" ]; then seconds=3; else seconds=1; fi
    if curl -fsk --noproxy '*' --max-time $seconds --output /dev/null "https://$candidate:$port$path"; then
      target=$candidate
      break
    fi
  done
  # The last addresses stay while no name server answers.
  found=$(timeout 2 getent ahostsv4 "$balancer" | awk '{ print $1 }' | sort -u)
  addresses=${found:-$addresses}
  # A reload of the firewall removes the rules.
  if [ "$addresses $target" != "$written" ] || [ "$(nat -S | grep -F $chain)" != "$seen" ]; then
    {
      echo '*nat'
      echo ":$chain - [0:0]"
      # `arcus verify` uses the excluded ports to test the load balancer.
      for address in $addresses; do
        echo "-A $chain -d $address -p tcp ! --sport 29900:29999 --dport $port -j DNAT --to-destination $target"
      done
      nat -C OUTPUT -j $chain 2>/dev/null || echo "-I OUTPUT -j $chain"
      echo COMMIT
    } | iptables-restore --noflush && written="$addresses $target" && echo "the API is reached at $target"
    seen=$(nat -S | grep -F $chain)
  fi
  sleep 2
done
