#!/bin/sh
# Written by Arcus. Removes the rules of kube-router.
# It writes no other rule again: an older iptables drops the conditions that it does not know.
set -eu
rules=$(iptables-save -t filter)
echo "$rules" | awk -v own='KUBE-(ROUTER|POD-FW|NWPLCY)-' '
  /^\*/
  /^:/ && $1 ~ own { print "-F", substr($1, 2); chains = chains "-X " substr($1, 2) "\n" }
  $0 ~ own && $2 !~ own && sub(/^-A/, "-D")
  /^COMMIT/ { print chains $0 }' | iptables-restore -w --noflush
