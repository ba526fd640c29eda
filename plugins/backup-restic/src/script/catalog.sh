# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Reads the list of snapshots. The README describes their tags.

# Writes three files, the oldest backup first: `snapshots`, with lines SECONDS DATE TIME ID TAG..., and `members` and
# `catalog`, which catalog.awk describes. Other tasks can read them meanwhile.
list() {
  {
    flock -w 900 6 || fail 'another task still reads the list of backups'
    list_snapshots >snapshots.new
    : >members.new
    awk -v limit="$(future)" "$catalog_program" snapshots.new snapshots.new >catalog.new
    for file in snapshots members catalog; do mv $file.new $file; done
  } 6>/run/arcus-backup-list.lock
}

list_snapshots() {
  timeout 300 restic "$lookup" snapshots --no-lock --json --host "$cluster" >listed || fail "restic cannot read the repository"
  json <listed >fields || fail "restic does not list its snapshots as JSON"
  awk -F '[/\t]' '{ value = substr($0, index($0, "\t") + 1) }
    $3 == "time" { time[$2] = value; count = $2 + 1 }
    $3 == "id" { id[$2] = substr(value, 1, 8) }
    $3 == "tags" { tags[$2] = tags[$2] " " value }
    END { for (one = 0; one < count; one++) print time[one], id[one] tags[one] }' fields >rows
  cut -d ' ' -f 1 rows | date -f - '+%s.%N %F %T' >listed
  cut -d ' ' -f 2- rows | paste -d ' ' listed - | sort -s -k 1,1n | sed 's/\.[0-9]*//'
}

# The time after which a backup is from the future.
future() { echo $(($(date +%s) + skew)); }

# last KIND: the id and seconds of the last backup that is not from the future.
last() {
  awk -v kind="$1" -v limit="$(future)" '$1 == kind && $3 <= limit { id = $2; time = $3 }
    END { print id == "" ? "- 0" : id " " time }' catalog
}

# members_of BACKUP: its lines of `members`, without the first word.
members_of() { sed -n "s/^$1 //p" "$notes/members"; }
# about BACKUP WORD: the number in that line of the catalog, if it has one.
about() { sed -n "s/^$2 $1 \\([0-9]*\\).*/\\1/p" "$notes/catalog"; }
# tags_of SNAPSHOT: one in each line.
tags_of() { sed -n "s/^[^ ]* [^ ]* [^ ]* $1 //p" "$notes/snapshots" | tr ' ' '\n'; }
is_disk() { tags_of "$1" | grep -qx disk; }
