# Copies a directory tree to another directory on the same node, and can prove that both are equal. README.md explains
# how.
#
# Variables in capitals are shared between functions; variables in lower case are local.
#   SOURCE TARGET     the two trees
#   COMPARE           1: nobody writes to SOURCE now, and both trees must be equal; 0: SOURCE is in use
#   KEPT              folder with what is known about both trees from one copy to the next
#   WORK              folder for this copy's own files
#   FILES BYTES       regular files in SOURCE, and the sum of their sizes
#   TARGET_EMPTY      1: nothing was in TARGET when this copy began
#   SUBSECOND         1: TARGET keeps times below a second, and this rsync can use them
#   HOLES             1: TARGET reports blocks in a way that shows holes in files
#   ENTRIES DIGEST    how many entries were compared, and the SHA-256 of their list

# copy_tree SOURCE TARGET MIRROR COMPARE RECEIPT KEPT: copies what is below SOURCE, and writes RECEIPT at the end.
# With MIRROR 1, removes from TARGET what SOURCE does not have. Prints its progress.
copy_tree() {
  local mirror="$3" receipt="$5" recent_rsync copy_all=1
  SOURCE=$1 TARGET=$2 COMPARE=$4 KEPT=$6 WORK=$6/work
  check_folders "$receipt"
  rm -f -- "$receipt"
  rm -rf -- "$WORK"
  (umask 077 && mkdir -p -- "$KEPT" && mkdir -- "$WORK") || stop "cannot create $KEPT"

  # From here on, "$@" is the list of options for rsync. GlusterFS has a .trashcan at the root of each volume, which
  # nobody can remove.
  set -- -aHAX --numeric-ids --exclude=/.trashcan
  # Before 3.1.3, rsync compares times in whole seconds, and cannot combine --inplace with --sparse.
  recent_rsync=$(rsync --version | awk '
    NR == 1 { split($3, version, "."); print (version[1] * 10000 + version[2] * 100 + version[3] >= 30103) ? 1 : 0 }')
  SUBSECOND=$recent_rsync HOLES=1
  probe_target
  if [ "$SUBSECOND" = 1 ]; then set -- "$@" --modify-window=-1; fi
  echo "reading $SOURCE"
  scan "$SOURCE" source || stop "cannot read all of $SOURCE"
  count_source

  # The last comparison found a difference that size and time do not show.
  if [ -e "$KEPT/suspect" ]; then set -- "$@" --checksum; fi
  TARGET_EMPTY=0
  if [ -z "$(find "$TARGET" -mindepth 1 -maxdepth 1 ! -name .trashcan -print -quit)" ]; then TARGET_EMPTY=1; fi
  # A mount point whose storage is gone looks like this, and its copy would be an empty tree.
  if [ "$mirror$TARGET_EMPTY" = 10 ] && [ -z "$(ls -A -- "$SOURCE")" ] && ! mountpoint -q -- "$SOURCE"; then
    stop "$SOURCE is empty, and nothing is mounted there; the copy would delete all files in $TARGET"
  fi
  # In an empty tree, no old file has to be protected by a temporary one.
  if [ "$TARGET_EMPTY$recent_rsync" = 11 ]; then set -- "$@" --inplace --whole-file; fi
  copy_sparse "$@"
  # While the source is in use, several files at a time. If the target was empty, that is everything.
  if [ "$COMPARE" = 0 ] && copy_parallel "$@" && [ "$TARGET_EMPTY" = 1 ]; then copy_all=0; fi
  if [ "$mirror" = 1 ]; then set -- "$@" --delete; fi
  if [ "$COMPARE" = 1 ] && [ -s "$KEPT/matched" ] && [ ! -e "$KEPT/suspect" ] && copy_changed "$@"; then
    copy_all=0
  else
    rm -f -- "$KEPT/matched"
  fi
  if [ "$copy_all" = 1 ]; then copy "$@"; fi

  echo "reading files without a stored digest on both sides"
  if [ "$COMPARE" = 1 ]; then compare "$@"; else remember "$@"; fi
  write_receipt "$receipt"
  rm -rf -- "$WORK"
  if [ "$COMPARE" = 1 ]; then rm -rf -- "$KEPT"; fi
  echo "done: $FILES files, $((BYTES / 1048576)) MB"
}

# stop MESSAGE: ends the copy without a receipt.
stop() {
  echo "$*"
  exit 1
}

# check_folders RECEIPT
check_folders() {
  local name folder
  for name in rsync find sed awk xargs sha256sum paste tail cmp; do
    command -v "$name" >/dev/null || stop "there is no program $name on this node"
  done
  for folder in "$SOURCE" "$TARGET" "${1%/*}"; do [ -d "$folder" ] || stop "$folder is not a directory"; done
  for folder in "$TARGET" "${1%/*}"; do
    [ "$(cd -P -- "$folder" && pwd -P)" = "$folder" ] || stop "the path $folder contains a symbolic link"
  done
  [ "$(stat -c %d:%i -- "$SOURCE")" != "$(stat -c %d:%i -- "$TARGET")" ] ||
    stop "$SOURCE and $TARGET are the same directory"
}

# write_receipt RECEIPT
write_receipt() {
  {
    printf 'source: %s\ntarget: %s\nfiles: %s\nbytes: %s\n' "$SOURCE" "$TARGET" "$FILES" "$BYTES"
    if [ "$COMPARE" = 1 ]; then
      printf 'entries: %s\n' "$ENTRIES"
      printf 'sha256 of the list of all entries, which is the same on both sides: %s\n' "$DIGEST"
    fi
  } >"$WORK/receipt" && dd if=/dev/null of="$WORK/receipt" conv=notrunc,fsync 2>/dev/null
  # mv fails if the receipt is on another file system that does not keep all attributes.
  mv -fT -- "$WORK/receipt" "$1" 2>/dev/null || { cp -- "$WORK/receipt" "$1.new" && mv -fT -- "$1.new" "$1"; } ||
    stop "$1 cannot be written"
}
