# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Saves one volume, and decides on its mark. These functions run where `set -e` has no effect.

# snapshot ARGUMENT...: succeeds only if restic has read every file that still exists.
snapshot() {
  status=0
  restic "$lookup" backup --quiet --host "$cluster" "$@" 2>"$notes/unread" </dev/null || status=$?
  [ $status != 0 ] || return 0
  grep -v -e ': no such file or directory$' -e '^Warning: at least one source file' "$notes/unread" >&2 && return 1
  [ $status = 3 ] && grep -q ': no such file or directory$' "$notes/unread"
}

# read_disk PATH OPTION...: the agent reads the files on the node that has mounted the disk.
read_disk() {
  name=${1#claims/} bytes=$(stat -c %s "$1") || return 1
  shift
  { /usr/local/bin/arcus-agent export "$name" </dev/null && echo 0 >"$notes/ended" || echo $? >"$notes/ended"; } | also measure_archive |
    restic "$lookup" backup --quiet --host "$cluster" "$@" --tag "bytes=$bytes" --tag disk --stdin --stdin-filename files.tar >&2 || return 1
  case $(cat "$notes/ended") in 0) change=- ;; 3) change=changed ;; *) fail 'the agent has not sent all files' ;; esac
  read -r kib _ <"$notes/seen" || return 1
  echo "$change $((kib < bytes / 1024 ? kib : bytes / 1024)):-"
}

# read_folder PATH OPTION...
read_folder() {
  name=$1 excluded=/dev/null acls=-
  shift
  [ "$name" != . ] || excluded=$notes/excluded
  # The time of the start, by the clock of the storage.
  touch "$storage_lock"
  snapshot "$@" --exclude-file "$excluded" "$name" >&2 && ls -d "$name/." >/dev/null || return 1
  if has_acls "$name"; then acls=acls; fi
  { walk "$name" -printf '%k %n %y\n' -newercc "$storage_lock" -printf 'changed\n' && [ "$status" = 0 ] || echo changed; } |
    awk -v acls=$acls -v change=- 'NF == 1 { change = $1 } $2 { kib += $3 == "d" ? $1 : $1 / $2 }
      END { printf "%s %.0f:%s\n", change, kib, acls }'
}

# read_volume PATH RUN: stores a snapshot. Prints `changed` or `-`, and KIB:ACLS.
read_volume() {
  enter_volume "$1"
  set -- "$1" --tag "volume,path=$1,run=$2" --time "$begun"
  if [ -f "$1" ]; then read_disk "$@"; else read_folder "$@"; fi
}

# earlier PATH: prints MARK:HOOK of its last backup.
earlier() { awk -v path="$1" '$1 == path { print $4 ":" $5 }' before; }

# Whether a hook belongs to this volume, although no running pod has one.
misses_hook() {
  [ -z "$(pods_of "$1" waits)" ] || return 0
  [ "$1" != . ] && [ -z "$(pods_of "$1" none)" ] && earlier "$1" | grep -q :hook
}

# prepare PATH: runs the hooks of its pods. Sets `hook` and `mark`.
prepare() {
  hook=- mark=-
  pods_of "$1" >due-hooks
  while read -r namespace pod; do
    hook=hook said=$(hook_result)
    case $said in -) ;; unproven) mark=unproven ;; *) fail "${said#error: }" ;; esac
  done <due-hooks
  # The program of a plugin has dumped its data.
  if tags_of "$(last kubernetes | cut -d ' ' -f 1)" | grep -qxF "covers=$1"; then hook=hook; fi
  if [ $hook = - ] && misses_hook "$1"; then hook=hook mark=no-hook; fi
}

# try_volume PATH: adds PATH RUN MARK:HOOK:KIB:ACLS to the file `saved`. The last line of a path counts.
try_volume() {
  prepare "$1"
  case $1 in dump/*) return 0 ;; esac
  found=$(read_volume "$1" "$run") || return 1
  [ $hook = hook ] || mark=${found% *}
  echo "$1 $run $mark:$hook:${found#* }" >>saved
  # A volume that always changes is not read twice every time.
  if [ "$mark" = changed ] && [ "$(earlier "$1")" != changed:- ] && found=$(read_volume "$1" "$run-again"); then
    echo "$1 $run-again ${found% *}:-:${found#* }" >>saved
  fi
}

# was_deleted PATH: whether both the volume and its claim have gone since this run began.
was_deleted() {
  case $1 in . | dump/*) return 1 ;; esac
  (enter "$shared" && volumes && placed_disks) >still-present 2>/dev/null && ! grep -qxF "$1" still-present || return 1
  ask_kubernetes
  ! grep -qxF "$1" bound
}

save_volume() {
  said=$(try_volume "$1" 2>&1 </dev/null) && return 0
  if was_deleted "$1" </dev/null; then
    grep -vxF "$1" wanted >still-wanted
    mv still-wanted wanted
    return
  fi
  printf '%s\n' "error: $1 is not saved: ${said#error: }" | head -n 1 >&2
  return 1
}
