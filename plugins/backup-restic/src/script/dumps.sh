# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Stores the output of the hook `arcus/backup-dump`, and gets it back. A list names it like a volume, as dump/NAMESPACE/POD.

# Saves its input as the dump of $namespace/$pod, with the claims and volumes of the pod as tags.
store_dump() {
  tags=$(awk -v own="$namespace $pod" '
    FILENAME == "hooks" && $2 " " $3 == own && $1 !~ /^dump\// { printf ",of=%s", $1 }
    FILENAME == "pods" && $1 " " $2 == own { for (word = 5; word <= NF; word++) if ($word ~ /^claim=/) printf ",%s", $word }' hooks pods)
  restic "$lookup" backup --quiet --host "$cluster" --tag "volume,path=dump/$namespace/$pod,run=$run$tags" --time "$begun" \
    --stdin --stdin-filename dump
}

# find_dumps NAMESPACE NAME SECONDS: prints PATH ID SECONDS MARK of those in the last backup before that time that has any.
# The name of a pod wins over that of a claim.
find_dumps() {
  awk -v prefix="dump/$1/" -v name="$2" -v before="$3" '
    FILENAME == "snapshots" { time[$4] = $1; if (index($0 " ", " claim=" name " ")) has_claim[$4]; next }
    $3 != "-" && time[$1] < before && index($2, prefix) == 1 && ($2 == prefix name || $3 in has_claim) {
      if ($1 != backup) { backup = $1; of_pod = of_claim = "" }
      line = $2 " " $3 " " $4 " " $5 "\n"
      if ($2 == prefix name) of_pod = line; else of_claim = of_claim line
    }
    END { printf "%s", of_pod != "" ? of_pod : of_claim }' snapshots members
}

# dumps_of BACKUP PATH: prints `dump` and the arguments that get it, for each dump of this volume.
dumps_of() {
  awk -v backup="$1" -v tag=" of=$2 " '
    FILENAME == "snapshots" { time[$4] = $1; if (index($0 " ", tag)) is_own[$4]; next }
    $1 == backup && $3 in is_own { print substr($2, 6), time[$1] }' snapshots members |
    while read -r pod seconds; do echo "dump $pod --before '$(date -d "@$((seconds + 1))" '+%F %T')'"; done
}

# dump NAMESPACE/NAME [--before TIME]
dump() {
  case $#,${1:-},${2:-} in
    1,?*/?*,) before=$(future) ;;
    3,?*/?*,--before) before=$(date -d "$3" +%s) || fail "write the time in UTC, such as '2026-05-01 10:00'" ;;
    *) fail 'usage: arcus-backup dump NAMESPACE/CLAIM-OR-POD [--before TIME]' ;;
  esac
  list
  found=$(find_dumps "${1%%/*}" "${1#*/}" "$before")
  if [ -z "$found" ]; then
    found=$(sed -n 's|^[^ ]* dump/\([^ ]*\) [^-].*|\1|p' members | sort -u | xargs)
    fail "the repository has no such dump of $1; pods with dumps: ${found:-none}"
  fi
  # shellcheck disable=SC2086 # Plain words.
  set -- $found
  [ $# = 4 ] || fail "several pods with this claim have a dump; name one of them: $(echo "$found" | sed 's|^dump/||; s/ .*//' | xargs)"
  echo "the dump of the pod ${1#dump/}, from the backup that began on $(date -d "@$3" '+%F %T') UTC" >&2
  [ "$4" = - ] || echo 'warning: nothing proves that this dump is complete; look at its end before you load it' >&2
  restic "$lookup" dump --quiet --no-lock "$2" /dump || fail 'the output is not complete; try an earlier dump with --before'
}
