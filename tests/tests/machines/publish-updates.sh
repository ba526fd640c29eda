#!/bin/sh
# Installs the package `tool`, and adds a repository with updates of it and of Kubernetes. Like a kernel, the update of
# `tool` needs a new package. It notes whether the node was drained.
set -eu
mkdir -p /srv/updates/files/DEBIAN
cd /srv/updates
# deb NAME VERSION DEPENDENCY
deb() {
  printf 'Package: %s\nVersion: %s\nDepends: %s\nArchitecture: all\nMaintainer: lab\nDescription: empty\n' "$@" >files/DEBIAN/control
  dpkg-deb --build files "$1_$2.deb"
}
deb tool 1 dpkg
dpkg --install tool_1.deb
for name in kubelet kubernetes-cni tool-data; do deb $name 99 dpkg; done
cat >files/DEBIAN/postinst <<'END'
#!/bin/sh
kubectl --kubeconfig /etc/kubernetes/admin.conf get node "$(uname -n)" >/srv/updates/node || :
END
chmod 755 files/DEBIAN/postinst
deb tool 99 tool-data
for file in *.deb; do
  dpkg-deb --field "$file"
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$file" "$(stat -c %s "$file")" "$(sha256sum <"$file" | cut -c 1-64)"
done >Packages
echo 'deb [trusted=yes] file:/srv/updates ./' >/etc/apt/sources.list.d/updates.list
