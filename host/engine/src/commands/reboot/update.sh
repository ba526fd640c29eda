#!/bin/sh
# Updates the packages of the system, except those of Kubernetes. The argument is `download` or `install`.
set -eu
kubernetes='kubeadm kubelet kubectl kubernetes-cni cri-tools'
# shellcheck disable=SC1091 # Written by Arcus.
if [ -e /etc/arcus-proxy ]; then set -a && . /etc/arcus-proxy && set +a; fi

# apt-get does not wait for the lock of its lists and downloads, which an automatic update can hold.
patiently() {
  for _ in $(seq 120); do
    if "$@" 2>"$work/errors"; then return; fi
    cat "$work/errors"
    grep -q '^E: Could not get lock' "$work/errors" || return 1
    sleep 5
  done
  return 1
}

with_apt() {
  export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1 UCF_FORCE_CONFFOLD=1
  work=$(mktemp -d)
  trap 'rm -r "$work"' EXIT
  # Unlike a hold, these pins end with this script.
  for name in $kubernetes; do
    version=$(dpkg-query -W -f '${Version}' "$name" 2>/dev/null) || continue
    [ -z "$version" ] || printf 'Package: %s\nPin: version %s\nPin-Priority: 32767\n\n' "$name" "$version"
  done >"$work/pins"
  [ ! -e /etc/apt/preferences ] || cat /etc/apt/preferences >>"$work/pins"
  # Without this option, a repository that does not answer looks like one without updates.
  [ -z "$download" ] || patiently apt-get -q -o APT::Update::Error-Mode=any update
  # A new kernel is a new package. `upgrade` removes none.
  patiently apt-get -q -y -o "Dir::Etc::Preferences=$work/pins" -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confdef \
    -o Dpkg::Options::=--force-confold ${download:+--download-only} --with-new-pkgs upgrade
}

with_yum() {
  tool=$(command -v dnf || echo yum)
  [ -z "$download" ] || "$tool" clean expire-cache
  "$tool" -y "--exclude=$(echo "$kubernetes" | tr ' ' ,)" ${download:+--downloadonly} upgrade
}

download=${1#install}
# The standard input is this script.
if [ -e /var/lib/dpkg/status ] && command -v apt-get >/dev/null; then with_apt; else with_yum; fi </dev/null
