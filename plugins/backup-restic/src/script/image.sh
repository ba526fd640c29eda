# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Unpacks the archive of a disk straight into a new file with ext4.

# As in the agent's node/volumes/disks/image.rs.
features=none,has_journal,ext_attr,resize_inode,dir_index,filetype,extent,64bit,flex_bg,sparse_super,large_file,huge_file,dir_nlink,extra_isize,metadata_csum,mmp
holes=nodiscard,lazy_itable_init=1,lazy_journal_init=1
mib=1048576

# Reads an archive. Prints the KiB that its entries take in blocks of 4 KiB, and their number.
measure_archive() {
  { tar --list --block-number --file=- 2>/dev/null || :; cat >/dev/null; } |
    awk '{ kib += int(($2 - block + 7) / 8) * 4; block = $2 + 0 } END { printf "%.0f %d\n", kib, NR }'
}

# with_archive ID COMMAND...: gives it the archive of a disk.
with_archive() {
  archive=$1
  shift
  rm -f "$notes/dumped"
  { restic "$lookup" dump --quiet --no-lock "$archive" /files.tar </dev/null && touch "$notes/dumped"; } | "$@" && [ -e "$notes/dumped" ]
}

# unpack OPTION...: ACLs return as attributes, which have the numbers of users. `--acls` would use their names on the nodes.
unpack() {
  tar --extract --file=- --ignore-zeros --same-permissions --numeric-owner --xattrs --xattrs-include='*' \
    --warning=no-timestamp "$@" 2>"$notes/unpacked" || fail "$(head -n 1 "$notes/unpacked")"
}

# attach FILE: sets `device`. The kernel frees it when this shell ends, however that happens.
attach() {
  device=$(losetup --find --show --sector-size=4096 "$1")
  exec 7<"$device"
  # Without it, each block would be a request of its own to the storage.
  losetup --direct-io=on "$device" 2>/dev/null || :
  losetup --detach "$device"
}

# fill ID: no path leads to the mount, so it ends with this subshell.
fill() (
  mkdir -p /run/arcus-backup.disk
  mount -n -t ext4 -o nodev,nosuid,errors=remount-ro,data_err=abort,noinit_itable "$device" /run/arcus-backup.disk
  cd /run/arcus-backup.disk || exit
  umount -n --lazy /run/arcus-backup.disk
  # PostgreSQL would refuse a folder that is not empty.
  rmdir lost+found
  with_archive "$1" unpack || exit 1
  # For tar, an attribute that it cannot set is no error.
  if grep -a -m 1 'Cannot set' "$notes/unpacked" >&2; then exit 1; fi
  sync --file-system .
)

# After a write has failed, ext4 leaves its journal open, or notes an error.
wait_for_unmount() {
  for _ in $(seq 30); do
    header=$(dumpe2fs -h "$device" 2>/dev/null)
    case $header in *needs_recovery* | *'with errors'*) sleep 1 ;; *) return 0 ;; esac
  done
  fail 'the storage has not taken all writes to the new disk'
}

# write_image ID FILE BYTES [INODES [EXTENDED-OPTION]]
write_image() {
  rm -f "$2" "$notes/unpacked"
  truncate --size $((($3 + 4095) / 4096 * 4096)) "$2"
  # A journal inside the first shard of GlusterFS saves requests in each commit.
  journal=location=1
  [ "$3" -lt $((1024 * mib)) ] || journal=size=24,$journal
  mkfs.ext4 -qF -Tdefault -b4096 -m0 ${4:+"-N$4"} -O $features -E "$holes${5:+,$5}" -J $journal "$2" >/dev/null
  attach "$2"
  fill "$1"
  wait_for_unmount
  sync "$device" "$2"
}

larger() { echo $(($1 > $2 ? $1 : $2)); }

# make_disk ID FILE BYTES: the size is 0 if it is not known. The disk gets larger if its files need that: one that has grown
# has a smaller journal and fewer inodes than a new one, and so holds more.
make_disk() {
  if [ "$3" != 0 ]; then
    strictly write_image "$@"
    [ "$result" != 0 ] || return 0
    grep -qsE 'No space left|Wrote only' "$notes/unpacked" || exit 1
  fi
  measured=$(with_archive "$1" measure_archive)
  bytes=$(larger $((${measured% *} * 1024 * 11 / 10)) "$3")
  growth=
  if [ "$3" = 0 ]; then
    # Its claim can have any size, and resize2fs 1.47.0 damages a disk that grows beyond its reserved descriptor blocks.
    # They take 4 MiB with each copy of the superblock.
    growth=resize=4000000000 bytes=$((bytes + 4 * mib + (bytes < 1024 * mib ? bytes / 32 : 32 * mib)))
  fi
  bytes=$(larger $((bytes + 16 * mib)) $((32 * mib)))
  # A disk keeps its inodes per 128 MiB when the agent enlarges it. mkfs gives 8192 to a large one.
  inodes=$(larger $(((bytes / (128 * mib) + 1) * 8192)) $((${measured#* } * 11 / 10)))
  (write_image "$1" "$2" "$bytes" "$inodes" "$growth")
}
