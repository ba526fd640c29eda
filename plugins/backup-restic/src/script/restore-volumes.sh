# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Restores all volumes that it can, and names the others. Files appear under their name only when they are complete.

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

# Prints the units that have files. They are newer than any backup, so they stay.
survivors() (
  placed_disks
  enter "$shared"
  units >"$notes/units"
  while IFS= read -r unit; do
    if has_files "./$unit"; then printf '%s\n' "$unit"; fi
  done <"$notes/units"
)

# The new cluster can have made an empty folder, on which pods would start.
remove_empty() (
  enter "$shared"
  [ "$1" = . ] || [ ! -d "$1" ] || has_files "./$1" || find "./$1" -depth -type d -exec rmdir {} +
)

# Turns paths into patterns of restic.
as_patterns() { sed 's/[][*?\\]/\\&/g; s|^|/|'; }

# Restores the member in the variables of `read_member`.
bring_back() {
  size=folder
  set -- --include "$(printf '%s\n' "$path" | as_patterns)"
  if is_disk "$id"; then
    size=$(tags_of "$id" | sed -n 's/^bytes=//p')
    size=${size:-0}
    remove_empty "$path"
  elif [ "$path" = . ]; then
    set --
    as_patterns <left >units
    while IFS= read -r unit; do set -- "$@" --exclude "$unit"; done <units
  fi
  get "$@"
  (cd "$work" && units) >"$notes/units"
  while IFS= read -r unit; do move_back "$unit"; done <"$notes/units"
}

# Only a fault of this volume lets the restore go on. After an outage, the next try brings back all.
try_member() {
  attempt bring_back
  [ "$result" != 0 ] || return 0
  timeout 120 restic "$lookup" cat config --no-lock </dev/null >/dev/null ||
    fail "the repository does not answer; run \`arcus restore\` again"
  if [ "$path" = . ] && list_parts; then try_parts; return; fi
  printf '%s\n' "failed $path ($why)" >>result
  remove_empty "$path"
}

# The snapshot of `.` has several units, and in release 3 all volumes. One that is damaged must not cost the others.
list_parts() {
  echo "$parents" | tr ' ' '\n' >parents
  # shellcheck disable=SC2046 # Plain words.
  restic "$lookup" ls --quiet --no-lock "$id" / $(as_patterns <parents) </dev/null >entries &&
    sed -n 's|^/||p' entries | grep -vxF -f parents -f left >parts
}
try_parts() {
  while IFS= read -r path; do try_member; done <parts
  path=.
}

# files BACKUP: the result has a line for each volume that is `left`, has `failed`, is `marked`, has a `dump`, or that the backup `lacks`.
files() {
  members_of "$1" | grep -v ^dump/ >chosen || fail "the repository has no backup $1"
  touch restored
  survivors >left
  # Other plugins leave these volumes alone, too.
  grep -vxFf restored left | sort -u >"$restoring/kept"
  sed 's/^/left /' "$restoring/kept" >result
  while read_member; do
    if grep -qxF "$path" "$restoring/kept"; then continue; fi
    if [ "$id" != - ] && ! grep -qxF "$path" left; then try_member; fi
    if grep -qF "failed $path (" result; then continue; fi
    if grep -qxF "$path" restored || { [ "$path" = . ] && [ "$id" != - ]; }; then
      [ "${mark:--}" = - ] || echo "marked $path ($mark)" >>result
      dumps_of "$1" "$path" >>result
    else
      echo "lacks $path" >>result
      remove_empty "$path"
    fi
  done <chosen
  remove_downloads
  mv result "files-$1"
}
