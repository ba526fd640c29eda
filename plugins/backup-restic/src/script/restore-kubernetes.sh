# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Downloads the backup of Kubernetes, with the secrets and the files of plugins.

# download KUBERNETES [VOLUMES]: ids of backups.
download() {
  [ ! -d "$restoring" ] || return 0
  rm -rf download "$restoring.new"
  restic "$lookup" restore --no-lock "$1" --target download
  place_secrets
  place_files "$1"
  echo "$*" >download/backups
  mv download "$restoring.new"
  sync
  mv "$restoring.new" "$restoring"
}

# Arcus reads them here, and gives them to the other nodes. Backups of release 3 have none.
place_secrets() {
  [ -d download/secrets ] || return 0
  install -d -m 700 "/var/lib/arcus/$cluster/secrets"
  for secret in download/secrets/*; do
    [ ! -f "$secret" ] || install -m 600 "$secret" "/var/lib/arcus/$cluster/secrets"
  done
}

# place_files KUBERNETES: the files that this node had at the time of that backup, or else its first ones.
place_files() {
  id=$(awk -v backup="$1" -v node="node=$(setting node)" '
    $4 == backup { is_later = 1 }
    $5 == "files" && $6 == node && (!is_later || id == "") { id = $4 }
    END { print id }' snapshots)
  [ -n "$id" ] || return 0
  restic "$lookup" restore --no-lock "$id" --target download/node
  for saved in download/node/var/lib/arcus-*/*; do
    path=${saved#download/node}
    [ -d "${path%/*}" ] || mkdir -m "$(stat -c %a "${saved%/*}")" "${path%/*}"
    echo "$path" >>placed
    mv -T "$saved" "$path"
  done
  rm -r download/node
}

# A reset deletes only the files that steps have written.
remove_placed() {
  [ -e placed ] || return 0
  while read -r path; do
    rm -f "$path"
    rmdir "${path%/*}" 2>/dev/null || :
  done <placed
}
