#!/bin/bash
# Builds the layer for nodes that can install Kubernetes: packages with the programs of upstream, and a registry with
# their container images. README.md of the lab says what differs from upstream. Arguments: BASE ARCHIVE [MIRROR].
# Needs its own mount namespace.
set -eu
base=$1 archive=$2
shift 2
work=$(mktemp -d "${TMPDIR:-/tmp}/arcus-kubernetes.XXXXXXXX")
root=$work/root
trap 'umount "$root" "$work/disk" 2> /dev/null || :; rm -rf "$work"' EXIT
mkdir "$work/disk" "$root"
mount -t tmpfs -o mode=755 kubernetes "$work/disk"
mkdir "$work/disk/up" "$work/disk/work"
mount -t overlay kubernetes -o "lowerdir=$base,upperdir=$work/disk/up,workdir=$work/disk/work,redirect_dir=off,metacopy=off,index=off" "$root"
in_root() { chroot "$root" /usr/bin/env -i PATH=/usr/sbin:/usr/bin HOME=/root LC_ALL=C "$@"; }

# --- programs: Kubernetes, CoreDNS, Traefik and Helm from conda-forge; etcd, a registry and promtool from Debian 13 ---
CONDA
conda "$work/disk/1.34.3" \
  'kubernetes-node 1.34.3 d1f62e267993e810823d9feecd9937b0295115d285a703e345630a9df4131c16' \
  'kubernetes-server 1.34.3 631a0431adb3dde7c9599b4dc0f8b8b2c53d2c7bb3b1dc558f66adef0024c907' \
  'kubernetes-client 1.34.3 1d64241b9bc5bd6513094543b98e19ce80918b9df392cee6e001aebaafadcc8e' \
  'coredns 1.8.4 c08a38880c25d4e5ac2be81f308530d3be55a25b7ee6cbeea67552a449273c7e' \
  'traefik 3.7.1 3b807f754028a8c3df7e3f3abc88c441b33dc6d85601ec14faaca91b106a448a' \
  'kubernetes-helm 4.2.0 3ffe57d53a8e727ac8c896efad0c2cd334bda2aa9d79332a0b63beccbbff693b'
conda "$work/disk/1.33.4" \
  'kubernetes-node 1.33.4 9b18045f00f969cfd1691a7744bdd536e531c80b01178b73fadfc3fc181cb8aa' \
  'kubernetes-server 1.33.4 a961963d4f91b4763933e3ca79fe67572a9a3a3826b1dfea4e159d0aca2f4cb9' \
  'kubernetes-client 1.33.4 70e226ee1a834aa3d9d7010cdeebc5f51f52b0c370fb34e62a8ff1c8b4af32a1'
mmdebstrap --quiet --mode=root --variant=extract --include=etcd-server,etcd-client,docker-registry,promtool trixie "$work/disk/debian" "$@"
# For the operator. Nodes do not use them.
install -m 755 "$work/disk/1.34.3/bin/helm" "$work/disk/debian/usr/bin/promtool" "$root/srv/"

# --- packages, with the names and files of upstream's ---
deb() { # name, version, dependencies; files in $work/disk/deb
  mkdir "$work/disk/deb/DEBIAN"
  printf 'Package: %s\nVersion: %s-1.1\nArchitecture: amd64\nMaintainer: the lab\nDescription: Kubernetes, packed for a lab\nDepends: %s\n' "$1" "$2" "$3" \
    > "$work/disk/deb/DEBIAN/control"
  (cd "$work/disk/deb" && find . -path './etc/*' -type f -printf '/%P\n') > "$work/disk/deb/DEBIAN/conffiles"
  dpkg-deb --root-owner-group -Zzstd -z3 -b "$work/disk/deb" "$repository/amd64/$1_$2-1.1_amd64.deb" > /dev/null
  rm -rf "$work/disk/deb"
}
export GNUPGHOME=$work/gnupg
mkdir -m 700 "$GNUPGHOME"
gpg --quiet --batch --passphrase '' --quick-generate-key 'The lab' rsa2048 sign never
for version in 1.33.4 1.34.3; do
  programs=$work/disk/$version/bin files=$work/disk/deb repository=$root/srv/internet/core:/stable:/v${version%.*}/deb
  mkdir -p "$repository/amd64"
  install -D -m 755 "$programs/kubectl" "$files/usr/bin/kubectl"
  deb kubectl "$version" 'libc6'

  install -D -m 755 "$programs/kubelet" "$files/usr/bin/kubelet"
  mkdir -p "$files/lib/systemd/system" "$files/etc/kubernetes/manifests" "$files/etc/default" "$files/var/lib/kubelet"
  echo 'KUBELET_EXTRA_ARGS=' > "$files/etc/default/kubelet"
  cat > "$files/lib/systemd/system/kubelet.service" << 'X'
