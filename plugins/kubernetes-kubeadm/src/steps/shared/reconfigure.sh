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

fail() {
  echo "error: $1" >&2
  exit 1
}
# within SECONDS COMMAND...
within() {
  end=$(($(date +%s) + $1))
  shift
  until "$@"; do
    [ "$(date +%s)" -lt "$end" ] || return 1
    sleep 1
  done
}
system() { kubectl --namespace kube-system "$@"; }
api_is_ready() { kubectl --server https://127.0.0.1:6443 --tls-server-name kubernetes --request-timeout=2s get --raw /readyz >/dev/null 2>&1; }
api_is_down() { ! api_is_ready; }
# put FILE PLACE: the kubelet must never read half of a file, or a second one.
put() {
  cp -p "$1" "${2%/*}/.arcus-new"
  sync
  mv "${2%/*}/.arcus-new" "$2"
}

certificate() {
  mkdir new
  ln -s /etc/kubernetes/pki/ca.crt /etc/kubernetes/pki/ca.key new
  sed "s#^certificatesDir:.*#certificatesDir: $PWD/new#" cluster >new/kubeadm.yaml
  kubeadm init phase certs apiserver --config new/kubeadm.yaml
  sync
  mv new/apiserver.key new/apiserver.crt /etc/kubernetes/pki
}

api_server() {
  old=$(pgrep --ns 1 --nslist net -x kube-apiserver) || :
  cp -p "$manifests/kube-apiserver.yaml" old-manifest
  kubeadm init phase control-plane apiserver --config cluster
  if cmp -s old-manifest "$manifests/kube-apiserver.yaml"; then return; fi
  # The old server accepts no more connections, but would wait for clients that watch objects.
  within 60 api_is_down && sleep 3
  # shellcheck disable=SC2086 # Process ids.
  kill -KILL $old 2>/dev/null || :
  if within 90 api_is_ready; then return; fi
  why=$(cat /var/log/containers/kube-apiserver-*.log 2>/dev/null | sort | cut -d ' ' -f 4- | grep -E '^(Error|E[0-9])' | tail -n 1)
  put old-manifest "$manifests/kube-apiserver.yaml"
  within 120 api_is_ready || :
  fail "the API server did not start, and has its old settings again: $why"
}

# is_new NAME PORT PROCESS: another process of that program is healthy.
is_new() {
  now=$(pgrep --ns 1 --nslist net -f "^[^ ]*kube-$1 ") && [ "$now" != "$3" ] &&
    curl -fsk --noproxy '*' --max-time 5 --output /dev/null "https://127.0.0.1:$2/healthz"
}
# component NAME PORT
component() {
  old=$(pgrep --ns 1 --nslist net -f "^[^ ]*kube-$1 ") || :
  cp -p "$manifests/kube-$1.yaml" old-manifest
  kubeadm init phase control-plane "$1" --config cluster
  if cmp -s old-manifest "$manifests/kube-$1.yaml" || within 180 is_new "$@" "$old"; then return; fi
  put old-manifest "$manifests/kube-$1.yaml"
  fail "kube-$1 was not healthy after 180 s, and has its old settings again; see its log in /var/log/pods"
}

kubelet_stays() {
  systemctl restart kubelet
  process=$(systemctl show --property MainPID kubelet)
  sleep 8
  systemctl --quiet is-active kubelet && [ "$process" = "$(systemctl show --property MainPID kubelet)" ]
}
kubelet() {
  cp -p /var/lib/kubelet/config.yaml old-kubelet
  put kubelet /var/lib/kubelet/config.yaml
  if kubelet_stays; then return; fi
  why=$(journalctl --quiet --lines=20 --output=cat _SYSTEMD_UNIT=kubelet.service | grep -E '^(Error|E[0-9])' | tail -n 1)
  put old-kubelet /var/lib/kubelet/config.yaml
  systemctl restart kubelet
  fail "the kubelet did not start, and has its old settings again: $why"
}

restart_kube_proxy() {
  system rollout restart daemonset kube-proxy && system rollout status daemonset kube-proxy --timeout=180s
}
kube_proxy() {
  case $(system patch configmap kube-proxy --patch "$(cat kube-proxy)") in *'no change'*) return ;; esac
  # It has no check of readiness, so one that ends at once can count as ready for a moment.
  if restart_kube_proxy && sleep 10 && system rollout status daemonset kube-proxy --timeout=5s; then return; fi
  why=$(system logs --selector k8s-app=kube-proxy --tail=1 | grep -E '^(Error|E[0-9])' | tail -n 1)
  system patch configmap kube-proxy --patch "$(cat old-kube-proxy)"
  restart_kube_proxy || :
  fail "kube-proxy did not start, and has its old settings again: $why"
}

# The virtual address can still be moving.
wait_for_api() { [ ! -e cluster ] || within 60 system get configmap kubeadm-config >/dev/null; }

# Only settings that work are stored, for upgrades and new nodes. The note follows each program, because the next can fail.
settings() {
  if [ -e kubelet ]; then kubelet; fi
  wait_for_api
  if [ -e stored-kubelet ]; then system patch configmap "$(cat kubelet-map)" --patch "$(cat stored-kubelet)"; fi
  if [ -e note-after-kubelet ]; then put note-after-kubelet "$folder/settings.json"; fi
  if [ -e api-server ] || [ -e hardening ]; then api_server; fi
  if [ -e hardening ]; then
    component controller-manager 10257
    component scheduler 10259
  fi
  if [ -e names ]; then certificate; fi
  wait_for_api
  if [ -e api-server ] || [ -e hardening ] || [ -e names ]; then kubeadm init phase upload-config kubeadm --config cluster; fi
  if [ -e note-after-api ]; then put note-after-api "$folder/settings.json"; fi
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
