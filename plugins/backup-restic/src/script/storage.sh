# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Finds volumes in the shared directory, and in the place for disks, which has the same layout.

# The folders of the shared directory whose entries are volumes: the agent's, kubeadm's and Rainbond's.
parents='claims volumes rainbond'
# In each of the two: what a restore has not finished.
work=.arcus-restore

# Prints the place for disks, if there is one. A migration takes it out of fstab, and only the next apply out of the settings.
place_for_disks() {
  place=$(setting disks)
  if ! is_listed "$shared" /etc/fstab || is_listed "$place" /etc/fstab /proc/mounts; then echo "$place"; fi
}
# is_listed MOUNT-POINT FILE...
is_listed() {
  point=$1
  shift
  grep -qsE "^[^#[:space:]]+[[:space:]]+${point}[[:space:]]" "$@"
}

# enter DIRECTORY: from then on, relative paths stay in this mount, and fail if it ends.
enter() {
  # `cd` would wait for ever for a server that is gone.
  timeout 60 stat -f "$1" >/dev/null || fail "$1 does not answer"
  cd "$1" || fail "cannot enter $1"
  [ "$(setting mounted)" = no ] || timeout 30 mountpoint -q . || fail "$1 is not mounted"
}

# Prints the volumes below the current directory. A file in `claims` is a disk. Folders with unusual names belong to the rest.
volumes() {
  for parent in $parents; do
    names=$(find . -mindepth 1 -maxdepth 1 -name "$parent" -type d) || return 1
    [ -z "$names" ] || names=$(find "$parent" -mindepth 1 -maxdepth 1 \( -type d -o -type f -path 'claims/*' \) -regex '[a-z]*/[A-Za-z0-9][A-Za-z0-9._-]*') || return 1
    [ -z "$names" ] || echo "$names"
  done
}

has_files() {
  [ -e "$1" ] || [ -L "$1" ] || return 1
  first=$(find "$1" ! -type d -print -quit) || fail "cannot read $PWD/$1"
  [ -n "$first" ]
}

# Prints the volumes in the place for disks.
placed_disks() { [ -z "$disks" ] || (enter "$disks" && volumes); }

# enter_volume PATH: enters the directory that has this volume. A disk in the shared directory wins, as for the agent.
enter_volume() {
  enter "$shared"
  case $disks,$1 in ?*,claims/*) ;; *) return 0 ;; esac
  [ ! -f "$1" ] || return 0
  # While the place is away, an empty folder can stand for a disk in it.
  if (enter "$disks" && [ ! -f "$1" ]) 2>/dev/null; then return 0; fi
  if ! (enter "$disks") 2>/dev/null && has_files "$1"; then return 0; fi
  enter "$disks"
}

# walk PATH ACTION...: runs `find` on a volume. `.` is all that is no volume.
walk() {
  [ "$1" = . ] || { find "$@"; return; }
  shift
  any="\./($(echo "$parents" | tr ' ' '|'))"
  find . -mindepth 1 -regextype posix-extended \( -path './.arcus*' -o -path ./deleted-claims -o \
    -regex "$any/[A-Za-z0-9][A-Za-z0-9._-]*" \( -type d -o -path './claims/*' \) \) -prune -o -regex "$any" -o "$@"
}

# has_acls PATH: only `ls` can tell on every node.
has_acls() {
  # This is how GlusterFS mounts without ACLs. A walk is slow there.
  ! findmnt --target . --types fuse.glusterfs --options default_permissions >/dev/null || return 1
  walk "$1" -exec ls -dnq {} + 2>/dev/null | grep -q '^.\{10\}+'
}

# remove_downloads [TEST...]: only those that pass these tests of `find`.
remove_downloads() {
  for root in "$shared" $disks; do
    (enter "$root" && find . -maxdepth 1 -name $work "$@" -exec rm -rf {} +) || return 1
  done
}
