# shellcheck shell=sh
# The part for Calico.
remove_rules '^:cali-|^-A cali-|--comment "cali:'
if command -v ipset >/dev/null; then
  for name in $(ipset list -name | grep '^cali[46]'); do ipset destroy "$name"; done
fi
if command -v nft >/dev/null; then nft delete table ip calico 2>/dev/null || :; fi
ip link delete vxlan.calico 2>/dev/null || :
# This interface belongs to the kernel module.
ip address flush dev tunl0 2>/dev/null || :
# Calico mounts the control groups of the machine here.
while umount /run/calico/cgroup 2>/dev/null; do :; done
rm -rf --one-file-system /run/calico /var/lib/calico /var/log/calico
rmdir /run/nodeagent 2>/dev/null || :
# Calico brings this program, too. Its copies of the standard ones stay, because they have replaced those of a package.
rm -f "${programs:?}/flannel"
