#!/bin/bash
# Makes Debian testing similar to a cloud image of Ubuntu 26.04. Runs as a hook of mmdebstrap after prepare.sh and
# debian-13.sh; $1 is the new root.
set -eu
root=$1
in_root() { chroot "$root" "$@"; }

replace() { # program of a package, what it leads to afterwards
  in_root dpkg-divert --quiet --local --no-rename --divert "$1.replaced" --add "$1"
  ln -sf "$2" "$root$1"
}
# Ubuntu keeps these three from GNU.
for program in $(in_root dpkg --listfiles coreutils | grep -E '^/usr/s?bin/' | grep -vE '/(cp|mv|rm)$'); do
  own=/usr/lib/cargo/bin/coreutils/${program##*/}
  [ ! -L "$root$own" ] || replace "$program" "$own"
done
replace /usr/bin/sudo /usr/lib/cargo/bin/sudo

rm "$root"/etc/systemd/system-generators/{cloud-init-generator,netplan} "$root/etc/systemd/system/systemd-networkd-wait-online.service"
in_root systemctl -q enable systemd-networkd.service systemd-resolved.service
# The lab enables it for a node with a second card.
in_root systemctl -q disable NetworkManager.service
ln -sf ../run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
# The only user with a key is the one that cloud-init adds.
rm "$root/etc/ssh/sshd_config.d/lab.conf"

# A container has neither the kernel's log nor udev.
echo ReadKMsg=no >> "$root/etc/systemd/journald.conf.d/lab.conf"
printf '#!/bin/sh\n' > "$root/usr/lib/lab/nothing"
chmod 755 "$root/usr/lib/lab/nothing"
replace /usr/bin/udevadm /usr/lib/lab/nothing
# Its unit expects that it stays in the foreground.
sed -i 's/chronyd -x/chronyd -n -x/' "$root/etc/systemd/system/chrony.service.d/lab.conf"
