# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Saves Kubernetes, and the files of plugins.

save_kubernetes() {
  rm -rf kubernetes
  mkdir kubernetes
  set -- /var/lib/arcus-kubernetes/save "$notes/kubernetes"
  # /var/lib can have `noexec`.
  if [ -x "$1" ]; then "$@"; else sh "$@"; fi >&2
  # After etcd, so that a platform's database knows all objects of the snapshot.
  for program in /usr/local/sbin/arcus-save-*; do
    [ -x "$program" ] || continue
    own=$notes/kubernetes/plugins/${program##*/arcus-save-}
    mkdir -p "$own"
    timeout 3600 "$program" "$own" </dev/null >&2 9>&- || fail "$program has failed with status $?"
  done
  if [ -d "/var/lib/arcus/$cluster/secrets" ]; then cp -rp "/var/lib/arcus/$cluster/secrets" kubernetes; fi
  # As tags, because another node can save the volumes.
  covered=$(grep -shx '[a-z]*/[A-Za-z0-9][A-Za-z0-9._-]*' kubernetes/plugins/*/covers | sed 's/^/,covers=/' | tr -d '\n')
  (cd kubernetes && snapshot --tag "kubernetes$covered" .)
  rm -r kubernetes
}

# Prints time, size and path of the files that plugins have listed on this node. The query `status` has the same lines.
listed_files() {
  for list in /var/lib/arcus-*/backup-files; do
    [ -f "$list" ] || continue
    grep -x '[A-Za-z0-9][A-Za-z0-9._-]*' "$list" | while read -r name; do
      [ ! -f "${list%/*}/$name" ] || stat -c '%Y %s %n' "${list%/*}/$name"
    done
  done
}

# Saves these files if they have changed. Each node does so for itself, because only one may have them.
save_files() {
  node=$(setting node)
  listed_files >files
  if [ -n "$node" ] && [ -s files ]; then
    if cmp -s files saved-files && grep -q " files node=$node\$" snapshots; then return 0; fi
    # shellcheck disable=SC2046 # Plain paths.
    snapshot --tag files --tag "node=$node" $(cut -d ' ' -f 3 files) || fail 'the files of the plugins are not saved'
  fi
  mv files saved-files
}
