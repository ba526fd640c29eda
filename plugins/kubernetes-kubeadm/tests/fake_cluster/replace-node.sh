#!/bin/sh
# replace-node.sh SCRIPT TASK INPUT FAULT...: runs the real script once for each fault, on a control plane in a temporary
# folder. A fault strikes while the script waits: `power`, `killed` (only the script), or `none`.
# A program does not start if its file has the text in $REFUSED.
# shellcheck disable=SC2317 # The script calls these functions.
root=$(mktemp -d) && cd "$root" || exit
mkdir -p etc/kubernetes/manifests var/lib/arcus-kubernetes var/lib/kubelet run running
printf %s "$1" | sed -E "s#/(etc|var|run)/#$root&#g" >script
printf %s "$3" >"var/lib/arcus-kubernetes/reconfigure.$2"
task=$2 clock=0
shift 3

manifest() { printf -- '- %s\n- %s\n' "$1" "$2" >"$root/etc/kubernetes/manifests/$1.yaml"; }
start_pods() { cp "$root"/etc/kubernetes/manifests/* "$root/running"; }
start_kubelet() { cp "$root/var/lib/kubelet/config.yaml" "$root/running/kubelet.yaml"; }
is_up() { ! grep -qe "$REFUSED" "$root/running/$1.yaml"; }
process_id() { is_up "$1" && cksum <"$root/running/$1.yaml" | tr -d ' '; }

date() { echo "$clock"; }
sleep() {
  [ "$fault" = none ] || exit 137
  clock=$((clock + 60))
  start_pods
}
sync() { :; }
kill() { :; }
journalctl() { :; }
kubeadm() { [ "$3" != control-plane ] || manifest "kube-$4" "--new-$4"; }
kubectl() { is_up kube-apiserver; }
curl() { case $* in *:10257*) is_up kube-controller-manager ;; *) is_up kube-scheduler ;; esac }
pgrep() { process_id "$(echo "$6" | grep -o 'kube[a-z-]*')"; }
systemctl() { case $1 in restart) start_kubelet ;; show) process_id kubelet || echo 0 ;; *) is_up kubelet ;; esac }

for program in apiserver controller-manager scheduler; do manifest kube-$program --old; done
echo old >var/lib/kubelet/config.yaml
start_pods && start_kubelet
for fault; do
  (
    set -- "$task"
    # shellcheck source=/dev/null
    . "$root/script"
  ) 2>&1
  status=$?
  if [ "$fault" = power ]; then rm -f run/* && start_pods && start_kubelet; fi
done
echo "status $status"
# Settings that do not work, and copies that were not removed.
grep -rle "$REFUSED" etc var/lib/kubelet
find . -name '*.old' -o -name '*.new' -o -name '*.processes'
rm -r "$root"
