#!/bin/sh
# node-report
# shellcheck disable=SC2317 # `fact` calls the functions.
# fact KEY COMMAND...: prints each line of the command after the key, or why the command fails.
fact() {
  key=$1
  shift
  if ! lines=$("$@" 2>/dev/null); then
    echo "unknown $key $({ "$@" >/dev/null; echo "$1 has failed"; } 2>&1 | head -n 1)"
  elif [ -n "$lines" ]; then
    printf '%s\n' "$lines" | while IFS= read -r line; do printf '%s %s\n' "$key" "$line"; done
  fi
}
# of KEY FILE COMMAND...: as `fact`, with the file as last argument. An absent file has no lines.
of() {
  key=$1 file=$2
  shift 2
  [ ! -e "$file" ] || fact "$key" "$@" "$file"
}
# For grep and pgrep, the status 1 is no failure.
search() { "$@" || [ $? = 1 ]; }
# filter SCRIPT COMMAND...: a pipe to awk that keeps the status of the command.
filter() {
  script=$1
  shift
  text=$("$@") && printf '%s\n' "$text" | awk "$script"
}
# files_with PATTERN FILE...
files_with() { [ ! -e "$2" ] || search grep -d skip -lE "$@"; }

resolver() {
  named=
  if [ -e /var/lib/kubelet/config.yaml ]; then
    named=$(sed -n 's/^resolvConf: "*\([^"]*\).*/\1/p' /var/lib/kubelet/config.yaml) || return
  elif [ -e /run/systemd/resolve/resolv.conf ]; then
    named=/run/systemd/resolve/resolv.conf
  fi
  file=${named:-/etc/resolv.conf}
}
# `FILE:LINE` for each name server, or only the file if it has none.
name_servers() { resolver && { [ ! -e "$file" ] || grep -H '^nameserver[[:space:]]' "$file" || { [ $? = 1 ] && echo "$file"; }; }; }
# A pod gets a copy of that file when it starts. It can end at any time, which is no failure.
old_name_servers() {
  resolver && pids=$(search pgrep '^coredns') || return
  for pid in $pids; do
    copy=/proc/$pid/root/etc/resolv.conf
    grep -q 'forward \. /etc/resolv\.conf' "/proc/$pid/root/etc/coredns/Corefile" || continue
    # An application's own CoreDNS asks that of the cluster.
    ! grep -q '^search .* svc\.' "$copy" || continue
    [ -n "$(find -H "$file" -cnewer "$copy"; find "$file" -cnewer "$copy")" ] || continue
    awk '$1 != "nameserver" { next } FILENAME == ARGV[1] { own[$2]; any = 1; next } any && !($2 in own) { print $2 }' \
      "$file" "$copy" || [ ! -e "$copy" ] || return
  done
}
# The search domains below which every name has an address. Pods stay without one, also if its server is down.
wildcards() {
  resolver || return
  {
    sed -n 's/^# Without //p' /etc/systemd/system/kubelet.service.d/40-arcus-resolver.conf
    awk '$1 == "search" || $1 == "domain" { for (at = 2; NF >= at && $at !~ /^[#;]/; at++) if ($at != ".") print $at }' "$file" | {
      while read -r domain; do
        (! timeout 2 getent ahostsv4 "arcus.no-such-name.${domain%.}." >/dev/null || echo "$domain") &
      done
      wait
    }
  } 2>/dev/null | sort -u
}
# The last `ExecStart` that is not from that file.
kubelet_command() {
  systemctl cat kubelet 2>/dev/null | sed -e :a -e '/\\$/N; s/\\\n/ /; ta' |
    awk '/^ExecStart=./ && !/--resolv-conf=\/var\/lib\/arcus/ { last = $0 } END { if (last) print last }'
}
# When a Service changes, kube-proxy fills its chain again, but does not add the jumps to its chains.
flushed() {
  rules=$(iptables -w 2 -t nat -S) && printf '%s\n' "$rules" | awk '
    $1 == "-N" && $2 ~ /^KUBE-SVC-/ { empty[$2]; empty["PREROUTING"]; empty["OUTPUT"]; empty["POSTROUTING"] }
    $1 == "-A" && ($2 ~ /^KUBE-/ || $NF ~ /^KUBE-(SERVICES|POSTROUTING)$/) { delete empty[$2] }
    END { for (chain in empty) { print chain; exit } }'
}
named_after() { grep -q -e --hostname-override= "$1" || { [ $? = 1 ] && uname -n; }; }
own_address() {
  [ ! -e /etc/kubernetes/manifests/kube-apiserver.yaml ] || set -- "$1" /etc/kubernetes/manifests/kube-apiserver.yaml
  filter 'sub(/.*=/, "") { print; exit }' search grep -ohE -e '--(node-ip|advertise-address)=[0-9.]+' "$@"
}
# Its database is a file of bbolt. Only the log shows that this is why containerd does not work.
damaged_runtime() {
  log=$(journalctl --boot --unit containerd --lines 600 --output cat) && printf '%s\n' "$log" | awk '
    /starting containerd/ { earlier = found; found = panic = "" }
    /^panic: |^fatal error: / && !panic { panic = $0 }
    /bbolt/ && panic { found = panic }
    match($0, /invalid database|checksum error|file size too small/) { found = substr($0, RSTART, RLENGTH) }
    /successfully booted/ { earlier = "" }
    END { if (found earlier != "") print substr(found != "" ? found : earlier, 1, 200) }'
}
certificate() { awk '/END CERTIFICATE/ { exit } begun { printf "%s", $1 } /BEGIN CERTIFICATE/ { begun = 1 }' "$1"; }
authorities() {
  cd /etc/kubernetes/pki || return
  for name in ca etcd/ca front-proxy-ca; do
    [ -e $name.key ] && holds=key || holds=copy
    [ ! -e $name.crt ] || echo "$name $holds $(certificate $name.crt)"
  done
}
fstab_swap() { awk '$1 !~ /^#/ && $3 == "swap" && !/noauto/' "$1"; }
swap_units() { units=$(systemctl show --property=Wants --property=Requires swap.target) && printf '%s\n' "$units" | search grep -o '[^ =]*[.]swap'; }
empty_mirrors() { find "$1" -mindepth 1 -maxdepth 1 -type d -empty -printf '%p/hosts.toml\n'; }

