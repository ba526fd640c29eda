#!/bin/bash
# Builds the disk image of all user-mode Linux nodes from the lab's base. Arguments: BASE IMAGE STANDINS [LAYER], where
# LAYER is the one with Kubernetes. Needs its own mount namespace. NFS is not installed: the nodes' repository has its
# packages, and an archive has the files of an installed server. Unpacking it takes a second; installing the packages
# takes a minute on these slow nodes.
set -eu
base=$1 image=$2 standins=$3 layer=${4-}
below=${layer:+$layer:}$base size=4G
work=$image.work
mkdir -p "$work"
mount -t tmpfs tmpfs "$work"
mkdir "$work/up" "$work/work" "$work/root" "$work/debs" "$work/debs/partial"
apt-get -qq -o Debug::NoLocking=1 -o Dir::State::status="$base/var/lib/dpkg/status" -o Dir::Cache::archives="$work/debs" \
  -o APT::Sandbox::User=root --no-install-recommends --download-only -y install nfs-common nfs-kernel-server
mount -t overlay overlay -o "lowerdir=$below,upperdir=$work/up,workdir=$work/work" "$work/root"
root=$work/root
mkdir -p "$root/lib/modules"
cp -a /usr/lib/uml/modules/* "$root/lib/modules/"
for deb in "$work"/debs/*.deb; do cp "$deb" "$root/srv/repo/$(basename "$deb" | sed 's/%3a/./')"; done
(
  cd "$root/srv/repo"
  for deb in *.deb; do
    dpkg-deb -f "$deb" | sed '/^Description:/,/^[^ ]/{/^ /d}'
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum < "$deb" | cut -d' ' -f1)"
  done > Packages
)
# Units that containers cannot run, but this kernel can.
for unit in run-rpc_pipefs.mount proc-fs-nfsd.mount nfs-client.target rpc-statd.service rpc-statd-notify.service nfs-blkmap.service \
  nfs-idmapd.service rpc-gssd.service auth-rpcgss-module.service; do
  rm -f "$root/etc/systemd/system/$unit"
done
# Generators for exports on separate mounts and for another pipe file system, which these nodes do not have.
for generator in nfs-server-generator rpc-pipefs-generator; do ln -s /dev/null "$root/etc/systemd/system-generators/$generator"; done
ln -sf /bin/true "$root/usr/sbin/update-rc.d"
cp -a "$standins/." "$root/srv/standins/"
mkdir "$work/nfs" "$work/nfs-work" "$work/with-nfs"
mount -t overlay overlay -o "lowerdir=$work/up:$below,upperdir=$work/nfs,workdir=$work/nfs-work" "$work/with-nfs"
mount --bind /dev "$work/with-nfs/dev"
chroot "$work/with-nfs" sh -euc 'apt-get -qq update; DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install nfs-kernel-server > /dev/null; rm -rf /var/lib/apt/lists/* /var/cache/apt/*'
umount "$work/with-nfs/dev" "$work/with-nfs"
find "$work/nfs" -type c -delete
tar -C "$work/nfs" -cf "$root/srv/nfs-server.tar" .
# MariaDB reserves eight terabytes of address space; a process of this kernel has half a terabyte.
printf '[mariadbd]\nloose_innodb_buffer_pool_size_max=256M\n' > "$root/etc/mysql/mariadb.conf.d/99-addresses.cnf"
rm -f "$root"/etc/ssh/ssh_host_*
ssh-keygen -q -t ed25519 -N '' -C lab -f "$root/etc/ssh/ssh_host_ed25519_key"
cut -d' ' -f1,2 "$root/etc/ssh/ssh_host_ed25519_key.pub" > "$image.pub"
printf '/dev/ubda / ext4 rw,noatime 0 1\n' > "$root/etc/fstab"
cat > "$root/usr/local/sbin/lab-node" <<'Y'
#!/bin/sh
# Sets name, address and key of this node from the kernel's command line.
for word in $(cat /proc/cmdline); do
  case $word in lab.*) field=${word%%=*}; eval "${field#lab.}=\${word#*=}" ;; esac
done
printf '127.0.0.1\tlocalhost\n127.0.1.1\t%s\n' "$name" > /etc/hosts
echo "${address%.*}.1 pkgs.k8s.io" >> /etc/hosts
echo "$name" > /etc/hostname
hostname "$name"
mkdir -p -m 0700 /root/.ssh
echo "$key" | base64 -d > /root/.ssh/authorized_keys
chmod 600 /root/.ssh/authorized_keys
ip link set lo up
ip addr add "$address/24" dev vec0
ip link set vec0 up
ip route add default via "${address%.*}.1"
Y
chmod 755 "$root/usr/local/sbin/lab-node"
cat > "$root/etc/systemd/system/lab-node.service" <<'Y'
[Unit]
DefaultDependencies=no
After=systemd-remount-fs.service
Before=network-pre.target network.target ssh.service sysinit.target
Wants=network-pre.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/sbin/lab-node
[Install]
WantedBy=sysinit.target
Y
mkdir -p "$root/etc/systemd/system/sysinit.target.wants"
ln -s ../lab-node.service "$root/etc/systemd/system/sysinit.target.wants/lab-node.service"
if [ -n "$layer" ]; then
  # Nodes take images from the operator's registry.
  rm -r "$root/srv/registry" "$root/srv/helm"
  # Nodes that are containers need other changes here.
  cat > "$root/usr/lib/lab/kernel" <<'Y'
#!/bin/sh
# The kubelet reads number and speed of the processors, which this kernel does not show.
cpus=/sys/devices/system/cpu
mount -t tmpfs cpus $cpus
mkdir -p $cpus/cpu0/cpufreq
echo 0 > $cpus/online
echo 1000000 > $cpus/cpu0/cpufreq/cpuinfo_max_freq
modprobe nf_conntrack
# CoreDNS needs a name server, but nobody answers.
sed 's/.*lab.address=\([0-9]*\.[0-9]*\.[0-9]*\).*/nameserver \1.1/' /proc/cmdline > /etc/resolv.conf
Y
  size=6G
fi
mkfs.ext4 -q -F -O ^has_journal -d "$root" "$image.part" "$size"
mv "$image.part" "$image"
