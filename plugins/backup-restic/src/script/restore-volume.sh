# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Downloads one volume to $work. Its line of `members` is in the variables of `read_member`. $size is `folder`, or the bytes
# of the disk that it must become.

read_member() { read -r path id _ mark _ kib acls; }

becomes_disk() { [ "$size" != folder ] && is_disk "$id"; }
enter_target() { if becomes_disk; then enter "${disks:-$shared}"; else enter "$shared"; fi; }

# restic has this option since 0.15.
restores_holes() { restic restore --help | grep -q -e --sparse; }

# Prints the MiB that the download needs, with room for inodes and a journal. It is not known for a part of a snapshot.
needed_mib() {
  if [ "$path" = . ] || tags_of "$id" | grep -qx volumes; then
    kib=0
  elif [ "${kib:--}" = - ] || ! { is_disk "$id" || restores_holes; }; then
    total=$(restic "$lookup" stats --quiet --no-lock --json "$id" | sed -n 's/.*"total_size": *\([0-9]*\).*/\1/p')
    kib=$((${total:-0} / 1024))
  fi
  # The agent copies such a folder into a disk.
  if [ "$size" != folder ] && ! is_disk "$id"; then kib=$((kib * 2)); fi
  echo $((kib * 21 / 20 / 1024 + 32))
}
free_mib() { echo $(($(stat -f -c '%a * %S' .) / mib)); }

# A new hole changes the time of a file, and takes the capabilities from a program.
dig_holes() {
  # shellcheck disable=SC2016 # For the inner shell.
  find "$work" -type f -size +1M ! -perm /111 -exec sh -ec 'for file; do
    time=$(stat -c %y "$file")
    fallocate --dig-holes "$file" 2>/dev/null || :
    touch -m -d "$time" "$file"
  done' sh {} +
}

# Reads an archive. Prints ./NAME and a zero byte for each entry with an ACL. `printf` undoes the quoting of tar.
names_with_acls() {
  tar --list -vv --file=- --ignore-zeros --numeric-owner --acls --xattrs --xattrs-include='*' --quoting-style=c |
    sed -nE '/^[^ ]/h; /^  (a: (.*,)?mask::|x: [0-9]+ system.posix_acl_access$)/ {
      g; s/^[^"]*"(\.?\/)?(([^"\\]|\\.)*)".*/.\/\2/; s/\/$//; s/%/%%/g; s/$/\\0/p
    }' | xargs -r -d '\n' -n 1 printf
}

# note_lost_acls DIRECTORY SOURCE: `arcus verify` names these volumes. Without its ACL, a file gives the rights of the mask to
# its group, so the group loses all. SOURCE is the directory's path in the snapshot. `find` keeps links out of the paths.
note_lost_acls() {
  echo "$path" >>"$notes/lost-acls"
  restic "$lookup" dump --quiet --no-lock "$id" "$2" | names_with_acls | sort -zu >"$notes/had-acls"
  (cd "$1" && find . ! -type l -print0 | sort -z | comm -z -12 - "$notes/had-acls" | xargs -0r chmod g-rwx)
}

# get_folder OPTION...: restic reports no error if the storage refuses ACLs.
get_folder() {
  if restores_holes; then set -- --sparse "$@"; fi
  (umask 022 && restic "$lookup" restore --quiet --no-lock "$id" --target "$work" "$@")
  [ "${1:-}" = --sparse ] || dig_holes
  if [ "$acls" = acls ] && ! (cd "$work" && has_acls "$path"); then note_lost_acls "$work" /; fi
}

# For a claim that was a disk, and is a folder now. GlusterFS keeps its own state in `trusted.*`.
get_disk_as_folder() {
  mkdir -p "$work/$path"
  with_archive "$id" unpack --directory "$work/$path" --xattrs-exclude='trusted.*' || exit 1
  if grep -q posix_acl "$notes/unpacked"; then note_lost_acls "$work/$path" /files.tar; fi
}

# get OPTION...: enters the directory that gets the volume, and downloads it. The options select files of a folder.
get() {
  enter_target
  rm -rf "$work"
  needed=$(needed_mib) free=$(free_mib)
  [ "$needed" -le "$free" ] || fail "it needs $needed MiB, and $PWD has $free MiB free"
  mkdir "$work"
  if becomes_disk; then
    mkdir "$work/claims"
    make_disk "$id" "$work/$path" "$size"
  elif is_disk "$id"; then
    get_disk_as_folder
  else
    get_folder "$@"
  fi
}

# attempt COMMAND...: sets `result`. After a failure, it also sets `why`, and deletes the download.
attempt() {
  strictly "$@" 2>"$notes/attempted" </dev/null
  [ "$result" != 0 ] || return 0
  why=$(reason "$notes/attempted" | sed 's/^error: //' | cut -c 1-300)
  tail -n 20 "$notes/attempted" >&2
  remove_downloads
}
