#!/bin/bash
# Lets nodes with Debian 13 or later install Kubernetes. Runs as a hook of mmdebstrap after prepare.sh; $1 is the new root.
set -eu
root=$1
in_root() { chroot "$root" "$@"; }

# The stand-in for public package repositories has the certificate of the usual base.
cp "$LAB_BASE/usr/local/share/ca-certificates/lab.crt" "$root/usr/local/share/ca-certificates/"
in_root update-ca-certificates --fresh > /dev/null

CONTAINERS
