# replace_file FILE SUFFIX COMMAND...: replaces FILE with the output of COMMAND: written to FILE+SUFFIX, then renamed,
# so that others read the old or the new content and never a part. Owner and mode are those of FILE+SUFFIX, if it
# exists. This is for content that is made on the node. For content that Arcus sends, `write_file` also compares
# digests.
replace_file() {
  local file="$1" new="$1$2"
  shift 2
  # COMMAND fails on a full disk, but the printf of dash does not name the reason. `tee` does.
  if { { "$@" >"$new"; } 2>/dev/null || "$@" | tee "$new" >/dev/null; } && flush "${file%/*}" &&
    move_over "$new" "$file" "$file"; then
    return 0
  fi
  rm -f -- "$new"
  return 1
}

# move_over NEW FILE PATH: renames NEW to FILE, whose absolute path is PATH. A mount point, such as /etc/hosts in a
# container, cannot be replaced: it gets the content, owner and mode of NEW.
move_over() {
  local written=no
  if mv -fT -- "$1" "$2"; then return 0; fi
  if cut -d ' ' -f 5 /proc/self/mountinfo | grep -qxF -- "$3" && cp -p -- "$2" "$1.old"; then
    if cp -p -- "$1" "$2"; then written=yes; else cp -p -- "$1.old" "$2"; fi
  fi
  rm -f -- "$1" "$1.old"
  [ "$written" = yes ]
}