[Unit]
Description=kubelet: the node agent of Kubernetes
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0
[Service]
ExecStart=/usr/bin/kubelet
Restart=always
RestartSec=10
[Install]
WantedBy=multi-user.target
X
  deb kubelet "$version" 'iptables, kubernetes-cni, iproute2, mount, util-linux'

  install -D -m 755 "$programs/kubeadm" "$files/usr/bin/kubeadm"
  mkdir -p "$files/lib/systemd/system/kubelet.service.d"
  cat > "$files/lib/systemd/system/kubelet.service.d/10-kubeadm.conf" << 'X'
[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-/etc/default/kubelet
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
X
  deb kubeadm "$version" 'kubelet, kubectl, kubernetes-cni'

  mkdir -p "$files/opt/cni"
  ln -s /usr/lib/cni "$files/opt/cni/bin"
  deb kubernetes-cni 1.1.1 containernetworking-plugins
  (
    cd "$repository"
    for deb in amd64/*.deb; do
      dpkg-deb -f "$deb"
      printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum < "$deb" | cut -d' ' -f1)"
    done > Packages
    printf 'Date: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru -d yesterday)" "$(sha256sum < Packages | cut -d' ' -f1)" "$(stat -c %s Packages)" |
      gpg --clearsign > InRelease
    gpg --armor --export > Release.key
  )
done
gpgconf --kill all

# --- images, in the folder of a registry: https://distribution.github.io/distribution/ ---
store=$root/srv/registry/docker/registry/v2
blob() { # file; prints its digest
  local digest
  digest=$(sha256sum < "$1" | cut -d' ' -f1)
  mkdir -p "$store/blobs/sha256/${digest:0:2}/$digest"
  mv "$1" "$store/blobs/sha256/${digest:0:2}/$digest/data"
  echo "$digest"
}
link() { # file, digest
  mkdir -p "${1%/*}"
  printf 'sha256:%s' "$2" > "$1"
}
layer() { # folder; prints "digest size diff-id"
  local tar=$work/disk/layer.tar diff digest
  tar --create --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --file "$tar" --directory "$1" .
  diff=$(sha256sum < "$tar" | cut -d' ' -f1)
  zstd --quiet --rm -3 "$tar"
  digest=$(blob "$tar.zst")
  echo "$digest $(stat -c %s "$store/blobs/sha256/${digest:0:2}/$digest/data") $diff"
}
image() { # "NAME:TAG ...", entrypoint; files in $work/disk/image
  local own config manifest name size repository
  read -ra own <<< "$(layer "$work/disk/image")"
  rm -rf "$work/disk/image"
  printf '{"architecture":"amd64","os":"linux","config":{"Env":["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"],"Entrypoint":[%s]},"rootfs":{"type":"layers","diff_ids":["sha256:%s","sha256:%s"]}}' \
    "$2" "${common[2]}" "${own[2]}" > "$work/config"
  size=$(stat -c %s "$work/config")
  config=$(blob "$work/config")
  local type=application/vnd.oci.image
  printf '{"schemaVersion":2,"mediaType":"%s.manifest.v1+json","config":{"mediaType":"%s.config.v1+json","digest":"sha256:%s","size":%s},"layers":[{"mediaType":"%s.layer.v1.tar+zstd","digest":"sha256:%s","size":%s},{"mediaType":"%s.layer.v1.tar+zstd","digest":"sha256:%s","size":%s}]}' \
    $type $type "$config" "$size" $type "${common[0]}" "${common[1]}" $type "${own[0]}" "${own[1]}" > "$work/manifest"
  manifest=$(blob "$work/manifest")
  for name in $1; do
    repository=$store/repositories/${name%:*}
    for digest in "$config" "${common[0]}" "${own[0]}"; do link "$repository/_layers/sha256/$digest/link" "$digest"; done
    link "$repository/_manifests/revisions/sha256/$manifest/link" "$manifest"
    link "$repository/_manifests/tags/${name##*:}/current/link" "$manifest"
    link "$repository/_manifests/tags/${name##*:}/index/sha256/$manifest/link" "$manifest"
  done
}

# A layer that all images have: the C library and busybox. Only some images have a shell.
libraries=/usr/lib/x86_64-linux-gnu
mkdir -p "$work/disk/common/lib64" "$work/disk/common/usr/lib/lab" "$work/disk/common/tmp" "$work/disk/common$libraries"
ln -s usr/lib "$work/disk/common/lib"
cp -L "$root/lib64/ld-linux-x86-64.so.2" "$work/disk/common/lib64/"
for name in libc.so.6 libm.so.6 libresolv.so.2 libmnl.so.0 libnftnl.so.11 libxtables.so.12; do cp -L "$root$libraries/$name" "$work/disk/common$libraries/"; done
cp "$root/bin/busybox" "$work/disk/common/usr/lib/lab/"
read -ra common <<< "$(layer "$work/disk/common")"
files=$work/disk/image
program() { install -D -m 755 "$1" "$files/usr/local/bin/${2:-${1##*/}}"; }

