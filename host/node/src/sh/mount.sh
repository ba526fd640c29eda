# Mounts, and their lines in FSTAB. `target_field` is the mount point as fstab writes it; the functions read it from
# their caller.

# mount_it NAME=VALUE...: mounts a file system. The names are:
#   source target target_field type options
#   seconds        limit for each command
#   live           1: mount it now; 0: unmount it
#   persist line   1: FSTAB gets this line
#   may_replace    what may be at the target now: `nothing`, `files`, or `mount`
#   old_source     the source of that mount, which is unmounted first
mount_it() {
  local "$@"
  local bind=no mounted=no unmount=no
  case ",$options," in *,bind,* | *,rbind,*) bind=yes ;; esac
  read_mount_point
  check_target || return
  if [ -z "$MOUNTED_SOURCE$FSTAB_SOURCE" ] && ! is_noted "mount $target_field"; then
    note_installed mount "$target_field"
  fi
  if [ "$live" = 0 ] && [ "$mounted" = yes ]; then unmount=yes old_source=$source; fi
  if [ "$unmount" = yes ]; then
    mount_command mount.busy "$old_source cannot be unmounted from $target" umount -- "$target" || return
  fi
  if [ "$live" = 1 ] && [ "$mounted" = yes ] && has_lost_client; then
    mount_command mount.busy "the dead mount on $target cannot be removed" umount -l -- "$target" || return
    mounted=no
  fi
  if [ "$live" = 1 ] && [ "$mounted" = no ]; then
    mount_now || return
  fi
  if [ "$persist" = 1 ]; then
    fstab_fields "$line"
    if [ "$FSTAB_FIELDS" != "$REPLY" ]; then set_fstab_line "$line"; fi
  elif [ "$unmount" = yes ] && [ -n "$FSTAB_SOURCE" ]; then
    set_fstab_line ''
  fi
}

# check_target: refuses a target where something else is. Sets `mounted` if it is mounted already, and `unmount` if
# another source must be unmounted first. Reads the variables of `mount_it`, like `mount_now`.
check_target() {
  local entry
  if [ -n "$MOUNTED_SOURCE" ]; then
    if [ "$bind" = yes ] && shows_folder "$source"; then
      mounted=yes
    elif [ "$bind" = no ] && is_source "$MOUNTED_SOURCE" "$source" && is_type "$MOUNTED_TYPE" "$type"; then
      mounted=yes
    elif [ "$may_replace" = mount ] &&
      { is_source "$MOUNTED_SOURCE" "$old_source" || shows_folder "$old_source"; }; then
      unmount=yes
    else
      refused mount.foreign "$MOUNTED_SOURCE ($MOUNTED_TYPE) is already mounted on $target"
      return
    fi
  elif [ -L "$target" ] || { [ -e "$target" ] && [ ! -d "$target" ]; }; then
    refused mount.foreign "$target is not a directory"
    return
  elif [ -d "$target" ] && [ "$may_replace" != files ] && [ "$live" = 1 ]; then
    for entry in "$target"/* "$target"/.[!.]* "$target"/..?*; do
      if [ -e "$entry" ] || [ -L "$entry" ]; then
        refused mount.foreign "$target is not empty: it contains ${entry##*/}"
        return
      fi
    done
  fi
  if [ -n "$FSTAB_SOURCE" ] && ! is_source "$FSTAB_SOURCE" "$source" &&
    ! { [ "$may_replace" = mount ] && is_source "$FSTAB_SOURCE" "$old_source"; }; then
    refused mount.foreign "$FSTAB already has another source for $target: $FSTAB_SOURCE"
  fi
}

