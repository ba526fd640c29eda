#!/bin/sh
# Written by Arcus. Renews the certificates, and ends the programs that use them. The kubelet starts these again. etcd keeps
# running, because it reads its certificates for each connection.
# `when-due ADDRESS...` does it only in the last 60 days, and while the API is ready on all these control planes.
set -eu

# Prints the days until the first certificate expires. Others renew those that are managed externally.
days_left() {
  fields='{range .certificates[*]}{.residualTime} {.externallyManaged} {.missing}{"\n"}{end}'
  if all=$(kubeadm certs check-expiration --output "jsonpath=$fields" 2>/dev/null); then
    echo "$all" | awk '/^-?[0-9]+/ && !/true/ && (least == "" || $1 < least) { least = $1 + 0 }
      END { print int(least / 86400); exit least == "" }'
    return
  fi
  # Before version 1.30, it prints only a table.
  kubeadm certs check-expiration | awk '
    /^CERTIFICATE AUTHORITY/ { exit }
    / UTC / && $NF != "yes" {
      sub(/.* UTC +/, "")
      days = $1 ~ /^[0-9]+y$/ ? $1 * 365 : $1 ~ /^[0-9]+d$/ ? $1 + 0 : 0
      if (least == "" || days < least) least = days
    }
    END { print least; exit least == "" }'
}

if [ "${1:-}" = when-due ]; then
  shift
  [ -e /etc/kubernetes/admin.conf ] || exit 0
  days=$(days_left)
  [ "$days" -lt 60 ] || exit 0
  for address; do
    # In the last week, a short outage is better than expired certificates.
    if [ "$days" -ge 7 ] && ! curl -fsk --noproxy '*' --max-time 5 --output /dev/null "https://$address:6443/readyz"; then
      echo "the certificates expire in $days days, but the API on $address is not ready"
      exit 0
    fi
  done
fi

kubeadm certs renew all
# Only programs in the machine's own network: pods can have others with the same name.
old=$(pgrep --ns 1 --nslist net -x 'kube-(apiserver|controller|scheduler)') || [ $? = 1 ]
# shellcheck disable=SC2086 # Process ids.
kill $old 2>/dev/null || :
# The API server accepts no more connections, but would wait a minute for clients that watch objects.
sleep 5
# shellcheck disable=SC2086 # Process ids.
kill -KILL $old 2>/dev/null || :
