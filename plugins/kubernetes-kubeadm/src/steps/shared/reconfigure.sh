#!/bin/sh
# Written by Arcus. `reconfigure TASK` reads reconfigure.TASK, in which `=== NAME` begins each file.
# `settings` gives this node new settings. A program that does not start with them gets the old ones back.
# `presettings` does the same with those that all nodes must have first.
# `protect` sets the owners and modes of files, for `hardening`.
# `parts` writes manifests again, and installs add-ons again.
# `taints` sets the taints and roles of all nodes.
set -eu
folder=/var/lib/arcus-kubernetes
manifests=/etc/kubernetes/manifests
export KUBECONFIG=/etc/kubernetes/admin.conf

# <replace.sh>

system() { kubectl --namespace kube-system "$@"; }
component() { replace "kube-$1" kubeadm init phase control-plane "$1" --config cluster; }

member() {
  # `kubeadm upgrade diff` leaves etcd out. Only a member without data reads `initial-cluster`.
  mkdir dry
  KUBEADM_INIT_DRYRUN_DIR=$PWD/dry kubeadm init phase etcd local --config cluster --dry-run >/dev/null
  grep -rhe '- --' dry >arguments
  lost=$(grep -e '- --' $manifests/etcd.yaml | grep -vxFf arguments | grep -vFf own-etcd | sed 's/^ *- //' | paste -sd ' ')
  [ -z "$lost" ] || fail "the manifest of etcd was edited by hand, and kubeadm would remove $lost; write these arguments below \`etcd\`, or remove them"
  # After an interruption, this member may be the one that is down.
  [ -e $folder/etcd.old ] || system wait pod --selector component=etcd --for condition=Ready --timeout=120s ||
    fail "etcd needs all its members for a restart; \`arcus verify\` names the one that is down"
  replace etcd kubeadm init phase etcd local --config cluster
}

certificate() {
  mkdir new
  ln -s /etc/kubernetes/pki/ca.crt /etc/kubernetes/pki/ca.key new
  sed "s#^certificatesDir:.*#certificatesDir: $PWD/new#" cluster >new/kubeadm.yaml
  kubeadm init phase certs apiserver --config new/kubeadm.yaml
  sync -f new
  mv new/apiserver.key new/apiserver.crt /etc/kubernetes/pki
}

restart_kube_proxy() {
  system rollout restart daemonset kube-proxy && system rollout status daemonset kube-proxy --timeout=180s
}
kube_proxy() {
  # If this file exists, an interrupted run may have changed the ConfigMap, but not the pods.
  old=$folder/kube-proxy.old
  if [ ! -e "$old" ]; then
    put old-kube-proxy "$old"
    sync -f "$old"
    case $(system patch configmap kube-proxy --patch "$(cat kube-proxy)") in *'no change'*) rm "$old" && return ;; esac
  fi
  system patch configmap kube-proxy --patch "$(cat kube-proxy)"
  # It has no check of readiness, so one that ends at once can count as ready for a moment.
  if restart_kube_proxy && sleep 10 && system rollout status daemonset kube-proxy --timeout=5s; then rm "$old" && return; fi
  why=$(system logs --selector k8s-app=kube-proxy --tail=1 | grep -E '^(Error|E[0-9])' | tail -n 1)
  system patch configmap kube-proxy --patch "$(cat "$old")"
  restart_kube_proxy || :
  rm "$old"
  fail "kube-proxy did not start, and has its old settings again: $why"
}

# The virtual address can still be moving.
wait_for_api() { [ ! -e cluster ] || within 60 system get configmap kubeadm-config >/dev/null; }

# Only settings that work are stored, for upgrades and new nodes. The note follows each program, because the next can fail.
settings() {
  if [ -e kubelet ]; then replace kubelet put kubelet /var/lib/kubelet/config.yaml; fi
  wait_for_api
  if [ -e stored-kubelet ]; then system patch configmap "$(cat kubelet-map)" --patch "$(cat stored-kubelet)"; fi
  if [ -e note-after-kubelet ]; then put note-after-kubelet "$folder/settings.json"; fi
  if [ -e api-server ] || [ -e hardening ]; then component apiserver; fi
  if [ -e hardening ]; then
    component controller-manager
    component scheduler
  fi
  if [ -e names ]; then certificate; fi
  wait_for_api
  if [ -e api-server ] || [ -e hardening ] || [ -e names ]; then kubeadm init phase upload-config kubeadm --config cluster; fi
  if [ -e note-after-api ]; then put note-after-api "$folder/settings.json"; fi
  for part in controller-manager scheduler etcd; do
    [ -e cluster-$part ] || continue
    mv cluster-$part cluster
    if [ $part = etcd ]; then member; else component $part; fi
    wait_for_api
    kubeadm init phase upload-config kubeadm --config cluster
    put note-after-$part "$folder/settings.json"
  done
  if [ -e kube-proxy ]; then kube_proxy; fi
  put note "$folder/settings.json"
  rm "$input"
}
presettings() { settings; }

protect() {
  for file in /var/lib/kubelet/config.yaml /etc/systemd/system/kubelet.service /lib/systemd/system/kubelet.service \
    /etc/systemd/system/kubelet.service.d/10-kubeadm.conf /lib/systemd/system/kubelet.service.d/10-kubeadm.conf; do
    if [ -f "$file" ]; then chmod 600 "$file"; fi
  done
  [ -e control-plane ] || return 0
  getent group etcd >/dev/null || groupadd --system etcd
  getent passwd etcd >/dev/null || useradd --system --gid etcd --home-dir /var/lib/etcd --no-create-home --shell /sbin/nologin etcd
  chown etcd:etcd /var/lib/etcd/
}

parts() {
  while read -r phase name; do
    if [ -e "$manifests/kube-$name.yaml" ]; then cp -p "$manifests/kube-$name.yaml" "$folder/kube-$name.broken"; fi
    kubeadm init phase "$phase" "$name" --config cluster
    rm -f "$folder/kube-$name.old"
  done <phases
}

taints() {
  while read -r node role wanted; do
    if [ "$role" = control-plane ]; then kubectl label node "$node" --overwrite node-role.kubernetes.io/control-plane=; fi
    old=$(kubectl get node "$node" --output 'jsonpath={.metadata.annotations.arcus-taints}')
    for taint in $old node-role.kubernetes.io/control-plane:NoSchedule; do
      case " $wanted " in *" $taint "*) ;; *) kubectl taint node "$node" "$taint-" 2>/dev/null || : ;; esac
    done
    for taint in $wanted; do kubectl taint node "$node" --overwrite "$taint"; done
    kubectl annotate node "$node" --overwrite "arcus-taints=$wanted"
  done <nodes
}

input=$folder/reconfigure.$1
work=$(mktemp -d "$folder/work.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
awk '/^=== / { name = $2; next } { print >name }' "$input"
"$1"