mount_now() {
  local real
  check_way "$target" || return
  (umask 022; mkdir -p -- "$target") || {
    failed mount.failed "cannot create $target"
    return
  }
  if ! real=$(cd -P -- "$target" && printf %s "$PWD") || [ "$real" != "$target" ]; then
    failed file.symlink "the path $target contains a symbolic link to $real"
    return
  fi
  if mount_by_systemd; then return 0; fi
  if [ "$RESULT" != 'done' ]; then return 1; fi
  mount_command mount.failed "cannot mount $source on $target" \
    mount -t "$type" ${options:+-o "$options"} -- "$source" "$target" || return
  # Old versions of mount ignore other options beside `bind`.
  case $bind,$options, in yes,*,ro,*)
    mount_command mount.failed "cannot make $target read-only" mount -o remount,bind,ro -- "$target" || return
    ;;
  esac
  # The exit status of a mount helper proves nothing.
  read_mount_point
  if [ -z "$MOUNTED_SOURCE" ]; then
    failed mount.failed "mount succeeded, but nothing is mounted on $target"
  fi
}

# mount_by_systemd: lets systemd mount a file system that is a program. Started from here, that program would belong to
# the SSH session, and end with it. After a failure FSTAB is as before, and `mount` can report the reason.
mount_by_systemd() {
  local before="$FSTAB_FIELDS" unit last
  case $type in glusterfs | moosefs | fuse | fuse.*) ;; *) return 1 ;; esac
  [ "$persist" = 1 ] && [ "$FSTAB" = /etc/fstab ] && [ -d /run/systemd/system ] || return 1
  fstab_fields "$line"
  if [ "$before" != "$REPLY" ]; then set_fstab_line "$line" || return; fi
  unit=$(systemd-escape --path --suffix=mount -- "$target")
  timeout 60 systemctl daemon-reload </dev/null 3>&- 4>&-
  uptime_s
  last=$((REPLY + seconds / 2))
  # The servers can still refuse a new client: steps on other nodes let it in, or lift the fence of its address.
  while :; do
    watch "$seconds" - systemctl start --job-mode=ignore-dependencies -- "$unit"
    read_mount_point
    if [ -n "$MOUNTED_SOURCE" ] && [ "$RESULT" = 'done' ]; then
      STATUS=0
      return 0
    fi
    systemctl reset-failed -- "$unit" 2>/dev/null
    uptime_s
    if [ -n "$before" ] || [ "$RESULT" != 'done' ] || [ "$REPLY" -ge "$last" ]; then break; fi
    watch 10 - sleep 3
  done
  if [ -z "$before" ]; then
    set_fstab_line ''
    read_mount_point
  fi
  return 1
}

