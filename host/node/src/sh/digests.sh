# Digests of large files that Arcus wrote. With them, a plan compares several GB without reading them. As in
# copy-tree/remember.sh, a digest is valid as long as the file keeps its size, time and inode. STATE/digests has one
# line for each file: SIZE TIME INODE SHA256 PATH.

# is_large SIZE: whether a file is too large to be read for a plan: more than 64 MiB.
is_large() { [ "$1" -gt 67108864 ]; }

# add_sums PATHS: adds the digests of these files, one per line, to SUMS. Programs are large, so each is read only once.
add_sums() {
  local missing=''
  each_line "$1" add_missing
  [ -z "$missing" ] || SUMS="$SUMS$(with_lines "$missing" exec sha256sum -- 2>/dev/null)
"
}
add_missing() {
  case $SUMS in *"  $1
"*) ;; *) missing="$missing
$1" ;; esac
}

# version_of FILE: its size, time of change and inode in REPLY. Owner and mode do not matter.
version_of() { REPLY=$(stat -L -c '%s %.9Y %i' -- "$1" 2>/dev/null); }

# stored_digest FILE PATH: the digest of FILE in REPLY, if it is stored for PATH and still valid.
stored_digest() {
  local line
  [ -r "$STATE/digests" ] || return 1
  while IFS= read -r line; do
    # Most files have no line, and then need no process.
    case $line in *" $2") version_of "$1" ;; *) continue ;; esac
    case $line in
      "${REPLY:--} "*)
        line=${line#"$REPLY "}
        REPLY=${line%% *}
        return 0
        ;;
    esac
  done <"$STATE/digests"
  return 1
}
