#!/bin/sh
# end_containers NAMESPACE: needs no containerd. `*` is for all namespaces. It fails if a container outlives it.
end_containers() {
  systemctl stop kubelet
  shims=$(pgrep -d , -f "^[^ ]*containerd-shim[^ ]* -namespace $(echo "$1" | sed 's/[*]/.*/') ") || shims=
  # shellcheck disable=SC2086,SC2231 # A pattern.
  for container in /run/containerd/runc/$1/*; do
    [ ! -d "$container" ] || runc --root "${container%/*}" kill --all "${container##*/}" KILL 2>/dev/null || :
  done
  for _ in $(seq 120); do
    [ -n "$shims" ] && pkill -KILL -P "$shims" || return 0
    sleep 1
  done
  echo 'error: a container does not end; reboot this node, and run the repair again' >&2
  exit 1
}
