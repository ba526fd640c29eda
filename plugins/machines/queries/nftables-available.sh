#!/bin/sh
# nftables-available
# Succeeds if an installation of nftables has failed, but the node can download the package now.
ls /var/lib/arcus-machines/no-nftables-from-* >/dev/null 2>&1 || exit 1
# shellcheck disable=SC1091 # Written by Arcus.
if [ -e /etc/arcus-proxy ]; then set -a && . /etc/arcus-proxy && set +a; fi
work=$(mktemp -d) && cd "$work" || exit 1
trap 'rm -rf "$work"' EXIT
if [ -e /var/lib/dpkg/status ] && command -v apt-get >/dev/null; then
  apt-get -qq --simulate --no-remove install nftables && timeout 10 apt-get -qq download nftables
else
  timeout 15 "$(command -v dnf || echo yum)" -q -y --downloadonly --downloaddir="$work" install nftables
fi >/dev/null 2>&1
