# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Saves each volume by itself. Then a list names the last complete snapshot of each. Only snapshots in a list count.

storage_lock=.arcus-backup.lock
# Seconds after which a run writes a list of what it has saved so far.
progress_interval=600

# Writes `paths`, with all that a backup must have, and `excluded`, with what does not belong to `.`.
find_paths() {
  # restic refuses an empty directory.
  (enter "$shared" && mkdir -p claims && volumes) >present || fail "cannot list the volumes in $shared"
  if ! placed_disks >>present; then
    is_complete=no
    sed -n 's|^\(claims/[^ ]*\).*|\1|p' before >>present
  fi
  # The folder of a claim must exist. If it is lost, its volume fails, and so keeps its last backup.
  sort -u present bound >paths
  sed "s|^|$shared/|" paths >excluded
  printf '%s\n' "$shared/.arcus*" "$shared/deleted-claims" >>excluded
  sed -n 's|^\(dump/[^ ]*\).*|\1|p' hooks >>paths
  echo . >>paths
}

# choose_paths AGE: writes `todo`, and `wanted` for the list. Fails if there is nothing to do.
choose_paths() {
  if [ $((now - ${full:-0})) -ge "$1" ] || [ "$1" = 0 ]; then
    full=$now
    tee todo <paths >wanted || exit 1
  else
    awk -v full="$full" '$3 < full { print $1 }' before >behind
    [ -s behind ] || return 1
    grep -xFf paths behind >todo || :
    awk -v full="$full" '$3 >= full { print $1 }' before | cat - todo >wanted || exit 1
  fi
}

# write_list TAG: volumes that this run has not saved keep their last complete snapshot. One of release 3 has all volumes.
# They also keep their dumps, although the pod can have another name by now.
write_list() {
  list
  cut -d ' ' -f 1 saved wanted | sort -ru >named
  awk -v limit=$((now + skew)) '
    FILENAME == "saved" { run[$1] = "run=" $2; facts[$1] = $3; next }
    FILENAME == "snapshots" {
      if ($5 == "volume") is_part[$4]
      if ($6 ~ /^path=dump\//) dump_tags[$4] = $0 " "
      if ($5 == "volumes" && $1 <= limit) { whole = $4; whole_time = $1 }
      if ((path = substr($6, 6)) in run && $7 == run[path]) new[path] = $4 "," $4 ":" facts[path]
      next
    }
    FILENAME == "members" {
      if ($3 in is_part && $4 <= limit) { old[$2] = $3 "," $3 ":" $5 ":" $6 ":" $7 ":" $8; time[$2] = $4 }
      next
    }
    { is_named[$0] }
    $0 in new { print "--tag=" new[$0]; next }
    $0 in old && time[$0] >= whole_time + 0 { print "--tag=" old[$0]; is_old[$0]; next }
    { print "--tag=" (whole == "" || /^dump\// ? "lacks" : whole) "=" $0 }
    END {
      for (dump in old) if (!(dump in is_named)) for (path in is_old) {
        if (time[dump] >= time[path] && index(dump_tags[substr(old[dump], 1, 8)], " of=" path " ")) { print "--tag=" old[dump]; break }
      }
    }' saved snapshots members named >tags
  # shellcheck disable=SC2046 # Plain words.
  restic "$lookup" backup --quiet --host "$cluster" --tag "$1,full=$full" $(cat tags) --stdin --stdin-filename volumes <named
}

# Saves the paths in `todo`.
save_paths() {
  run=$now-$$ begun=$(date -d "@$now" '+%F %T') noted_at=$now
  : >ran
  : >saved
  while read -r path; do
    if [ -s saved ] && [ $(($(date +%s) - noted_at)) -ge $progress_interval ]; then
      strictly write_list volume-progress </dev/null
      noted_at=$(date +%s)
    fi
    save_volume "$path" || is_complete=no
  done <todo
}

# save_volumes AGE: saves all volumes if the last run is older, else those that it has not saved.
save_volumes() {
  # Another node can be at work. Not every storage has locks.
  (enter "$shared")
  exec 8>>"$shared/$storage_lock"
  flock -w 3000 -E 99 8 2>/dev/null || [ $? != 99 ] || { [ "$1" != 0 ] && return 0; } || fail 'another node still saves the volumes'
  # No step of a restore takes that long.
  remove_downloads -mtime +1 2>/dev/null || :
  ask_kubernetes
  list
  found=$(last volumes) now=$(date +%s) is_complete=yes
  members_of "${found% *}" >before
  full=$(about "${found% *}" full)
  find_paths
  choose_paths "$1" || return 0
  save_paths
  [ -s saved ] || [ ! -s todo ] || exit 1
  write_list volume-list
  touch has-saved
  [ $is_complete = yes ]
}
