#!/bin/sh
# A node with the real apt and no packages, and a stand-in for the public repository. As upstream after an expiry, the folder
# of 1.34 has the expired key, and that of 1.36 the same key with a later end. Runs its argument there.
# Needs its own mount, network and process namespaces.
set -eu
ip link set lo up
mount -t tmpfs none /srv
mkdir /srv/work && cd /srv/work
mkdir -m 700 keys
export GNUPGHOME=/srv/work/keys
mkdir -p core/v1.34/deb core/v1.36/deb
past() { gpg --quiet --batch --faked-system-time "$@" 2>/dev/null; }
past 20200101T000000! --passphrase '' --quick-generate-key Test rsa2048 sign 1y
gpg --armor --export >core/v1.34/deb/Release.key 2>/dev/null
cd core/v1.34/deb
for version in 1.34.2 1.34.10; do
  printf 'Package: kubeadm\nVersion: %s-1.1\nArchitecture: all\nFilename: none.deb\nSize: 1\n\n' $version
done >Packages
printf 'Date: Wed, 01 Jul 2020 00:00:00 UTC\nSHA256:\n %s %s Packages\n' "$(sha256sum <Packages | cut -c 1-64)" "$(wc -c <Packages)" |
  past 20200701T000000 --clearsign >InRelease
cd /srv/work
past 20200801T000000 --quick-set-expire "$(gpg --with-colons --list-keys 2>/dev/null | awk -F : '$1 == "fpr" { print $10 }')" 20990101T000000
gpg --armor --export >core/v1.36/deb/Release.key
busybox httpd -p 127.0.0.1:80 -h /srv/work
for folder in /etc/apt /var/lib/apt /var/cache/apt; do mount -t tmpfs none $folder; done
mkdir -p /etc/apt/sources.list.d /etc/apt/apt.conf.d /etc/apt/preferences.d /var/lib/apt/lists/partial
exec env -i PATH="$PATH" TMPDIR=/srv sh -c "$1" node "$2" 2>&1
