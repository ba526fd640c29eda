# shellcheck shell=bash disable=SC2154
# Gives the nodes what Kubernetes finds on a machine and not in a container. `base.rs` inserts it into scripts that
# define `root` and `in_root`.
wrap() { # program; the package's own gets the ending .real
  in_root dpkg-divert --quiet --local --no-rename --divert "$1.real" --add "$1"
  cat > "$root$1"
  chmod 755 "$root$1"
}
wrap /usr/sbin/runc << 'X'
#!/usr/bin/python3 -IS
# The control groups of the lab's nodes have no controllers, and OOM scores cannot be lowered. This removes such
# requests.
import json, os, sys
args = [arg for arg in sys.argv[1:] if arg != "--systemd-cgroup"]
if "create" in args:
    path = os.path.join(args[args.index("--bundle") + 1], "config.json")
    with open(path) as file:
        spec = json.load(file)
    resources = spec["linux"].get("resources") or {}
    spec["linux"]["resources"] = {"devices": resources.get("devices", [])}
    with open("/proc/self/oom_score_adj") as file:
        least = int(file.read())
    spec["process"]["oomScoreAdj"] = max(least, spec["process"].get("oomScoreAdj", least))
    with open(path, "w") as file:
        json.dump(spec, file)
os.execv("/usr/sbin/runc.real", ["runc", *args])
X
wrap /usr/bin/kubeadm << 'X'
#!/bin/sh
# kubeadm refuses a node without controllers. This shows it a list that has them.
exec unshare --mount --propagation unchanged sh -euc '
  mount --make-private /sys/fs/cgroup
  mount --bind /usr/lib/lab/controllers /sys/fs/cgroup/cgroup.controllers
  exec /usr/bin/kubeadm.real "$@"' kubeadm "$@"
X
mkdir -p "$root/usr/lib/lab" "$root/etc/systemd/system/kubelet.service.d" "$root/etc/systemd/system/sysinit.target.wants"
echo cpuset cpu io memory hugetlb pids > "$root/usr/lib/lab/controllers"
cat > "$root/etc/systemd/system/kubelet.service.d/20-lab.conf" << 'X'
[Service]
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml --cgroups-per-qos=false --enforce-node-allocatable="
# For a unit that does not use the first variable.
Environment="KUBELET_EXTRA_ARGS=--cgroups-per-qos=false --enforce-node-allocatable="
X
cat > "$root/usr/lib/lab/kernel" << 'X'
#!/bin/sh
# Kernel settings belong to the machine. The node can write to these files, but that has no effect.
mkdir /run/lab-kernel
for name in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes \
  fs/inotify/max_user_instances fs/inotify/max_user_watches; do
  own=/run/lab-kernel/$(echo $name | tr / .)
  cat /proc/sys/$name > "$own" && mount --bind "$own" /proc/sys/$name
done
# The defaults of the kernel. The lab has raised those of the machine.
echo 128 > /run/lab-kernel/fs.inotify.max_user_instances
echo 8192 > /run/lab-kernel/fs.inotify.max_user_watches
# A container's /sys lacks the list of kernel modules, the state of ext4, and a folder that Calico's pods mount.
mkdir /run/lab-kernel/sys
mount -t sysfs -o ro sysfs /run/lab-kernel/sys
mount -o remount,rw /sys
mkdir -p /sys/module /sys/fs/bpf /sys/fs/ext4
mount --bind /run/lab-kernel/sys/fs/ext4 /sys/fs/ext4
mount --bind /run/lab-kernel/sys/module /sys/module
mount -o remount,ro /sys
umount /run/lab-kernel/sys
# All nodes take their loop devices from those of the machine.
mknod /dev/loop-control c 10 237
for number in $(seq 0 127); do mknod "/dev/loop$number" b 7 "$number"; done
# On a machine, systemd shares all mounts with containers, and there is a name server. Here nobody answers.
mount --make-rshared /
[ -L /etc/resolv.conf ] || ip route | awk '/^default/ { print "nameserver", $3 }' > /etc/resolv.conf
X
chmod 755 "$root/usr/lib/lab/kernel"
cat > "$root/etc/systemd/system/lab-kernel.service" << 'X'
[Unit]
Description=Replace kernel settings that a container cannot change
DefaultDependencies=no
Before=sysinit.target systemd-sysctl.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/lib/lab/kernel
X
ln -s ../lab-kernel.service "$root/etc/systemd/system/sysinit.target.wants/"
