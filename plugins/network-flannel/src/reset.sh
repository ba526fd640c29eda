# shellcheck shell=sh
# The part for flannel.
remove_rules 'FLANNEL-|"flanneld '
for link in cni0 flannel.1; do ip link delete $link 2>/dev/null || :; done
