#!/bin/sh
# Written by Arcus. Gives a running cluster the arguments for a fast election, in two steps:
# `failover settings` stores failover.yaml in the cluster, for upgrades and new control planes.
# `failover components` changes the controller manager and the scheduler of this control plane. One that does not start
# gets its old manifest back.
set -eu
folder=/var/lib/arcus-kubernetes
arguments='<arguments>'

settings() {
  kubeadm init phase upload-config kubeadm --kubeconfig /etc/kubernetes/admin.conf --config "$folder/failover.yaml"
}

# install FILE MANIFEST: the kubelet must never read half of a file, or a second one.
install() {
  cp -p "$1" /etc/kubernetes/.arcus-manifest
  sync
  mv /etc/kubernetes/.arcus-manifest "$2"
}

# runs NAME PORT: with the new arguments, and healthy.
runs() {
  tr '\0' ' ' <"/proc/$(pidof -s "$1")/cmdline" | grep -qF -e " $arguments " &&
    curl -fsk --noproxy '*' --max-time 5 --output /dev/null "https://127.0.0.1:$2/healthz"
}

change() {
  manifest=/etc/kubernetes/manifests/$1.yaml old=$folder/$1.old new=$folder/$1.new
  [ -e "$old" ] || cp -p "$manifest" "$old"
  cp -p "$old" "$new"
  awk -v name="$1" -v arguments="$arguments" '
    /^ *- --leader-elect-(lease-duration|renew-deadline|retry-period)=/ { next }
    { print }
    $1 == "-" && $2 == name && NF == 2 {
      indent = substr($0, 1, index($0, "-"))
      count = split(arguments, each, " ")
      for (place = 1; place <= count; place++) print indent " " each[place]
    }' "$old" >"$new"
  install "$new" "$manifest"
  for _ in $(seq 180); do
    if runs "$@" 2>/dev/null; then
      rm "$old" "$new"
      return
    fi
    sleep 1
  done
  install "$old" "$manifest"
  rm "$old" "$new"
  echo "error: $1 was not healthy after 180 s, and has its old settings again; see its log in /var/log/pods" >&2
  exit 1
}

components() {
  change kube-controller-manager 10257
  change kube-scheduler 10259
}

"$1"