# has_lost_client: whether the program behind the FUSE mount has ended. One without its servers gives the same error.
has_lost_client() {
  local process descriptor
  case $MOUNTED_TYPE in fuse*) ;; *) return 1 ;; esac
  case $(timeout -k 1 3 stat -f -- "$target" 2>&1) in *'not connected'*) ;; *) return 1 ;; esac
  # shellcheck disable=SC2013 # These names have no blanks.
  for process in $(grep -lsxzF -- "$target" /proc/[0-9]*/cmdline); do
    for descriptor in "${process%/*}"/fd/*; do
      if [ "$(readlink -- "$descriptor")" = /dev/fuse ]; then return 1; fi
    done
  done
}

# unmount_it NAME=VALUE...: unmounts `target` and removes its line from FSTAB. Refuses to unmount another source than
# `source`, if that is not empty. The other names are `seconds` and `target_field`.
unmount_it() {
  local "$@"
  local attempts=0
  read_mount_point
  if [ -n "$source" ]; then
    if [ -n "$MOUNTED_SOURCE" ] && ! is_source "$MOUNTED_SOURCE" "$source"; then
      refused mount.foreign "$MOUNTED_SOURCE is mounted on $target, not $source"
      return
    fi
    if [ -n "$FSTAB_SOURCE" ] && ! is_source "$FSTAB_SOURCE" "$source"; then
      refused mount.foreign "$FSTAB has $FSTAB_SOURCE for $target, not $source"
      return
    fi
  fi
  # Several mounts may lie on top of each other.
  while [ -n "$MOUNTED_SOURCE" ] && [ "$attempts" -lt 8 ]; do
    mount_command mount.busy "$target cannot be unmounted" umount -- "$target" || return
    read_mount_point
    attempts=$((attempts + 1))
  done
  if [ -n "$FSTAB_SOURCE" ]; then set_fstab_line ''; fi
}

# mount_command CODE MESSAGE COMMAND...: runs COMMAND; a failure gets this code and message. Reads `seconds` of its
# caller.
mount_command() {
  local code="$1" message="$2"
  shift 2
  if watch "$seconds" - "$@"; then return 0; fi
  if [ "$RESULT" != timeout ]; then failed "$code" "$message" "$STATUS"; fi
  return 1
}

# check_way FOLDER: refuses a mount point if somebody other than root could lead us elsewhere while it is made.
check_way() {
  local existing="$1" real
  until [ -z "$existing" ] || [ -d "$existing" ]; do
    if [ -L "$existing" ]; then
      refused file.symlink "$existing is a symbolic link without a target"
      return
    fi
    existing=${existing%/*}
  done
  real=$(cd -P -- "${existing:-/}" && printf %s "$PWD") || {
    refused mount.failed "cannot enter ${existing:-/}"
    return
  }
  if [ "$real" != "${existing:-/}" ]; then
    refused file.symlink "the path $1 contains a symbolic link to $real"
    return
  fi
  # A folder that exists is only mounted over. In the last one before it, a name is made.
  if [ "$existing" != "$1" ]; then existing=${existing%/}/.; fi
  with_parents "$existing" root_only 1 || refused file.shared-parent "other users than root can change $UNSAFE"
}

# read_mount_point: sets the variables of the mount point, see core.sh. Of several mounts the last one counts, of several
# lines of FSTAB the first one, as for systemd.
read_mount_point() {
  local entry
  MOUNTED_SOURCE='' MOUNTED_TYPE='' MOUNTED_ROOT='' FSTAB_SOURCE='' FSTAB_FIELDS=''
  each_line "$(grep -aF -e " $target_field " /proc/self/mountinfo)" find_mounted
  if [ -e "$FSTAB" ]; then
    while IFS= read -r entry || [ -n "$entry" ]; do find_in_fstab "$entry"; done <"$FSTAB"
  fi
  # Some clients of FUSE show only their own name: `ceph-fuse` of the type `fuse.ceph-fuse`, for `fuse.ceph`.
  entry=${FSTAB_FIELDS#* * }
  if [ "$MOUNTED_TYPE" = "fuse.$MOUNTED_SOURCE" ] && [ "$MOUNTED_TYPE" = "${entry%% *}-fuse" ]; then
    MOUNTED_SOURCE=$FSTAB_SOURCE MOUNTED_TYPE=${entry%% *}
  fi
}
# find_mounted "ID PARENT DEVICE ROOT TARGET OPTIONS [OPTIONAL...] - TYPE SOURCE OPTIONS"
find_mounted() {
  local root
  set -f
  # shellcheck disable=SC2086 # Fields.
  set -- $1
  set +f
  if [ "${5-}" != "$target_field" ]; then return; fi
  root=$4
  shift 6
  while [ "${1--}" != - ]; do shift; done
  MOUNTED_ROOT=$root MOUNTED_TYPE=$2 MOUNTED_SOURCE=$3
}
find_in_fstab() {
  if [ -z "$FSTAB_SOURCE" ] && fstab_fields "$1"; then FSTAB_FIELDS=$REPLY FSTAB_SOURCE=${REPLY%% *}; fi
}
# fstab_fields LINE: the first four fields in REPLY, if it is a line for the target. Fails if not.
fstab_fields() {
  set -f
  # shellcheck disable=SC2086 # Fields.
  set -- $1
  set +f
  case ${1-} in '#'*) return 1 ;; esac
  clean_path "${2-}"
  [ "$REPLY" = "$target_field" ] || return 1
  REPLY="$1 $REPLY ${3-} ${4-}"
}

# clean_path PATH: the path in REPLY, without superfluous slashes and dots. systemd and mount read it so, too.
clean_path() {
  REPLY=$1
  while :; do
    case $REPLY in
      *//*) REPLY=${REPLY%%//*}/${REPLY#*//} ;;
      */./*) REPLY=${REPLY%%/./*}/${REPLY#*/./} ;;
      ?*/) REPLY=${REPLY%/} ;;
      */.) REPLY=${REPLY%.} ;;
      *) return 0 ;;
    esac
  done
}

