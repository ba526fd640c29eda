#!/bin/sh
# Prepares the system of virtual machines. Runs as a hook of mmdebstrap; $1 is the new root. It has no curl, no Python and
# no certificates of authorities. Packages that Arcus installs are only downloaded, to /srv/repo.
set -eu
root=$1
mkdir -p "$root/srv/repo"
chroot "$root" apt-get -qq -y -o Dir::Cache::archives=/srv/repo -o APT::Sandbox::User=root --download-only install \
  ca-certificates chrony containerd containernetworking-plugins curl glusterfs-server iptables keepalived rsync xfsprogs
(
  cd "$root/srv/repo"
  rm -rf lock partial
  for deb in *%3a*; do mv "$deb" "$(printf %s "$deb" | sed 's/%3a/./')"; done
  for deb in *.deb; do
    dpkg-deb -f "$deb"
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum < "$deb" | cut -d' ' -f1)"
  done > Packages
)
rm -f "$root"/etc/apt/sources.list.d/* "$root/etc/apt/apt.conf.d/99mmdebstrap" "$root/etc/dpkg/dpkg.cfg.d/99mmdebstrap"
echo 'deb [trusted=yes] file:/srv/repo ./' > "$root/etc/apt/sources.list"
# The package ca-certificates adds it to the authorities.
install -D -m 644 "$LAB_BASE/usr/local/share/ca-certificates/lab.crt" "$root/usr/local/share/ca-certificates/lab.crt"
# The users have the same ids as in containers.
chroot "$root" sh -euc 'useradd -m ops && useradd -m -s /bin/bash -G sudo opspw && echo opspw:labopspw | chpasswd'
# QEMU gets the kernel from outside, and under emulation a new initramfs takes five minutes.
sed -i 's/^update_initramfs=.*/update_initramfs=no/' "$root/etc/initramfs-tools/update-initramfs.conf"
printf 'LABEL=root / ext4 errors=remount-ro 0 1\nLABEL=swap none swap sw 0 0\n' > "$root/etc/fstab"
rm -rf "$root"/etc/ssh/ssh_host_* "$root/var/lib/dbus/machine-id" "$root/usr/sbin/policy-rc.d" "$root"/var/lib/apt/lists/*
