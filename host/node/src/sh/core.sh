# Functions that every script needs. `library.rs` joins the files of this folder, and `script.rs` adds the calls.
#
# Variables in capitals are shared; this is the list of them. Variables in lower case are local to a function; a
# helper that reads those of its caller says so. In `local name="$1"` the quotes matter: old versions of dash split
# the value.
#
# Set by script.rs, once:
#   NONCE          random number of this script; each frame begins with it
#   STATE          the cluster's folder on this node: lock, fencing token, jobs, secrets
#   FORMAT         newest format of the state on a node that this Arcus knows
#   RUNTIME_DIR    where TEMP_DIR is made: /run
#   FSTAB          /etc/fstab
#   TOKEN          fencing token of this run; 0: none
#   RUN            id of this run, as a file name
# This script's own files:
#   TEMP_DIR       temporary folder that only root can read; empty before `private`
#   OUTPUT         file with the output of the current task
#   POLICY_FILE    file that keeps packages from starting services; empty if there is none
#   MY_UID         the user that runs this; empty until `root_only` needs it
# The current task (task.sh):
#   TASK           its index
#   RESULT         done, failed, refused (nothing was changed), stale (not as expected), timeout, fenced
#   CODE           error code; after `stale` the digest that was found, after `fenced` the token
#   STATUS         exit status
#   MESSAGE        one sentence for the operator
#   KILL_IF_LOST   1: a command is killed when the connection is lost; 0: it continues to its end
# Return values of functions:
#   REPLY          text
#   UNSAFE         the folder for which `root_only` failed, or why it cannot be read
# The current file (write.sh, paths.sh); the current folder is the one that it is in:
#   FOLDER         absolute path of that folder; empty for /
#   FILE           path of the file from the current folder
#   NEW            name of the new file until it is renamed
# Files to read (paths.sh):
#   STAT           output of `stat` for all paths, with a newline at both ends
#   TO_HASH        paths whose digest is needed, one per line
#   READ           paths that `many_files` has read, one per line
#   SUMS           the digests that this script knows, as `sha256sum` prints them
#   FOLLOWED       pairs of lines: a symbolic link that was followed, and the file it leads to
# Parallel probes (slow.sh):
#   PROBE_PIDS PROBE_IDS PROBE_COUNT
# Parallel queries (query.sh):
#   QUERIES        number of those whose answer was not sent yet
# What `services` and `mounts` collect, one path per line:
#   UNIT_FILES     files that systemd has read for the units
#   LOCAL_MOUNTS NETWORK_MOUNTS
# A mount point as it is now, all fields with octal escapes (mount.sh):
#   MOUNTED_ROOT MOUNTED_TYPE MOUNTED_SOURCE   in /proc/self/mountinfo; empty: not mounted
#   FSTAB_SOURCE FSTAB_FIELDS                  in FSTAB: its source, and its first four fields; empty: no line
#
# File descriptors: 3 goes to the local machine, 4 comes from it. A child that may outlive its task gets neither.

# start: prepares the shell, and greets.
start() {
  # A .bashrc with `exec zsh` runs this script in the wrong shell.
  if [ -n "${ZSH_VERSION-}" ] && [ "${ZSH_NAME-}" != sh ]; then
    echo 'this is zsh, not sh' >&2
    exit 65
  fi
  TEMP_DIR='' POLICY_FILE='' MY_UID='' PROBE_PIDS='' PROBE_IDS='' PROBE_COUNT=0 QUERIES=0 SUMS=''
  exec 3>&1 4<&0
  set -u
  umask 077
  cd / || exit 72
  unset ENV BASH_ENV IFS CDPATH
  trap clean_up 0
  trap 'exit 70' HUP INT TERM PIPE
  # The first frame starts on a line of its own, whatever a login shell has printed.
  printf '\n' >&3
  frame h 0 0 ''
}

# check_format: ends the script if the state on this node is newer or has no valid version. No version means 1.
check_format() {
  read_line "$STATE/format"
  case $REPLY in
    "$FORMAT") return 0 ;;
    '') [ -s "$STATE/format" ] || return 0 ;;
    0* | *[!0-9]* | ??????????*) ;;
    *)
      [ "$REPLY" -gt "$FORMAT" ] || return 0
      frame f 2 0 "$STATE has format $REPLY, and this Arcus reads formats up to $FORMAT"
      exit 0
      ;;
  esac
  frame f 3 0 "$STATE/format does not contain a version"
  exit 0
}

# finish: the last frame, and the end.
finish() {
  clean_up
  TEMP_DIR='' POLICY_FILE=''
  frame e 0 0 ''
  exit 0
}

clean_up() {
  # After a lost connection, queries still write to TEMP_DIR until they end.
  [ "$QUERIES" = 0 ] || wait
  [ -z "$TEMP_DIR" ] || rm -rf -- "$TEMP_DIR"
  [ -z "$POLICY_FILE" ] || rm -f -- "$POLICY_FILE"
}

# frame KIND INDEX STATUS TEXT: sends one frame; frames.rs reads it.
frame() { printf '@%s %s %s %s %s\n%s\n' "$NONCE" "$1" "$2" "$3" "${#4}" "$4" >&3; }