fact seconds date +%s
of key /etc/apt/keyrings/arcus-kubeadm.asc cat
of restoring /var/lib/arcus-restore echo
of saved /var/lib/arcus-restore/version cat
of saved-node /var/lib/arcus-restore/nodes cat
[ -e /etc/ssl/certs/ca-certificates.crt ] || of no-authorities /etc/debian_version echo
of certificate /var/lib/kubelet/pki/kubelet-client-current.pem certificate
of authority /etc/kubernetes/pki authorities
of trusted /etc/kubernetes/kubelet.conf sed -n 's/^ *certificate-authority-data: //p'
of encryption /etc/kubernetes/manifests/kube-apiserver.yaml sed -n 's/^ *- --encryption-provider-config=//p'
of reading-key /etc/kubernetes/pki/arcus-reading.yaml echo
fact name-server name_servers
found=$(wildcards)
if [ -n "$found" ]; then
  fact wildcard echo "$found"
  fact kubelet-command kubelet_command
  resolver && fact resolver search grep -E '^(nameserver|search|domain|options)[[:space:]]' "$file"
fi
of swap /etc/fstab fstab_swap
# systemd also turns on what fstab does not have: partitions of the type for swap, and zram.
fact swap swap_units
[ ! -d /sys/dev/block ] || fact swap filter 'sub(/ swap$/, "")' lsblk --paths --raw --noheadings --output NAME,FSTYPE
fact manifest files_with '^ +component: (etcd|kube-apiserver|kube-controller-manager|kube-scheduler)$' /etc/kubernetes/manifests/*
fact mirror files_with '^# Written by Arcus' /etc/containerd/certs.d/*/hosts.toml
# The empty folder of a removed mirror counts too.
of mirror /etc/containerd/certs.d empty_mirrors
[ ! -d /var/lib/arcus-bundle/images ] || echo "bundle $(systemctl is-active arcus-bundle.socket)"
of proxy /etc/environment search grep -liE '^(export )?https?_proxy=..'
of etcd-file /var/lib/etcd ls
flags=/var/lib/kubelet/kubeadm-flags.env
if [ -e /etc/kubernetes/kubelet.conf ]; then
  fact old-name-server old_name_servers
  fact kube-proxy search pgrep --ns 1 --nslist net '^kube-proxy'
  ! command -v iptables >/dev/null || fact flushed flushed
  of named-after $flags named_after
  of own-address $flags own_address
  [ ! -e $flags ] || timeout 5 ctr --connect-timeout 1s namespaces list >/dev/null || fact damaged-runtime damaged_runtime
fi
cd /var/lib/arcus-kubernetes || exit 0
[ ! -e runtime-unfinished ] || echo 'damaged-runtime its repair is not finished'
for name in moves stays joined; do of rebuild-$name rebuild/$name echo; done
of rebuild-revision rebuild/revision head -n 1
