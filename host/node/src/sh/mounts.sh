# mounts ID: what is mounted, and what will be at the next boot. Then the sizes of the file systems.
mounts() {
  local id="$1" lines status sizes='' live=' ' listed=' ' is_plain=yes file
  set -- /proc/self/mounts /proc/self/mountinfo
  if [ -e "$FSTAB" ]; then set -- "$@" "$FSTAB"; fi
  # Units of the operator, and the links that start them.
  for file in /etc/systemd/system/*.mount /etc/systemd/system/*.*/*.mount; do
    if [ -s "$file" ] && [ -r "$file" ]; then set -- "$@" "$file"; fi
  done
  # One process for all files; each line begins with the name of its file.
  lines=$(grep -H '' "$@" 2>&1)
  status=$?
  LOCAL_MOUNTS='' NETWORK_MOUNTS=''
  each_line "$lines" sort_mount
  if [ "$is_plain" = no ]; then
    private
    lines="$lines
$(fstab_units)"
  fi
  for file in /etc/systemd/system/*.mount; do
    # An empty unit is masked.
    if [ -e "$file" ] && [ ! -s "$file" ]; then lines="$lines
$file:What="; fi
  done
  say "$id" "$status" "$lines"
  if [ -n "$LOCAL_MOUNTS" ]; then
    sizes=$(with_lines "$LOCAL_MOUNTS" exec stat -f -c '%S %b %a %n' -- 2>/dev/null)
  fi
  # A network file system can hang.
  if [ -n "$NETWORK_MOUNTS" ]; then
    sizes="$sizes
$(with_lines "$NETWORK_MOUNTS" exec timeout -k 1 3 stat -f -c '%S %b %a %n' -- 2>/dev/null)"
  fi
  say "$((id + 1))" 0 "$sizes"
}

# fstab_units: the mount units that systemd's generator makes of FSTAB, one `FILE:SETTING` per line.
fstab_units() {
  local folder="$TEMP_DIR/boot" generator
  for generator in /usr/lib/systemd /lib/systemd; do
    generator=$generator/system-generators/systemd-fstab-generator
    if [ -x "$generator" ]; then break; fi
  done
  [ -x "$generator" ] && mkdir -p -- "$folder" || return
  # Its exit status only says that a line is bad. It could wait for a network file system.
  SYSTEMD_FSTAB=$FSTAB SYSTEMD_LOG_LEVEL=emerg timeout -k 1 5 "$generator" "$folder" "$folder" "$folder" >/dev/null 2>&1
  grep -HsE '^(What|Type|Options|SourcePath) *=' -- "$folder"/*.mount
}

# check_fstab_line SOURCE TARGET ...: clears `is_plain` of `mounts`, unless the line is the first for a target that is
# mounted now. Such a target has no link or `..` in it, so the generator would add nothing.
check_fstab_line() {
  case "${1-#} ${2-}" in '#'* | *' none' | *' swap') return ;; esac
  case $live in *" ${2-} "*) ;; *) is_plain=no ;; esac
  case $listed in *" ${2-} "*) is_plain=no ;; esac
  listed="$listed${2-} "
}

# sort_mount "FILE:LINE": adds the target of a line of /proc/self/mounts to `live` of `mounts`, and to LOCAL_MOUNTS or
# NETWORK_MOUNTS. Others have no size.
# shellcheck disable=SC2086 # Fields.
sort_mount() {
  case $1 in "$FSTAB":*) check_fstab_line ${1#"$FSTAB":} ;; esac
  case $1 in /proc/self/mounts:*) ;; *) return ;; esac
  set -- $1
  live="$live$2 "
  unescape "$2"
  case $3 in
    ext[234] | xfs | btrfs | vfat | exfat | tmpfs | overlay | zfs | f2fs | jfs | reiserfs | bcachefs)
      LOCAL_MOUNTS="$LOCAL_MOUNTS
$REPLY"
      ;;
    nfs | nfs[34] | cifs | smb* | ceph | glusterfs | 9p | virtiofs | fuse.* | fuseblk | gfs2 | ocfs2 | lustre)
      NETWORK_MOUNTS="$NETWORK_MOUNTS
$REPLY"
      ;;
  esac
}
