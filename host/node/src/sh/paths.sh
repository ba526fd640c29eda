# paths ID PATH...: what is at each path. Call this before the other functions, which read STAT.
paths() {
  local id="$1" path
  shift
  # NFS answers from its cache for up to a minute, unless a folder is opened. With the slash, nothing else is opened.
  for path; do true <"$path/"; done 2>/dev/null
  STAT=$(stat -L -c '=%f %s %u %g %U %G %n' -- "$@" 2>&1)
  say "$id" $? "$STAT"
  STAT="
$STAT
"
  TO_HASH='' FOLLOWED='' READ=''
}

# size_of PATH: the size of a regular file in REPLY, from STAT. Fails for anything else.
size_of() {
  local line
  case $STAT in *" $1
"*) ;; *) return 1 ;; esac
  line=${STAT%%" $1
"*}
  line=${line##*"
"}
  # The mode of a regular file begins with 8.
  case $line in =8*) ;; *) return 1 ;; esac
  REPLY=${line#* }
  REPLY=${REPLY%% *}
}

# enter_folder PATH: sets FOLDER and FILE, and enters the folder. A symbolic link is followed only if nobody but root
# can have made it: others could let root read a file for them. The reason of a failure is in REPLY.
enter_folder() {
  local path="$1" real
  FILE=./${path##*/} FOLDER=${path%/*}
  if cd -P -- "${FOLDER:-/}" 2>/dev/null && [ "$PWD" = "${FOLDER:-/}" ] && [ ! -L "$FILE" ]; then return 0; fi
  follow "$path" || return
  real=$REPLY
  if ! with_parents "$real" root_only 0; then
    REPLY="the path $path contains a symbolic link, and other users than root can change $UNSAFE"
    return 1
  fi
  FOLLOWED="$FOLLOWED
$path
$real"
  REPLY="$path changed while it was read"
  FILE=./${real##*/} FOLDER=${real%/*}
  cd -P -- "${FOLDER:-/}" && [ "$PWD" = "${FOLDER:-/}" ]
}

# is_same_file: whether stdin is still FILE in FOLDER, and not what somebody has put in its place.
is_same_file() {
  [ "$(readlink /proc/self/fd/0)" = "$FOLDER/${FILE#./}" ] || {
    echo "${FILE#./} changed while it was read"
    return 1
  }
}

# say_content ID SIZE: the first SIZE bytes of FILE as base64.
say_content() {
  local content
  content=$({ { is_same_file || exit; head -c "$2" | base64; } <"$FILE"; } 2>&1)
  say "$1" $? "$content"
}

# many_files ID BYTES FOLDERS PATH...: reads with one process the files that only root can change. The others are left
# to `one_file`. FOLDERS has all folders above them, one per line, parents first. The first part lists the files, and the
# second has the output of `head` as base64.
# shellcheck disable=SC3067 # dash, bash and BusyBox have it.
many_files() {
  local id="$1" bytes="$2" path content='' safe='
'
  each_line "$(with_lines "$3" exec stat -c '%u %a %n' -- 2>/dev/null)" add_safe_folder
  shift 3
  for path; do
    case $safe in *"
${path%/*}/
"*) if [ ! -L "$path" ] && [ -f "$path" ] && [ -O "$path" ] && [ -r "$path" ]; then READ="$READ
$path"; fi ;; esac
  done
  if [ -n "$READ" ]; then content=$(with_lines "$READ" exec head -v -c "$bytes" -- 2>/dev/null | base64); fi
  say "$id" 0 "$READ"
  say "$((id + 1))" 0 "$content"
}

# add_safe_folder "OWNER MODE PATH": adds the folder to `safe` of `many_files`, with a slash, if only root can change it
# and its parents. The mode of a symbolic link says that everybody can.
add_safe_folder() {
  local folder="${1#* * }"
  UNSAFE=''
  check_folder 0 "$1"
  [ -z "$UNSAFE" ] || return 0
  case $folder:$safe in /:* | *"
${folder%/*}/
"*) safe="$safe${folder%/}/
" ;; esac
}

# one_file ID BYTES PATH: the first BYTES of a file, unless `many_files` has read it. If that is not the whole file, its
# digest is needed too: see `digests`. A large file is not read for it.
one_file() {
  local id="$1" bytes="$2" path="$3" size
  size_of "$path" || return 0
  size=$REPLY
  # The kernel gives 0 or 4096 for its own files, so they can be longer than BYTES.
  case $path in /proc/* | /sys/*) size=$((bytes + 1)) ;; esac
  if is_large "$size"; then
    if stored_digest "$path" "$path"; then SUMS="$SUMS$REPLY  $path
"; fi
  elif [ "$bytes" = 0 ] || [ "$size" -gt "$bytes" ]; then
    TO_HASH="$TO_HASH
$path"
  fi
  if [ "$bytes" = 0 ]; then return 0; fi
  case "$READ
" in *"
$path
"*) return 0 ;; esac
  if enter_folder "$path"; then say_content "$id" "$bytes"; else say "$id" 40 "$REPLY"; fi
  cd /
}

# whole ID LIMIT PATH: the whole file. One byte more than LIMIT shows that it is too large.
whole() {
  size_of "$3" || return 0
  if enter_folder "$3"; then say_content "$1" $(($2 + 1)); else say "$1" 40 "$REPLY"; fi
  cd /
}

# followed ID: the symbolic links that were followed.
followed() { say "$1" 0 "$FOLLOWED"; }

# digests ID: SHA-256 of the files in TO_HASH, and the stored ones.
digests() {
  add_sums "$TO_HASH"
  say "$1" 0 "$SUMS"
}

# entries ID FOLDER: how many names are in it.
entries() {
  local count=0 entry
  if [ ! -d "$2" ]; then
    say "$1" 20 ''
    return
  fi
  if [ ! -r "$2" ] || [ ! -x "$2" ]; then
    say "$1" 13 ''
    return
  fi
  for entry in "$2"/* "$2"/.[!.]* "$2"/..?*; do
    if [ -e "$entry" ] || [ -L "$entry" ]; then count=$((count + 1)); fi
  done
  say "$1" 0 "$count"
}

# names ID FOLDER PREFIX: the time now, then time of change and path of each file whose name begins with PREFIX.
names() {
  local id="$1" found
  if [ ! -e "$2" ]; then
    say "$id" 0 ''
    return
  fi
  if [ ! -r "$2" ] || [ ! -x "$2" ]; then
    say "$id" 13 ''
    return
  fi
  set -- "$2"/"$3"*
  if [ ! -e "$1" ] && [ ! -L "$1" ]; then
    say "$id" 0 ''
    return
  fi
  found=$(
    date +%s
    stat -c '%Y %n' -- "$@" 2>/dev/null
  )
  say "$id" 0 "$found"
}

# kept ID PATH: a small file below STATE, as base64.
kept() {
  local content
  content=$({ base64 <"$2"; } 2>&1)
  say "$1" $? "$content"
}
