#!/bin/sh
# Prepares the root file system that all nodes of the lab share. Runs as a hook of mmdebstrap; $1 is the new root.
# Packages that Arcus installs are only downloaded, to /srv/repo.
set -eu
root=$1
in_root() { chroot "$root" "$@"; }

# --- package repository: the only source of the nodes ---
mkdir -p "$root/srv/repo"
# shellcheck disable=SC2086 # The variable has a list of names.
in_root apt-get -qq -y -o Dir::Cache::archives=/srv/repo -o APT::Sandbox::User=root \
  --download-only install $LAB_REPO_PACKAGES
rm -rf "$root/srv/repo/lock" "$root/srv/repo/partial"
# The tools for nodes like CentOS 7 (see el7.sh). Nodes do not use this folder.
mkdir -p "$root/srv/rpm-tools"
# shellcheck disable=SC2086
in_root apt-get -qq -y -o Dir::Cache::archives=/srv/rpm-tools -o APT::Sandbox::User=root --download-only install $LAB_RPM_TOOLS
rm -rf "$root/srv/rpm-tools/lock" "$root/srv/rpm-tools/partial"
(
  cd "$root/srv/repo"
  # Replace colons (epochs) in file names, which would need quoting in the index.
  for deb in *%3a*; do [ ! -e "$deb" ] || mv "$deb" "$(printf %s "$deb" | sed 's/%3a/./')"; done
  # Repack without documentation and compression, because the tests unpack each package on hundreds of nodes.
  for deb in *.deb; do
    dpkg-deb -R "$deb" ../unpacked
    (cd ../unpacked && rm -rf usr/share/doc usr/share/man usr/share/locale usr/share/info usr/share/lintian)
    dpkg-deb -Znone -b ../unpacked "$deb" > /dev/null
    rm -rf ../unpacked
  done
  for deb in *.deb; do
    dpkg-deb -f "$deb" | sed '/^Description:/,/^[^ ]/{/^ /d}'
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum < "$deb" | cut -d' ' -f1)"
  done > Packages
)
rm -f "$root"/etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/repo ./' > "$root/etc/apt/sources.list"
rm -f "$root/etc/apt/apt.conf.d/99mmdebstrap" "$root/etc/dpkg/dpkg.cfg.d/99mmdebstrap"
cat > "$root/etc/dpkg/dpkg.cfg.d/lab" <<'X'
force-unsafe-io
path-exclude=/usr/share/doc/*
path-exclude=/usr/share/man/*
path-exclude=/usr/share/locale/*
# Without geo-replication: otherwise each start of glusterd runs Python a dozen times.
path-exclude=/usr/lib/*/glusterfs/gsyncd
path-exclude=/usr/lib/*/glusterfs/python/*
X
cat > "$root/etc/apt/apt.conf.d/lab" <<'X'
Acquire::Languages "none";
Acquire::IndexTargets::deb::Contents-deb::DefaultEnabled "false";
X

# --- the certificate of the lab's stand-in for public package repositories; see internet.py ---
mkdir "$root/srv/internet"
openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj '/CN=The lab' -keyout "$root/srv/internet.key" \
  -addext 'subjectAltName=DNS:pkgs.k8s.io,DNS:download.docker.com,DNS:mirrors.aliyun.com' \
  -out "$root/usr/local/share/ca-certificates/lab.crt" 2> /dev/null
in_root update-ca-certificates > /dev/null

# --- users ---
in_root sh -euc '
  echo root:labroot | chpasswd
  for user in ops opspw plain; do useradd -m -s /bin/bash "$user"; done
  echo ops:labops | chpasswd; echo opspw:labopspw | chpasswd; echo plain:labplain | chpasswd
  usermod -aG sudo opspw
  echo "ops ALL=(ALL) NOPASSWD:ALL" > /etc/sudoers.d/ops
  chmod 440 /etc/sudoers.d/ops'

# --- sshd: root can log in by key or password; allow many connections at once for parallel runs ---
cat > "$root/etc/ssh/sshd_config.d/lab.conf" <<'X'
PermitRootLogin yes
PasswordAuthentication yes
UseDNS no
MaxStartups 100:30:300
X
rm -f "$root"/etc/ssh/ssh_host_*

# --- units: disable those that Arcus or stand-ins start; mask those that cannot run in a container ---
in_root systemctl -q disable mariadb.service mariadb.socket etcd.service bird.service
for unit in systemd-networkd-wait-online.service systemd-udevd.service systemd-udev-trigger.service \
  systemd-pstore.service systemd-firstboot.service systemd-logind.service console-getty.service getty@.service getty-static.service \
  getty.target e2scrub_reap.service apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer fstrim.timer \
  run-rpc_pipefs.mount proc-fs-nfsd.mount nfs-client.target rpc-statd.service rpc-statd-notify.service nfs-blkmap.service \
  nfs-idmapd.service rpc-gssd.service auth-rpcgss-module.service; do
  ln -sf /dev/null "$root/etc/systemd/system/$unit"
done
# All nodes have the clock of the machine, so chrony must not set it.
mkdir -p "$root/etc/systemd/system/chrony.service.d"
printf '[Unit]\nConditionCapability=\n[Service]\nExecStart=\nExecStart=!/usr/sbin/chronyd -x\n' > "$root/etc/systemd/system/chrony.service.d/lab.conf"
# Every `systemctl daemon-reload` runs all generators. Only the one for /etc/fstab is needed.
mkdir -p "$root/etc/systemd/system-generators"
for generator in "$root"/usr/lib/systemd/system-generators/*; do
  case $generator in *-fstab-*) ;; *) ln -s /dev/null "$root/etc/systemd/system-generators/${generator##*/}" ;; esac
done
mkdir -p "$root/etc/systemd/journald.conf.d"
printf '[Journal]\nStorage=volatile\nRuntimeMaxUse=16M\nForwardToWall=no\n' > "$root/etc/systemd/journald.conf.d/lab.conf"
: > "$root/etc/machine-id"
: > "$root/etc/fstab"
rm -f "$root/var/lib/dbus/machine-id" "$root/usr/sbin/policy-rc.d" "$root/etc/resolv.conf" "$root/etc/hostname"
: > "$root/etc/resolv.conf"

# --- a small database for the stand-in of the console; the packaged one has a log of 96 MB ---
printf '[mariadbd]\ninnodb_log_file_size=4M\ninnodb_buffer_pool_size=16M\nperformance_schema=0\n' > "$root/etc/mysql/mariadb.conf.d/60-lab.cnf"
rm -rf "$root/var/lib/mysql"
in_root mariadb-install-db --user=mysql --skip-test-db > /dev/null

# Do not compile Python programs: that takes longer than it saves.
ln -sf /bin/true "$root/usr/bin/py3compile"

# --- remove files to save space ---
rm -rf "$root"/usr/share/doc "$root"/usr/share/man "$root"/usr/share/locale "$root"/usr/share/info "$root"/usr/share/lintian \
  "$root"/var/cache/apt/* "$root"/var/log/*.log "$root"/var/log/apt "$root"/var/lib/apt/lists/* "$root"/usr/share/mysql/mysql-test
for tool in myisamchk myisamlog myisampack myisam_ftdump aria_chk aria_dump_log aria_ftdump aria_pack aria_read_log mariadb-binlog mariadb-upgrade \
  mariadb-slap mariadb-import mariadb-tzinfo-to-sql mariadb-plugin innochecksum; do rm -f "$root/usr/bin/$tool"; done
mkdir -p "$root/srv/standins" "$root/etc/arcus-lab"
