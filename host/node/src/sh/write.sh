# Files and folders whose content Arcus sends. A file is written beside its place and renamed.

# write_file NAME=VALUE...: writes a file. The names are:
#   path mode owner group
#   id                 names the path in the node's notes
#   feed size sha256   a function that prints the content; what it must print
#   original           a file that marks that the old content was kept once; `-` to keep nothing
#   written            a file for the digest of the new content; `-`: only a part of it is from the plan
#   expect             what must be there now: the SHA-256 of a file, `absent` or `any`
#   shared             1: others than root may change the folder
write_file() {
  local version='' "$@"
  real_path "$path" || return
  path=$REPLY
  enter_parent "$path" "$shared" || return
  if [ -L "$FILE" ]; then
    refused file.symlink "$path is a symbolic link"
    return
  fi
  is_expected "$expect" || return
  enter_private_folder || return
  place
  leave_private_folder
}

# real_path PATH: PATH without symbolic links in REPLY. Refuses those that others can have made.
real_path() {
  follow "$1" write || refused file.symlink "$REPLY: use a bind mount instead"
}

# enter_parent PATH SHARED: sets FOLDER and FILE, and enters the folder. Refuses symbolic links in the way to it and,
# unless SHARED is 1, folders that others than root can change.
enter_parent() {
  FILE=./${1##*/} FOLDER=${1%/*}
  if ! cd -P -- "${FOLDER:-/}" 2>/dev/null; then
    refused file.no-parent "the folder ${FOLDER:-/} does not exist, or cannot be entered"
    return
  fi
  if [ "$PWD" != "${FOLDER:-/}" ]; then
    refused file.symlink "the path ${FOLDER:-/} contains a symbolic link to $PWD"
    return
  fi
  if [ "$2" = 0 ] && ! with_parents "$1" root_only 1; then
    case $UNSAFE in
      /*) refused file.shared-parent "other users than root can change $UNSAFE" ;;
      *) refused file.no-parent "$UNSAFE" ;;
    esac
  fi
}

# enter_private_folder: sets NEW. In a shared folder, the new file is written in a folder of root's own: otherwise
# somebody could replace it with a link, and the target of the link would get the owner and mode. Reads the variables
# of `write_file`.
enter_private_folder() {
  NEW=.arcus-$NONCE-$TASK
  if [ "$shared" = 0 ]; then
    if is_large "$size"; then
      # A node that lost its power may still have several GB of an earlier attempt.
      rm -f -- ./.arcus-"$sha256"-*
      NEW=.arcus-$sha256-$NONCE
    fi
    return 0
  fi
  if mkdir -m 0700 -- "./$NEW" && cd -P -- "./$NEW" && [ "$PWD" = "$FOLDER/$NEW" ] &&
    [ "$(stat -c '%u %a' .)" = "$(id -u) 700" ]; then
    FILE=.$FILE
    return 0
  fi
  cd /
  refused file.shared-parent "cannot create a private folder in ${FOLDER:-/}: another process may be changing it"
}
# leave_private_folder: removes it, and returns the status of the command before.
leave_private_folder() {
  local status="$?"
  if [ "$shared" != 0 ]; then cd -P .. && rmdir -- "./$NEW" 2>/dev/null; fi
  cd /
  return "$status"
}

# is_expected EXPECT: whether FILE is what the plan was made for. If not, the task is stale. Reads `path` of its
# callers.
is_expected() {
  local digest=''
  if [ -L "$FILE" ]; then
    digest='link'
  elif [ -e "$FILE" ]; then
    if [ ! -f "$FILE" ]; then
      refused file.not-a-file "${FILE##*/} exists, but is not a file"
      return
    fi
    if [ "$1" = any ]; then return 0; fi
    if stored_digest "$FILE" "$path"; then
      digest=$REPLY
    else
      digest=$(sha256sum <"$FILE") || {
        failed file.failed "cannot read ${FILE##*/}"
        return
      }
      digest=${digest%% *}
    fi
  fi
  case $1 in
    any | "$digest") return 0 ;;
    absent) [ -n "$digest" ] || return 0 ;;
  esac
  RESULT=stale CODE=${digest:--} STATUS=1 MESSAGE=''
  return 1
}

# place: writes NEW and renames it to FILE. This function and the next eight read the variables of `write_file`.
place() {
  if has_content; then
    keep_original && set_owner "$FILE"
  else
    write_new && keep_original && keep_for_reset && record_digest && flush_task && rename_new
  fi || {
    rm -f -- "./$NEW" "./$NEW.o"
    return 1
  }
  set_selinux_label "$FILE"
  if is_large "$size"; then store_digest; fi
}

# has_content: whether FILE is large and already has the content, so that nobody needs to send it. Sets `version`.
has_content() {
  if ! is_large "$size" || [ "$shared" != 0 ] || [ ! -f "$FILE" ]; then return 1; fi
  version_of "$FILE"
  version=$REPLY
  if [ "${version%% *}" != "$size" ]; then return 1; fi
  stored_digest "$FILE" "$path" || REPLY=$(sha256sum <"$FILE")
  [ "${REPLY%% *}" = "$sha256" ]
}

# store_digest: stores the digest of FILE. It had this digest as `version`: a later change makes the line invalid.
store_digest() {
  { mkdir -p -m 0700 "$STATE" && replace_file "$STATE/digests" .new print_digests; } ||
    failed state.failed "cannot write $STATE/digests"
}
print_digests() {
  local line
  if [ -e "$STATE/digests" ]; then
    while IFS= read -r line; do
      case $line in *" $path") ;; *) printf '%s\n' "$line" ;; esac
    done <"$STATE/digests"
  fi
  printf '%s %s %s\n' "$version" "$sha256" "$path"
}

