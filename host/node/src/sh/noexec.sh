# Starts programs on a file system that is mounted with `noexec`, as /var/lib is on hardened systems.

# A script gets its interpreter. Another program runs as a copy, which loses its name before it starts.
# shellcheck disable=SC2016 # A program for `sh -c`.
WITHOUT_EXEC='line=$(head -c 200 "$0" | tr -d "\000" | head -n 1)
case $line in "#!"*) exec ${line#??} "$0" "$@" ;; esac
copy=$(mktemp /usr/local/.arcus-XXXXXXXX) || exit 126
if ! cp "$0" "$copy" || ! chmod 700 "$copy"; then rm "$copy"; exit 126; fi
exec 3<"$copy"
rm "$copy"
exec /proc/self/fd/3 "$@"'

# is_on_noexec PROGRAM: its mode allows running it, but the kernel does not.
is_on_noexec() {
  case $1 in
    /usr/* | [!/]*) false ;;
    # The `test -x` of BusyBox reads only the mode.
    *) [ -n "$(find -L "$1" -prune -type f -perm -100 ! -executable 2>/dev/null)" ] ;;
  esac
}

# launch COMMAND...
launch() {
  if is_on_noexec "$1"; then set -- sh -c "$WITHOUT_EXEC" "$@"; fi
  "$@"
}
