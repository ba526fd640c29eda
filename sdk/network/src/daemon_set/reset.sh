#!/bin/sh
# Written by Arcus. Removes what a pod network has left on this machine. It can run again after an interruption.
set -eu

# remove_rules PATTERN: removes the lines of iptables that match. A pod can have chosen another variant than the machine.
remove_rules() {
  for program in iptables iptables-legacy iptables-nft; do
    command -v $program-save >/dev/null || continue
    # Only tables that exist are printed.
    for table in $($program-save 2>/dev/null | sed -n 's/^\*//p'); do
      rules=$($program-save -t "$table" 2>/dev/null)
      if printf '%s\n' "$rules" | grep -Eq -e "$1"; then printf '%s\n' "$rules" | grep -Ev -e "$1" | $program-restore; fi
    done
  done
}

# remove_routes RANGE: Arcus installs a network only if nothing else uses its range.
remove_routes() {
  ip -4 route flush root "$1"
}

