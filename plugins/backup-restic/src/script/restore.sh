# shellcheck shell=sh disable=SC2154 # The files of this folder are joined to one program.
# Restores Kubernetes, all volumes, or one claim. Files appear under their name only when they are complete.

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

# get ID PATH OPTION...: downloads the snapshot of a volume to $work. The files of a disk become a folder, too. The agent
# makes a disk of it when a pod starts.
get() {
  snapshot=$1 into=$work/$2
  shift 2
  if ! grep -q " $snapshot volume .* disk\$" "$notes/snapshots"; then
    restic "$lookup" restore --no-lock "$snapshot" --target "$work" "$@" </dev/null
    return
  fi
  rm -f "$notes/dumped"
  (umask 077 && mkdir -p "$into")
  { restic "$lookup" dump --no-lock "$snapshot" /files.tar </dev/null && touch "$notes/dumped"; } |
    tar --extract --ignore-zeros --same-permissions --numeric-owner --xattrs --acls --warning=none --directory "$into"
  [ -e "$notes/dumped" ] || fail "restic cannot read the files of ${into#*/}"
}

has_files() {
  [ -e "$1" ] || [ -L "$1" ] || return 1
  first=$(find "$1" ! -type d -print -quit) || fail "cannot read $shared/$1"
  [ -n "$first" ]
}

# Prints what a restore decides on as a whole, below the current directory: each volume, and each other entry.
units() {
  find . -mindepth 1 -maxdepth 1 ! -name '.arcus*' ! -name .trashcan ! -name deleted-claims -printf '%y %f\n' | while IFS= read -r entry; do
    case " $parents ,$entry" in
      *" ${entry#? } "*,d\ *) find "${entry#? }" -mindepth 1 -maxdepth 1 ;;
      *) printf '%s\n' "${entry#? }" ;;
    esac
  done
}

# move_back UNIT: from the download in $work, unless the storage has files there.
move_back() {
  has_files "./$1" && return 0
  case $1 in */*) [ -d "${1%/*}" ] || mkdir -m "$(stat -c %a "$work/${1%/*}")" "./${1%/*}" ;; esac
  [ ! -d "$1" ] || find "./$1" -depth -type d -exec rmdir {} +
  printf '%s\n' "$1" >>"$notes/restored"
  mv -T "$work/$1" "./$1"
}

# files ID: a volume that has survived has newer files than any backup, so it stays. The result names those that are left.
files() {
  sed -n "s/^$1 //p" members >chosen
  [ -s chosen ] || fail "the repository has no backup $1"
  touch restored
  enter
  units >"$notes/units"
  : >"$notes/left"
  while IFS= read -r unit; do
    if has_files "./$unit"; then printf '%s\n' "$unit" >>"$notes/left"; fi
  done <"$notes/units"
  result=$notes/files-$1 work=.arcus-restore
  while read -r path id _; do
    if [ "$id" = - ] || grep -qxF "$path" "$notes/left"; then continue; fi
    set -- --include "/$path"
    if [ "$path" = . ]; then
      set --
      sed 's/[][*?\\]/\\&/g' "$notes/left" >"$notes/units"
      while IFS= read -r unit; do set -- "$@" --exclude "/$unit"; done <"$notes/units"
    fi
    rm -rf $work
    mkdir $work
    (umask 022 && get "$id" "$path" "$@")
    (cd $work && units) >"$notes/units"
    while IFS= read -r unit; do move_back "$unit"; done <"$notes/units"
  done <"$notes/chosen"
  rm -rf $work
  grep -vxFf "$notes/restored" "$notes/left" | LC_ALL=C sort | sed 's/^/left /' >"$notes/result"
  # Other plugins leave these volumes alone, too.
  sed 's/^left //' "$notes/result" >"$restoring/kept"
  while read -r path id _; do
    if grep -qxF "$path" "$notes/left" "$notes/restored" || { [ "$path" = . ] && [ "$id" != - ]; }; then continue; fi
    echo "lacks $path" >>"$notes/result"
    # The new cluster can have made an empty folder, on which pods would start.
    [ "$path" = . ] || [ ! -d "$path" ] || rmdir "$path"
  done <"$notes/chosen"
  mv "$notes/result" "$result"
}

# The downloaded folders that fit the patterns of `fetch`.
matches() { find "$work" -mindepth 2 -maxdepth 2 -type d \( -path "$work/$one" -o -path "$work/$other" \); }

# fetch ID RUN PARENT NAME...: downloads the folder PARENT/NAME of a volume. The words of NAME are joined without blanks.
# A claim that was created again has another id in its name, and can have moved from Rainbond's volumes to the agent's.
fetch() {
  backup=$1 run=$2 parent=$3
  shift 3
  name=$(printf %s "$@") work=.arcus-restore
  case $parent/$name in
    claims/*) one="claims/${name%_*}_*" other="rainbond/pvc-*_${name%_*}" ;;
    rainbond/pvc-*_*_*) one="rainbond/pvc-*_${name#*_}" other="claims/${name#*_}_*" ;;
    *) one=$parent/$name other=$parent/$name ;;
  esac
  sed -n "s/^$backup //p" members >chosen
  enter
  rm -rf $work
  mkdir $work
  # The rest has the volume only in a backup of release 3, and must not replace a snapshot of its own.
  while read -r path id _; do
    [ "$path" != . ] || [ -z "$(matches)" ] || continue
    # shellcheck disable=SC2254 # Patterns.
    case $id,$path in
      -,*) ;;
      *,. | *,$one | *,$other) get "$id" "$path" --include "/$one" --include "/$other" ;;
    esac
  done <"$notes/chosen"
  found=$work/$parent/$name
  [ -d "$found" ] || found=$(matches)
  [ -d "$found" ] || { rm -rf $work && fail "this backup has no single folder $one; choose another one with --before"; }
  mv "$found" "$work/run-$run"
  touch "$notes/fetched-$run"
}

# claim ID RUN PARENT NAME...: replaces the folder by its download.
claim() {
  run=$2 parent=$3
  shift 3
  name=$(printf %s "$@") work=.arcus-restore
  enter
  [ -d "$work/run-$run" ] || fail "the download is gone; run \`arcus restore\` again"
  if [ -e "$parent/$name" ]; then
    old=deleted-claims/$(date +%F)
    mkdir -p "$old"
    mv "$parent/$name" "$old/$name.$run"
    echo "the replaced files are in $shared/$old"
  fi
  mkdir -p "$parent"
  mv -T "$work/run-$run" "$parent/$name"
  rm -rf $work
  touch "$notes/restored-$run"
}
