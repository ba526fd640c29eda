#!/bin/sh
# node-report
date -u '+now %Y%m%d%H%M%S%nseconds %s'
sed 's/^/key /' /etc/apt/keyrings/arcus-kubeadm.asc
[ ! -d /var/lib/arcus-restore ] || echo 'restoring yes'
sed 's/^/saved /' /var/lib/arcus-restore/version
sed 's/^/saved-node /' /var/lib/arcus-restore/nodes
[ ! -e /etc/debian_version ] || [ -e /etc/ssl/certs/ca-certificates.crt ] || echo 'no-authorities found'
echo "certificate $(sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/{/^-/!p;}' /var/lib/kubelet/pki/kubelet-client-current.pem | tr -d '\n')"
file=$(sed -n 's/^resolvConf: "*\([^"]*\).*/\1/p' /var/lib/kubelet/config.yaml)
[ -e /var/lib/kubelet/config.yaml ] || [ ! -e /run/systemd/resolve/resolv.conf ] || file=/run/systemd/resolve/resolv.conf
grep -HE '^nameserver[[:space:]]+(127\.|::1)' "${file:-/etc/resolv.conf}" | sed 's/^/loopback /'
# A pod gets a copy of that file when it starts.
for pid in $(pgrep '^coredns'); do
  copy=/proc/$pid/root/etc/resolv.conf
  grep -q 'forward \. /etc/resolv\.conf' "/proc/$pid/root/etc/coredns/Corefile" || continue
  # An application's own CoreDNS asks that of the cluster.
  ! grep -q '^search .* svc\.' "$copy" || continue
  [ -n "$(find -H "${file:-/etc/resolv.conf}" -cnewer "$copy"; find "${file:-/etc/resolv.conf}" -cnewer "$copy")" ] || continue
  awk '$1 != "nameserver" { next } FILENAME == ARGV[1] { own[$2]; any = 1; next } any && !($2 in own) { print "old-name-server", $2 }' \
    "${file:-/etc/resolv.conf}" "$copy"
done
grep -E '^[^#[:space:]]+[[:space:]]+[^[:space:]]+[[:space:]]+swap' /etc/fstab | grep -v noauto | sed 's/^/swap /'
# systemd also turns on what fstab does not have: partitions of the type for swap, and zram.
systemctl show --property=Wants --property=Requires swap.target | grep -o '[^ =]*[.]swap' | sed 's/^/swap /'
lsblk --raw --noheadings --output NAME,FSTYPE | sed -n 's|^\(.*\) swap$|swap /dev/\1|p'
grep -lE '^ +component: (etcd|kube-apiserver|kube-controller-manager|kube-scheduler)$' /etc/kubernetes/manifests/* | sed 's/^/manifest /'
grep -l '^# Written by Arcus' /etc/containerd/certs.d/*/hosts.toml | sed 's/^/mirror /'
# The empty folder of a removed mirror counts too.
find /etc/containerd/certs.d -mindepth 1 -maxdepth 1 -type d -empty | sed 's|.*|mirror &/hosts.toml|'
[ ! -d /var/lib/arcus-bundle/images ] || echo "bundle $(systemctl is-active arcus-bundle.socket)"
! grep -qiE '^(export )?https?_proxy=..' /etc/environment || echo 'proxy set'
# shellcheck disable=SC2012 # Only two known names matter.
ls /var/lib/etcd | sed 's/^/etcd-file /'
! pgrep --ns 1 --nslist net '^kube-proxy' >/dev/null || echo 'kube-proxy runs'
# When a Service changes, kube-proxy fills its chain again, but does not add the jumps to its chains.
[ ! -e /etc/kubernetes/kubelet.conf ] || iptables -w 2 -t nat -S | awk '
  $1 == "-N" && $2 ~ /^KUBE-SVC-/ { empty[$2]; empty["PREROUTING"]; empty["OUTPUT"]; empty["POSTROUTING"] }
  $1 == "-A" && ($2 ~ /^KUBE-/ || $NF ~ /^KUBE-(SERVICES|POSTROUTING)$/) { delete empty[$2] }
  END { for (chain in empty) { print "flushed", chain; exit } }'
flags=/var/lib/kubelet/kubeadm-flags.env
if [ -e /etc/kubernetes/kubelet.conf ] && [ -e $flags ]; then
  grep -q -e --hostname-override= $flags || echo "named-after $(uname -n)"
  own=$(grep -ohE -e '--(node-ip|advertise-address)=[0-9.]+' $flags /etc/kubernetes/manifests/kube-apiserver.yaml | sed 's/.*=//; q')
  if [ -n "$own" ] && all=$(ip -o address); then case $all in *" $own"[/\ ]*) ;; *) echo "old-address $own" ;; esac; fi
  # Its database is a file of bbolt. Only the log shows that this is why containerd does not work.
  timeout 5 ctr --connect-timeout 1s namespaces list >/dev/null || journalctl --boot --unit containerd --lines 600 --output cat | awk '
    /starting containerd/ { earlier = found; found = panic = "" }
    /^panic: |^fatal error: / && !panic { panic = $0 }
    /bbolt/ && panic { found = panic }
    match($0, /invalid database|checksum error|file size too small/) { found = substr($0, RSTART, RLENGTH) }
    /successfully booted/ { earlier = "" }
    END { if (found earlier != "") print "damaged-runtime", substr(found != "" ? found : earlier, 1, 200) }'
fi
cd /var/lib/arcus-kubernetes || exit 0
[ ! -e runtime-unfinished ] || echo 'damaged-runtime its repair is not finished'
for name in moves stays revision joined; do
  [ ! -e rebuild/$name ] || echo "rebuild-$name $(head -n 1 rebuild/$name)"
done
exit 0