# set_fstab_line LINE: makes LINE the only one for the target; removes all if LINE is empty. Other lines stay as they
# are.
set_fstab_line() {
  local new="$FSTAB.arcus-$NONCE" reload=yes
  # systemd learns of a new mount from the kernel, and of a new line at the next boot. It must read fstab again only
  # for a line that it already knows, or that has options for it: that runs all its generators, which takes a quarter
  # of a second of a processor.
  case $FSTAB_FIELDS,$1 in ,*x-systemd.*) ;; ,?*) reload=no ;; esac
  if ! create_fstab "$new" || ! replace_file "$FSTAB" ".arcus-$NONCE" print_fstab "$1"; then
    rm -f -- "$new"
    failed mount.failed "$FSTAB cannot be written"
    return
  fi
  if [ "$reload" = yes ] && [ -d /run/systemd/system ]; then timeout 60 systemctl daemon-reload </dev/null 3>&- 4>&-; fi
  return 0
}
# create_fstab NEW: creates NEW with the owner and mode of FSTAB.
create_fstab() {
  if [ -e "$FSTAB" ]; then cp -p -- "$FSTAB" "$1"; else true >"$1" && chmod 0644 "$1"; fi
}
# print_fstab LINE: FSTAB with LINE instead of the first line for the target. One printf, so that an error cannot be
# missed.
print_fstab() {
  local wanted="$1" text='' line
  if [ -e "$FSTAB" ]; then
    while IFS= read -r line || [ -n "$line" ]; do
      if fstab_fields "$line"; then
        line=$wanted wanted=''
        if [ -z "$line" ]; then continue; fi
      fi
      text="$text$line
"
    done <"$FSTAB" || return
  fi
  if [ -n "$wanted" ]; then text="$text$wanted
"; fi
  printf %s "$text"
}

# is_source FIELD SOURCE: whether a field of fstab or mountinfo names this source.
is_source() {
  unescape "$1"
  [ "$REPLY" = "$2" ] || [ "$(device_of "$REPLY")" = "$(device_of "$2")" ]
}
# device_of SOURCE: prints the device behind a label or link, and anything else as it is.
device_of() {
  local source="$1"
  case $source in
    UUID=* | LABEL=* | PARTUUID=* | PARTLABEL=*) source=$(findfs "$1" 2>/dev/null) || source=$1 ;;
  esac
  case $source in
    /*) readlink -f -- "$source" 2>/dev/null || printf %s "$source" ;;
    # GlusterFS: host:/volume is the same as host:volume. A final slash means nothing.
    *:/*)
      source=${source%%:/*}:${source#*:/}
      printf %s "${source%/}"
      ;;
    *) printf %s "$source" ;;
  esac
}
is_type() { [ "$1" = "$2" ] || [ "$1" = "fuse.$2" ] || [ "$1$2" = nfs4nfs ]; }

# shows_folder FOLDER: whether FOLDER is bind-mounted here. The source of such a mount is the device, so its root
# tells.
shows_folder() {
  [ -n "$MOUNTED_SOURCE" ] && [ -n "$MOUNTED_ROOT" ] && [ "$MOUNTED_ROOT" != / ] || return
  unescape "$MOUNTED_ROOT"
  case $1 in *"$REPLY") ;; *) return 1 ;; esac
}
