# Notes what Arcus adds to the node, so that `arcus reset` can undo it. docs/reference/stored-formats.md describes the notes.

# is_noted LINE: whether a note begins with these words. The last such note is in REPLY.
is_noted() {
  local line found=''
  if [ -e "$STATE/installed" ]; then
    while IFS= read -r line; do
      case "$line " in "$1 "*) found=$line ;; esac
    done <"$STATE/installed"
  fi
  REPLY=$found
  [ -n "$found" ]
}

# keeps_notes: only a run with the lock changes the node for good. A check removes its files itself.
keeps_notes() { [ "$TOKEN" != 0 ] && [ -d "$STATE" ]; }

# note_installed WORD...: call it before the change.
note_installed() {
  ! keeps_notes || printf '%s\n' "$*" >>"$STATE/installed"
}

# note_file: notes that FILE gets new content, and keeps the content that others gave it. Reads the variables of
# `write_file`.
note_file() {
  local name="$id" ours=''
  if ! keeps_notes; then return 0; fi
  if is_noted "file $name"; then
    ours=${REPLY#"file $name "}
    ours=${ours%% *}
    # Others have edited the rest of the file since. The copy lacks that, so it must never return.
    if [ "$written" = - ] && [ "$ours" != "$expect" ] && [ "$ours" != "$sha256" ]; then
      note_installed file "$name" edited "$path"
      return
    fi
  elif [ -e "$written" ]; then
    # An earlier release wrote it, and noted nothing.
    return 0
  elif [ -e "$FILE" ]; then
    mkdir -p -m 0700 "$STATE/replaced" && cp -a -- "$FILE" "$STATE/replaced/$name" || return
  fi
  note_installed file "$name" "$sha256" "$path"
}