shell() {
  mkdir -p "$files/bin"
  for name in $(in_root busybox --list); do ln -s /usr/lib/lab/busybox "$files/bin/$name"; done
}

firewall() {
  for deb in "$root"/srv/repo/iptables_*.deb; do dpkg-deb -x "$deb" "$work/disk/iptables"; done
  mkdir -p "$files/usr/sbin" "$files$libraries"
  cp "$work/disk/iptables/usr/sbin/xtables-nft-multi" "$files/usr/sbin/"
  cp -r "$work/disk/iptables$libraries/xtables" "$files$libraries/"
  for link in iptables iptables-save iptables-restore ip6tables ip6tables-save ip6tables-restore; do ln -s xtables-nft-multi "$files/usr/sbin/$link"; done
}

libraries_of() { # programs of the base
  for name in $(in_root ldd "$@" | awk '$2 == "=>" { print $1 }' | sort -u); do
    install -D -m 755 "$root$libraries/$name" "$files$libraries/$name"
  done
}

shell
image 'library/busybox:latest goodrain/alpine:3 goodrain/rbd-api:v6.9.3-release' '"/bin/sh"'
# For the other parts of the stand-in for Rainbond's chart. `base.rs` inserts the program.
shell
program "$work/disk/1.34.3/bin/kubectl"
cat > "$files/usr/local/bin/local-path-provisioner" << 'END'
LOCAL_PATH_PROVISIONER
END
chmod 755 "$files/usr/local/bin/local-path-provisioner"
image 'goodrain/rainbond-operator:v6.9.3-release goodrain/local-path-provisioner:v0.0.30
  goodrain/apisix:3.9.1-debian-fix goodrain/rbd-worker:v6.9.3-release' '"/bin/sh"'
program "$work/disk/debian/usr/bin/docker-registry"
image goodrain/registry:2.6.2 ''
# The stand-in for kube-router, with Debian's Python. `base.rs` inserts the program.
shell
firewall
install -D -m 755 "$root/usr/bin/python3.11" "$files/usr/bin/python3"
cp -r "$root/usr/lib/python3.11" "$files/usr/lib/"
libraries_of /usr/bin/python3.11 /usr/lib/python3.11/lib-dynload/_ssl.cpython-311-x86_64-linux-gnu.so
cat > "$files/kube-router.py" << 'END'
POLICY_CONTROLLER
END
image cloudnativelabs/kube-router:v2.11.1 '"python3","/kube-router.py"'
program "$work/disk/1.34.3/bin/traefik"
image library/traefik:v3.7.1 '"traefik"'
# Debian's MariaDB, without the start script of the official image.
shell
mkdir -p "$files/usr/share"
cp -r "$root/usr/share/mysql" "$files/usr/share/"
for name in sbin/mariadbd bin/mariadb bin/mariadb-dump bin/mariadb-install-db bin/my_print_defaults bin/resolveip; do
  install -D -m 755 "$root/usr/$name" "$files/usr/$name"
