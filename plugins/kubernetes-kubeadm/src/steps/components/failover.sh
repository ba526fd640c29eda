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

# <replace.sh>

add_arguments() {
  manifest=/etc/kubernetes/manifests/$1.yaml new=$folder/$1.new
  cp -p "$manifest" "$new"
  awk -v name="$1" -v arguments="$arguments" '
    /^ *- --leader-elect-(lease-duration|renew-deadline|retry-period)=/ { next }
    { print }
    $1 == "-" && $2 == name && NF == 2 {
      indent = substr($0, 1, index($0, "-"))
      count = split(arguments, each, " ")
      for (place = 1; place <= count; place++) print indent " " each[place]
    }' "$manifest" >"$new"
  put "$new" "$manifest"
  rm "$new"
}

components() {
  for program in kube-controller-manager kube-scheduler; do replace $program add_arguments $program; done
}

"$1"
