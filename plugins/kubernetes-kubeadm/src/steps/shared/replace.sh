#!/bin/sh
# Replaces the settings of a program, waits until it works, and otherwise puts the old settings back.
# NAME is kube-apiserver, kube-controller-manager, kube-scheduler, etcd or kubelet.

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
# put FILE PLACE: the kubelet must never read half of a file, or a second one.
put() {
  cp -p "$1" "${2%/*}/.arcus-new"
  sync -f "${2%/*}"
  mv "${2%/*}/.arcus-new" "$2"
}

processes() {
  case $name in
    kubelet) systemctl show --property MainPID kubelet ;;
    etcd) pgrep --ns 1 --nslist net -f ' --listen-peer-urls=.* --peer-cert-file=/etc/kubernetes/' || : ;;
    *) pgrep --ns 1 --nslist net -f "^[^ ]*$name " || : ;;
  esac
}
# Prints the processes that started before the file changed.
outdated() { processes | grep -xF -f "$before"; }
answers() { curl -fsk --noproxy '*' --max-time 5 --output /dev/null "https://127.0.0.1:$1/healthz"; }
is_healthy() {
  case $name in
    kube-apiserver)
      kubectl --kubeconfig /etc/kubernetes/admin.conf --server https://127.0.0.1:6443 --tls-server-name kubernetes \
        --request-timeout=2s get --raw /readyz >/dev/null 2>&1
      ;;
    kube-controller-manager) answers 10257 ;;
    kube-scheduler) answers 10259 ;;
    etcd) curl -fs --noproxy '*' --max-time 5 --output /dev/null http://127.0.0.1:2381/health ;;
    kubelet) first=$(processes) && sleep 8 && systemctl --quiet is-active kubelet && [ "$first" = "$(processes)" ] ;;
  esac
}
works() { [ -z "$(outdated)" ] && is_healthy; }
is_ending() { [ -z "$(outdated)" ] || ! is_healthy; }

# The kubelet restarts the other programs when their manifests change.
restart() {
  if [ "$name" = kubelet ]; then
    systemctl restart kubelet || :
  elif [ "$name" = kube-apiserver ] && [ -n "$(outdated)" ]; then
    # The old server accepts no more connections, but would wait for clients that watch objects.
    if within 60 is_ending; then sleep 3; fi
    for process in $(outdated); do kill -KILL "$process" || :; done
  fi
}
last_error() {
  case $name in
    kubelet) journalctl --quiet --lines=20 --output=cat _SYSTEMD_UNIT=kubelet.service ;;
    *) cat /var/log/containers/"$name"-*.log 2>/dev/null | sort | cut -d ' ' -f 4- ;;
  esac | grep -E '^(Error|E[0-9]|flag provided|invalid value)|"level":"fatal"' | tail -n 1
}

# replace NAME COMMAND...: the command writes the new settings to $file.
replace() {
  name=$1 file=/etc/kubernetes/manifests/$1.yaml seconds=180
  # The old settings survive a power loss. The list of old processes must not.
  old=/var/lib/arcus-kubernetes/$1.old before=/run/arcus-$1.processes
  case $name in
    kubelet) file=/var/lib/kubelet/config.yaml seconds=0 ;;
    kube-apiserver) seconds=90 ;;
  esac
  shift
  : >>"$before"
  # After an interrupted run, the file can already have new settings that do not work.
  if [ ! -e "$old" ] || works; then
    put "$file" "$old"
    sync -f "$old"
  fi
  running=$(processes) content=$(cat "$file")
  "$@"
  [ "$content" = "$(cat "$file")" ] || echo "$running" >"$before"
  restart
  if within "$seconds" works; then
    sync -f "$file"
    rm "$old" "$before"
    return
  fi
  why=$(last_error)
  put "$old" "$file"
  sync -f "$file"
  rm "$old" "$before"
  case $name in
    kubelet) restart ;;
    kube-apiserver | etcd) within 120 is_healthy || : ;;
  esac
  fail "$name did not start, and has its old settings again: ${why:-see its log}"
}
