#!/bin/sh
# hardening
for name in kube-apiserver kube-controller-manager kube-scheduler; do
  process=$(pgrep --ns 1 --nslist net --newest -f "^[^ ]*$name ") || continue
  arguments=$(tr '\0' '\n' </proc/"$process"/cmdline | grep -e ^--) || continue
  echo "runs $name"
  echo "$arguments" | grep -E '^--(audit-log-|kubelet-certificate-authority|profiling|service-account-extend)' | sed "s/=/ /; s/^/$name /"
done
stat -L -c 'owner %n %U:%G' /var/lib/etcd
stat -L -c 'mode config.yaml %a for %n' /var/lib/kubelet/config.yaml
for folder in /etc/systemd/system /lib/systemd/system; do
  stat -L -c 'mode kubelet.service %a for %n' $folder/kubelet.service $folder/kubelet.service.d/10-kubeadm.conf
done
exit 0
