# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Restores one claim. Each task has the arguments BACKUP RUN SIZE PARENT NAME..., where the volume is PARENT/NAME, and the
# words of NAME are joined without blanks.

# A claim that was created again has another id in its name, and can have moved from Rainbond's volumes to the agent's.
read_arguments() {
  backup=$1 run=$2 size=$3 parent=$4
  shift 4
  name=$(printf %s "$@")
  case $parent/$name in
    claims/*) one="claims/${name%_*}_*" other="rainbond/pvc-*_${name%_*}" ;;
    rainbond/pvc-*_*_*) one="rainbond/pvc-*_${name#*_}" other="claims/${name#*_}_*" ;;
    *) one=$parent/$name other=$parent/$name ;;
  esac
}

# Prints the lines of its input that begin with the volume itself, or else with one of the same claim.
best_matches() {
  others=
  while read -r first more; do
    # shellcheck disable=SC2254 # Patterns.
    case $first in
      "$parent/$name") echo "$first${more:+ $more}" && return ;;
      $one | $other) others="$others$first${more:+ $more}\n" ;;
    esac
  done
  printf %b "$others"
}
require_single() {
  [ "$(echo "$1" | grep -c .)" = 1 ] || fail "this backup has no single folder $one; choose another one with --before"
}

# Sets the variables of `read_member`. In a backup of release 3, `.` has all volumes.
choose_member() {
  grep -q "^$backup " members || fail "a newer backup has replaced the chosen one; run \`arcus restore\` again"
  found=$(members_of "$backup" | grep -v '^[^ ]* - ' | best_matches)
  [ -n "$found" ] || found=$(members_of "$backup" | sed -n '/^\. [^-]/p')
  require_single "$found"
  read_member <<END
$found
END
}

# For the plan. Prints `mark MARK`, the lines of `dumps_of`, `acls` if a folder may get some, and before the download
# `space NEEDED FREE DIRECTORY`, in MiB.
inspect() {
  read_arguments "$@"
  choose_member
  [ "$path" = . ] || [ "$mark" = - ] || echo "mark $mark"
  [ "$path" = . ] || dumps_of "$backup" "$path"
  if ! becomes_disk && { [ "$acls" = acls ] || is_disk "$id"; }; then echo acls; fi
  [ ! -e "fetched-$run" ] || return 0
  enter_target
  unfinished=$(du -sm "$work" 2>/dev/null | cut -f 1)
  echo "space $(needed_mib) $(($(free_mib) + ${unfinished:-0})) $PWD"
}

get_claim() {
  get --include "/$one" --include "/$other"
  found=$(find "$work" -mindepth 2 -maxdepth 2 -printf '%P\n' | best_matches)
  require_single "$found"
  mv "$work/$found" "$work/run-$run"
  echo "$PWD" >"$notes/fetched-$run"
}

# Downloads the volume. The file fetched-RUN names the directory that has it.
fetch() {
  read_arguments "$@"
  choose_member
  remove_downloads
  attempt get_claim
  [ "$result" = 0 ] || fail "$parent/$name is not restored, and stays as it is: $why"
}

# set_aside DIRECTORY: moves the volume away, if it is there.
set_aside() (
  enter "$1"
  [ -e "$parent/$name" ] || return 0
  old=deleted-claims/$(date +%F)
  mkdir -p "$old"
  mv -T "$parent/$name" "$old/$name.$run"
  echo "the replaced files are in $1/$old"
)

# Replaces the volume by its download.
claim() {
  read_arguments "$@"
  enter "$(cat "fetched-$run")"
  [ -e "$work/run-$run" ] || fail "the download is gone; run \`arcus restore\` again"
  # The one that pods would get goes last, so an interruption uncovers no older one.
  [ ! -d "$shared/$parent/$name" ] || set_aside "$shared"
  for root in $disks "$shared"; do set_aside "$root"; done
  mkdir -p "$parent"
  mv -T "$work/run-$run" "$parent/$name"
  rm -rf "$work"
  touch "$notes/restored-$run"
}
