#!/bin/sh
# Written by Arcus. Ends the containers of this node while the machine shuts down. Its argument is the name of the node.
# The pods stay in the API, so they start again after the boot.
set -u
[ "$(systemctl is-system-running)" = stopping ] || exit 0
k8s() { timeout 20 ctr --namespace k8s.io "$@"; }
api() { timeout 15 kubectl --kubeconfig /etc/kubernetes/kubelet.conf "$@"; }

# The kubelet would start the containers again. systemd is stopping it, and keepalived.
systemctl stop kubelet.service
[ -n "$(k8s tasks list --quiet)" ] || exit 0

# Services and Ingresses get no new requests for pods that are not ready.
unready='{"status": {"conditions": [{"type": "Ready", "status": "False", "reason": "NodeShutdown"}]}}'
if api get pods --all-namespaces --field-selector "spec.nodeName=$1,status.phase=Running" --output json |
  api patch --filename - --subresource status --patch "$unready" >/dev/null; then
  sleep 4
fi

# end ID PID LIMIT: sends the stop signal of the image, and waits for the grace period of the pod, at most LIMIT seconds.
end() {
  noted=$(k8s containers info "$1" | sed -n 's/^ *"value": "\([A-Za-z0-9+/=]*\)".*/\1/p' | base64 -d 2>/dev/null)
  signal=$(echo "$noted" | sed -n 's/.*"StopSignal":"\([A-Z0-9]*\)".*/\1/p')
  grace=$(echo "$noted" | sed -n 's/.*terminationGracePeriod":"\([0-9]\{1,9\}\)".*/\1/p')
  grace=${grace:-30}
  k8s tasks kill --signal "${signal:-SIGTERM}" "$1"
  timeout $((grace > $3 ? $3 : grace < 2 ? 2 : grace)) tail --pid="$2" --sleep-interval=0.2 --follow /dev/null ||
    k8s tasks kill --all --signal SIGKILL "$1"
}

# end_all FILTER LIMIT
end_all() {
  chosen=$(k8s containers list --quiet "$1")
  k8s tasks list | {
    while read -r id pid state; do
      case $state,$chosen in RUNNING,*"$id"*) end "$id" "$pid" "$2" & ;; esac
    done
    wait
  }
}

kind='labels."io.cri-containerd.kind"'
end_all "$kind==container,labels.\"io.kubernetes.pod.namespace\"!=kube-system" 60
end_all "$kind==container" 10
end_all "$kind==sandbox" 2
# These ignore the signal of systemd, which would wait 90 s for them.
sleep 1
pkill -KILL -f '^[^ ]*containerd-shim[^ ]* -namespace k8s.io ' || :
# A volume on a loop device keeps its file open, so the shared directory could not be unmounted.
findmnt -rn -t ext4 -o SOURCE,TARGET | awk -v pods="$(readlink -m /var/lib/kubelet)/pods/" '/^.dev.loop/ && index($2, pods) == 1 { print $2 }' |
  xargs -r timeout 40 umount -c
