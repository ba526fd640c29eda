#!/bin/sh
# Written by Arcus. `install-nftables CLUSTER-ID SOURCE` installs nftables from the bundle or the repositories. If neither
# has it, the script notes that and succeeds, so that the apply goes on.
set -u
bundle=/var/lib/arcus-bundle
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
# shellcheck disable=SC1091 # Written by Arcus.
if [ -e /etc/arcus-proxy ]; then set -a && . /etc/arcus-proxy && set +a; fi

packages() {
  if [ "$tool" != apt-get ]; then rpm -qa --qf '%{NAME}\n' | grep -vx gpg-pubkey && return; fi
  dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p'
}
# Only the download has a deadline: dpkg must not be killed.
with_apt() {
  set -- -q -y --no-install-recommends --no-remove -o DPkg::Lock::Timeout=60 "$@"
  timeout 240 apt-get "$@" --download-only install nftables && apt-get "$@" install nftables
}
# apt-get does not wait for another program that updates the lists.
update_lists() {
  for _ in $(seq 30); do
    timeout 120 apt-get -q update 2>&1 | grep '^E: Could not get lock' || return 0
    sleep 2
  done
}

if [ -e /var/lib/dpkg/status ] && command -v apt-get >/dev/null; then
  tool=apt-get before=$(packages)
  { [ -e $bundle/apt.conf ] && with_apt -c $bundle/apt.conf; } || with_apt || { update_lists && with_apt; }
else
  tool=$(command -v dnf || echo yum) before=$(packages)
  { [ -d $bundle/repositories ] && "$tool" -y --setopt=reposdir=$bundle/repositories install nftables; } ||
    { timeout 240 "$tool" -y --downloadonly install nftables && "$tool" -y install nftables; }
fi
# For `arcus reset`, as the host notes its packages.
packages | grep -vxF "$before" | sed 's/^/package /' >>"/var/lib/arcus/$1/installed"
packages | grep -qx nftables || touch "/var/lib/arcus-machines/no-nftables-from-$2"
