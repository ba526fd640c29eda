# flush [FOLDER...]: writes all changes in the system's file systems, and in those of these folders, to the disk.
# Not `sync` alone, which would also wait for a network mount whose server is gone.
flush() {
  local folder
  for folder; do
    shift
    if [ -d "$folder" ]; then set -- "$@" "$folder"; fi
  done
  set -- / /etc /usr /var/lib "$@"
  # The `sync` of CentOS 7 has no `-f`, but its yum needs Python.
  sync -f -- "$@" 2>/dev/null ||
    python -c 'import ctypes, os, sys; sys.exit(any(ctypes.CDLL(None).syncfs(os.open(it, 0)) for it in sys.argv[1:]))' \
      "$@" 2>/dev/null
}
