#!/bin/sh
# Written by Arcus. Moves the disks of a migration between two folders of the new storage.
#
# The argument is the folder with the mounts `old`, `new` and `back`. Standard input names the task. Each task can run
# again after an interruption, and deletes no file of a storage.
set -eu
export LC_ALL=C
umask 077
mounts=$1 notes=${0%/*}
new=$mounts/new
# In `old` and `back`, the place for disks is mounted on this folder. In `new`, the folder has its copy.
inner=.arcus-migration

fail() {
  echo "$*" >&2
  exit 1
}

mounted() { mountpoint -q -- "$1" || fail "$1 is not mounted; run the command of Arcus again"; }

# note RECEIPT TASK: adds a line to the receipt of a copy, so that the note ends with that receipt.
note() {
  sync -f -- "$new"
  echo "disks: $2" >>"$notes/$1"
  sync -f -- "$notes/$1"
}

# each FUNCTION FOLDER TEST...: calls the function with the relative path of each entry that passes these tests of find.
each() {
  action=$1 folder=$2
  shift 2
  # No volume has a control character in its name. Such a file is copied, but not moved.
  paths=$(cd -- "$folder" && find . \( -path ./.trashcan -o -name '*[[:cntrl:]]*' \) -prune -o "$@" -print)
  while IFS= read -r path; do
    [ -z "$path" ] || "$action" "$path"
  done <<END
$paths
END
}

# With shards, a write changes the times of a file only if it is in the first shard. ext4 writes there when it is
# unmounted. A disk whose node has crashed can look unchanged, so it gets a new time.
touch_if_unclean() {
  # For the same reason, the kernel still has pages from the live copy. A time that this node sets does not drop them.
  dd if="$mounts/old/$inner/$1" iflag=nocache count=0 status=none
  # Bit 2 of this byte of the superblock says that the journal needs recovery.
  features=$(od -An -tu1 -j1120 -N1 -- "$mounts/old/$inner/$1")
  [ $((features & 4)) = 0 ] || touch -c -- "$mounts/old/$inner/$1"
}

files_in() { find "$1/$inner" -type f -printf '%P %s %Ts\n' | sort; }

# check_copy SIDE RECEIPT: the kernel ends a mount if the file system below it fails for a moment. The copy then sees an
# ordinary folder, and passes without the disks.
check_copy() {
  if grep -qx 'disks: complete' "$notes/$2"; then return 0; fi
  if [ "$(files_in "$mounts/$1" 2>&1)" != "$(files_in "$new" 2>&1)" ] || ! mountpoint -q -- "$mounts/$1/$inner"; then
    rm -f -- "$notes/$2"
    fail "$mounts/$1/$inner was unmounted or changed during the copy; run the command of Arcus again, which repeats the copy"
  fi
  note "$2" complete
}

# set_aside PATH: keeps a file or folder whose name another one needs.
set_aside() {
  day=$new/deleted-claims/$(date -u +%F)
  mkdir -p -- "$day"
  mv -T --backup=numbered -- "$1" "$day/${1##*/}.unused"
}

# As for the agent, a file of the shared directory counts before a disk of the place, and that before a folder.
merge_file() {
  if [ -d "$new/$1" ]; then set_aside "$new/$1"; fi
  if [ -e "$new/$1" ]; then
    set_aside "$new/$inner/$1"
  else
    mkdir -p -- "$new/${1%/*}"
    # Also after a failed lookup, no file is replaced.
    mv -T --backup=numbered -- "$new/$inner/$1" "$new/$1"
  fi
}

split_folder() {
  mkdir -p -- "$new/$inner/$1"
  chown --reference="$mounts/back/$inner/$1" -- "$new/$inner/$1"
  chmod --reference="$mounts/back/$inner/$1" -- "$new/$inner/$1"
}

# The copy removes from the place what is not moved here, such as the disk of a claim that was deleted meanwhile.
split_file() {
  if [ -e "$new/$1" ] && [ ! -d "$new/$1" ]; then mv -T --backup=numbered -- "$new/$1" "$new/$inner/$1"; fi
}

# For a client of GlusterFS with shards, the time of a file never goes back. So rsync could not give a copy the time of
# its source: it would copy again, without holes, and the comparison would fail. A time in the future works.
postdate_if_changed() {
  [ "$(stat -c '%s %y' -- "$new/$inner/$1")" = "$(stat -c '%s %y' -- "$mounts/back/$inner/$1")" ] ||
    touch -c -m -d '+1 year' -- "$new/$inner/$1"
}
reset_time() { touch -c -m -d "@$(date +%s)" -- "$mounts/back/$inner/$1"; }

read -r task
mounted "$new"
case $task in
  touch)
    mounted "$mounts/old/$inner"
    each touch_if_unclean "$mounts/old/$inner" -type f -size +2k
    note live touch
    ;;
  merge)
    check_copy old final
    each merge_file "$new/$inner" ! -type d
    note final merge
    ;;
  split)
    mounted "$mounts/back/$inner"
    each split_folder "$mounts/back/$inner" -type d
    each split_file "$mounts/back/$inner" ! -type d
    each postdate_if_changed "$new/$inner" -type f
    note final split
    ;;
  check)
    check_copy back back
    each reset_time "$mounts/back/$inner" -type f -newermt now
    note back check
    ;;
  *) fail "unknown task: $task" ;;
esac