# say ID STATUS TEXT: sends a part of an answer. STATUS 20: what the probe asks for does not exist. 13: no permission
# to find out. Others above 0: a command failed, and TEXT is its error.
say() { frame a "$1" "$2" "$3"; }

# say_file ID FILE [SIZE]: sends FILE as a part of an answer.
say_file() {
  local size=0
  if [ -s "$2" ]; then size=${3:-$(wc -c <"$2")}; fi
  printf '@%s a %s 0 %s\n' "$NONCE" "$1" "$size" >&3
  if [ "$size" -gt 0 ]; then head -c "$size" "$2" >&3; fi
  printf '\n' >&3
}

# private: makes TEMP_DIR, unless there is one.
private() {
  local parent
  [ -z "$TEMP_DIR" ] || return 0
  for parent in "$RUNTIME_DIR" /run /dev/shm /tmp; do
    if TEMP_DIR=$(mktemp -d "$parent/arcus.XXXXXXXXXX" 2>/dev/null); then
      OUTPUT=$TEMP_DIR/out
      return 0
    fi
  done
  TEMP_DIR=''
  frame f 1 0 "no folder of its own can be made in $RUNTIME_DIR, /run, /dev/shm or /tmp"
  exit 72
}

# read_line FILE: the first line of FILE in REPLY; empty if it cannot be read. Fails if there is no line.
read_line() {
  REPLY=''
  { IFS= read -r REPLY <"$1"; } 2>/dev/null || [ -n "$REPLY" ]
}

# uptime_s: the machine's uptime in REPLY, in seconds.
uptime_s() {
  read_line /proc/uptime
  REPLY=${REPLY%%.*}
  REPLY=${REPLY:-0}
}

# each_line TEXT COMMAND...: calls COMMAND for each line of TEXT, with the line as its last argument.
each_line() {
  local text="$1" line
  shift
  IFS='
'
  set -f
  for line in $text; do
    unset IFS
    "$@" "$line"
  done
  unset IFS
  set +f
}

# with_lines TEXT COMMAND...: calls COMMAND once, with all lines of TEXT as its last arguments. In `$(with_lines …)`,
# `exec` before a program saves a process.
with_lines() {
  local text="$1"
  shift
  IFS='
'
  set -f
  # shellcheck disable=SC2086 # Lines.
  set -- "$@" $text
  unset IFS
  set +f
  "$@"
}

# unescape FIELD: a field of fstab or /proc/self/mounts in REPLY, without octal escapes.
unescape() {
  REPLY=$1
  case $1 in *\\*) REPLY=$(printf %b "$(printf %s "$1" | sed 's/\\/&0/g')") ;; esac
}

# with_parents PATH COMMAND...: calls COMMAND once, with all folders above PATH as its last arguments.
with_parents() {
  local folder="${1%/*}"
  shift
  while [ -n "$folder" ]; do
    set -- "$@" "$folder"
    folder=${folder%/*}
  done
  "$@" /
}

# follow PATH [write]: PATH without symbolic links in REPLY, or why a link is not followed. Only root must be able to
# change a link. With `write` it must also be in a folder of the system: elsewhere a container may have made it as root.
follow() {
  local rest="$1/" real='' name target count=0
  while [ -n "$rest" ]; do
    name=${rest%%/*} rest=${rest#*/}
    case $name in
      '' | .) continue ;;
      ..) real=${real%/*} ;;
      *) real=$real/$name ;;
    esac
    if [ ! -L "$real" ]; then continue; fi
    REPLY="$real is a symbolic link"
    if ! with_parents "$real" root_only 0; then
      REPLY="$REPLY, and other users than root can change $UNSAFE"
      return 1
    fi
    case ${2-}${real%/*} in
      write | write/etc | write/etc/* | write/opt | write/srv) ;;
      write/usr | write/usr/local | write/var | write/var/lib) ;;
      write*)
        REPLY="$REPLY outside the system's folders"
        return 1
        ;;
    esac
    count=$((count + 1))
    target=$(readlink -- "$real") && [ "$count" -le 40 ] || return 1
    case $target in /*) real='' ;; *) real=${real%/*} ;; esac
    rest=$target/$rest
  done
  REPLY=$real
}

# root_only STICKY FOLDER...: whether only root can replace what is in these folders. UNSAFE is a folder where others
# can. With STICKY 1, a folder like /tmp is accepted: others can add names there, but not replace those of root.
root_only() {
  local sticky="$1" found
  shift
  UNSAFE=''
  found=$(stat -L -c '%u %a %n' -- "$@" 2>&1) || {
    UNSAFE=$found
    return 1
  }
  each_line "$found" check_folder "$sticky"
  [ -z "$UNSAFE" ]
}
# check_folder STICKY "OWNER MODE PATH"
check_folder() {
  local owner="${2%% *}" rest="${2#* }"
  if [ "$owner" != 0 ] && [ "$owner" != "${MY_UID:=$(id -u)}" ]; then UNSAFE=${rest#* }; fi
  case $1${rest%% *} in
    11???) ;;
    *[2367] | *[2367]?) UNSAFE=${rest#* } ;;
  esac
}
