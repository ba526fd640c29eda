#!/bin/sh
# Written by Arcus. `renew-authorities NAME...` signs these authorities again. They keep their keys, so all certificates
# stay valid. The name `copy` takes the authority that Arcus has copied from a control plane.
# It then updates the kubeconfig files, and restarts the programs that read them. Containers of applications keep running.
set -eu
cd /etc/kubernetes/pki
for name; do
  if [ "$name" = copy ]; then
    name=ca
    cat /var/lib/arcus-kubernetes/ca.crt >ca.new
  else
    command -v openssl >/dev/null || { echo 'openssl is missing: install it, and run the command again' >&2; exit 1; }
    openssl x509 -in "$name.crt" -signkey "$name.key" -days 3650 >"$name.new"
    # The file can list further authorities.
    sed '1,/END CERTIFICATE/d' "$name.crt" >>"$name.new"
  fi
  chmod --reference="$name.crt" "$name.new"
  sync -f "$name.new"
  mv "$name.new" "$name.crt"
done
data=$(base64 -w 0 ca.crt)
# The last one shows that all have it.
for file in ../admin.conf ../super-admin.conf ../controller-manager.conf ../scheduler.conf ../kubelet.conf; do
  [ ! -e $file ] || sed -i --follow-symlinks "s|^\( *certificate-authority-data:\).*|\1 $data|" $file
done
sync -f .
systemctl restart kubelet
# Only programs in the machine's own network: pods can have others with the same name.
old=$(pgrep --ns 1 --nslist net -f '^[^ ]*kube-(apiserver|controller-manager|scheduler) |^[^ ]*etcd[^ ]* (.* )?--data-dir=') || exit 0
# shellcheck disable=SC2086 # Process ids.
kill $old 2>/dev/null || :
sleep 5
# shellcheck disable=SC2086 # Process ids.
kill -KILL $old 2>/dev/null || :