# write_new: writes the content to NEW, compares its digest, and sets owner and mode. Sets `version` of a large file.
write_new() {
  local status digest
  # Better now than after hours of sending.
  if is_large "$size" && [ "$(($(stat -f -c '%a * %S' .)))" -lt "$size" ]; then
    failed node.no-space "$path needs $((size / 1048576)) MiB, and the disk has less free space"
    return
  fi
  set -C
  "$feed" "$size" >"./$NEW"
  status=$?
  set +C
  if [ "$status" != 0 ]; then
    # Not every shell names the reason. As long as the partial file exists, a full disk is still full.
    case $(stat -f -c '%a %d' .) in
      '0 '* | *' 0') failed node.no-space "$path cannot be written: no space left on the device" "$status" ;;
      *) failed file.failed "$path cannot be written" "$status" ;;
    esac
    return
  fi
  digest=$(sha256sum <"./$NEW")
  if [ "${digest%% *}" != "$sha256" ]; then
    failed file.failed "the content of $path was damaged on the way to the node"
    return
  fi
  if is_large "$size"; then
    version_of "./$NEW"
    version=$REPLY
  fi
  set_owner "./$NEW"
}

# set_owner FILE: sets owner and mode.
set_owner() {
  if ! give_to "$owner:$group" "$1" || ! chmod -- "$mode" "$1"; then
    failed file.failed "cannot change the owner of $path to $owner:$group"
  fi
}

# give_to OWNER:GROUP PATH: runs `chown`, unless root has the path and keeps it.
# shellcheck disable=SC3067 # dash, bash and BusyBox have it.
give_to() {
  if [ "$1" = root:root ] && [ -O / ] && [ -G / ] && [ -O "$2" ] && [ -G "$2" ]; then return 0; fi
  chown -- "$1" "$2"
}

# keep_original: copies the old file to FILE.arcus-original, once. The mark is set even if there was no file to keep,
# because the next one is ours.
keep_original() {
  if [ "$original" = - ] || [ -e "$original" ]; then return 0; fi
  mkdir -p -m 0700 "${original%/*}" || {
    failed state.failed "cannot create ${original%/*}"
    return
  }
  if [ -e "$FILE" ] && [ ! -e "$FILE.arcus-original" ] && [ ! -L "$FILE.arcus-original" ]; then
    if ! cp -a -- "$FILE" "./$NEW.o" || ! mv -nT -- "./$NEW.o" "$FILE.arcus-original"; then
      failed file.failed "cannot keep the original of $path"
      return
    fi
  fi
  # Not `:`, which would end dash if the file cannot be made.
  true >"$original" || failed state.failed "cannot create $original"
}

keep_for_reset() { note_file || failed state.failed "cannot note the change of $path in $STATE"; }

# record_digest: FILE is ours while it has this digest. Before the rename: if that fails, the digest does not fit.
record_digest() {
  if [ "$written" = - ]; then return 0; fi
  if { [ -d "${written%/*}" ] || mkdir -p -m 0700 "${written%/*}"; } && printf '%s\n' "$sha256" >"$written"; then
    return 0
  fi
  failed state.failed "cannot write to ${written%/*}"
}

# rename_new: puts NEW into the place of FILE, if that is still what the plan was made for.
rename_new() {
  is_expected "$expect" || return
  if [ "$expect" = absent ]; then
    # A hard link never replaces a file that somebody has just made.
    if ! ln -T -- "./$NEW" "$FILE"; then
      RESULT=stale CODE=- STATUS=1
      return 1
    fi
    rm -f -- "./$NEW"
  elif ! move_over "./$NEW" "$FILE" "$path"; then
    failed file.failed "cannot replace $path"
  fi
}

set_selinux_label() {
  if [ -e /sys/fs/selinux/enforce ] && command -v restorecon >/dev/null; then restorecon -- "$1"; fi
}

# streamed SIZE: prints SIZE bytes that it asks the local machine for. The `feed` of a large file.
streamed() {
  frame w "$TASK" 0 ''
  head -c "$1" <&4
}

# remove_file PATH EXPECT SHARED
remove_file() {
  local path="$1" expect="$2"
  if [ ! -e "$path" ] && [ ! -L "$path" ] && [ ! -d "${path%/*}/" ]; then return; fi
  real_path "${path%/*}" || return
  path=$REPLY/${path##*/}
  enter_parent "$path" "$3" || return
  if [ -e "$FILE" ] || [ -L "$FILE" ]; then
    if [ "$expect" != any ] || [ ! -L "$FILE" ]; then is_expected "$expect" || return; fi
    rm -f -- "$FILE" || {
      failed file.failed "cannot remove $path"
      return
    }
  fi
  cd /
}

# make_directory PATH MODE OWNER GROUP SHARED
make_directory() {
  local path mode="$2" owner="$3:$4"
  real_path "$1" || return
  path=$REPLY
  enter_parent "$path" "$5" || return
  if [ -L "$FILE" ]; then
    refused file.symlink "$path is a symbolic link"
    return
  fi
  if [ ! -d "$FILE" ]; then
    if [ -e "$FILE" ]; then
      refused file.not-a-directory "$path exists, but is not a directory"
      return
    fi
    note_installed directory "$path"
    mkdir -m 0700 -- "$FILE" || {
      failed file.failed "cannot create $path"
      return
    }
  fi
  if ! cd -P -- "$FILE" || [ "$PWD" != "$path" ]; then
    failed file.failed "another process replaced $path"
    return
  fi
  if ! give_to "$owner" . || ! chmod -- "$mode" .; then
    failed file.failed "cannot change the owner of $path to $owner"
    return
  fi
  set_selinux_label .
  cd /
}
