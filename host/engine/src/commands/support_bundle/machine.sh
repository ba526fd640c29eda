# shellcheck shell=sh
# Prints the versions and the state of a machine. It reads no network file system, which could hang.
# Arguments: the kubeconfig or an empty word, and the units.
kubeconfig=$1
shift
show() {
  command -v "$1" >/dev/null || return 0
  printf '\n== %s\n' "$*"
  timeout 10 "$@" | tail -n 3000
}
show cat /etc/os-release
show uname -a
show systemd-detect-virt
show date -u
show uptime
show free -m
show cat /proc/swaps /sys/fs/cgroup/cgroup.controllers
show getenforce
show df -h --local
show lsblk --fs
show grep -v -e /kubelet/pods/ -e /containerd/ /proc/mounts
show ip address
show ip route
show ss -ltunp
show systemctl --no-pager --failed
show systemctl --no-pager --all list-units -- "$@"
show dpkg-query --show
show rpm --query --all
[ ! -e "$kubeconfig" ] || show kubectl --kubeconfig "$kubeconfig" --request-timeout=5s get nodes,pods,pvc,events --all-namespaces --output wide