done
ln -s mariadb "$files/usr/bin/mysql"
ln -s mariadb-dump "$files/usr/bin/mysqldump"
libraries_of /usr/sbin/mariadbd /usr/bin/mariadb /usr/bin/mariadb-dump
image 'lab/mariadb:10.11 goodrain/rbd-db:8.0.19 goodrain/rainbond:v6.9.3-release' '"/bin/sh"'

for version in 1.33.4 1.34.3; do
  for name in $("$work/disk/$version/bin/kubeadm" config images list --kubernetes-version "v$version"); do
    name=${name#registry.k8s.io/}
    case $name in
      kube-proxy:*)
        program "$work/disk/$version/bin/kube-proxy" kube-proxy.real
        # kube-proxy ends if it cannot set this limit, which belongs to the machine.
        cat > "$files/usr/local/bin/kube-proxy" << 'X'
#!/usr/lib/lab/busybox sh
/usr/lib/lab/busybox cat /proc/sys/net/netfilter/nf_conntrack_max > /tmp/conntrack
/usr/lib/lab/busybox mount -o bind /tmp/conntrack /proc/sys/net/netfilter/nf_conntrack_max
exec /usr/local/bin/kube-proxy.real "$@"
X
        chmod 755 "$files/usr/local/bin/kube-proxy"
        firewall
        image "$name" ''
        ;;
      kube-*)
        program "$work/disk/$version/bin/${name%:*}"
        image "$name" ''
        ;;
      coredns/*)
        # kubeadm's settings exclude the cluster's names from the cache. CoreDNS 1.8 cannot do that, so it gets no cache.
        program "$work/disk/1.34.3/bin/coredns" coredns.real
        cat > "$files/coredns" << 'X'
#!/usr/lib/lab/busybox sh
# Before kube-proxy has set its rules, a connection to the API would take 30 s to fail.
until /usr/lib/lab/busybox nc -w 1 "$KUBERNETES_SERVICE_HOST" "$KUBERNETES_SERVICE_PORT" < /dev/null; do :; done
exec /usr/local/bin/coredns.real -conf /dev/fd/3 3<< Y
$(/usr/lib/lab/busybox sed '/^ *cache .*{/,/}/d; /^ *reload/d' /etc/coredns/Corefile)
Y
X
        chmod 755 "$files/coredns"
        # A registry with another name has it without the folder.
        image "$name ${name#*/}" '"/coredns"'
        ;;
      pause:*)
        mkdir "$files"
        cat > "$files/pause" << 'X'
#!/usr/lib/lab/busybox sh
[ "${1:-}" = -v ] || exec /usr/lib/lab/busybox sleep infinity
X
        chmod 755 "$files/pause"
        # The second name is the one that containerd 1.6 asks for.
        image "$name pause:3.6" '"/pause"'
        ;;
      etcd:*)
        program "$work/disk/debian/usr/bin/etcd" etcd.real
        program "$work/disk/debian/usr/bin/etcdctl"
        program "$work/disk/debian/usr/bin/etcdutl"
        # etcd 3.5 has other names for two options of 3.6.
        cat > "$files/usr/local/bin/etcd" << 'X'
#!/usr/lib/lab/busybox sh
for option; do
  shift
  case $option in
    --feature-gates=InitialCorruptCheck=true) option=--experimental-initial-corrupt-check=true ;;
    --watch-progress-notify-interval=*) option=--experimental-${option#--} ;;
  esac
  set -- "$@" "$option"
done
exec /usr/local/bin/etcd.real "$@"
X
        chmod 755 "$files/usr/local/bin/etcd"
        image "$name" ''
        ;;
    esac
  done
done

CONTAINERS

umount "$root"
tar --create --zstd --numeric-owner --xattrs '--xattrs-include=*' --file "$archive" --directory "$work/disk/up" .
