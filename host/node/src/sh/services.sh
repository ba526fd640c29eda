# services ID "PATH..." UNIT...: the properties of the units, then the time of change of each file that systemd has
# read for them, and of each PATH (one per line). Then what `record_start` has recorded, and the digests of these files.
services() {
  local id="$1" paths="$2" properties status now=0 uptime times='' records='' unit line
  UNIT_FILES=$2
  shift 2
  if ! command -v systemctl >/dev/null; then
    say "$id" 127 ''
    return
  fi
  for unit; do
    if [ ! -e "$STATE/started/$unit" ]; then continue; fi
    records="$records=$unit
"
    while IFS= read -r line; do records="$records$line
"; done <"$STATE/started/$unit"
  done
  set -- -p Id -p LoadState -p ActiveState -p UnitFileState -p FragmentPath -p SourcePath -p DropInPaths \
    -p InactiveExitTimestamp -p InactiveExitTimestampMonotonic -p ActiveEnterTimestampMonotonic -- "$@"
  properties=$(TZ=UTC systemctl --timestamp=us show "$@" 2>&1)
  status=$?
  case $properties in
    # Old versions (219) have no microseconds. The host then computes the start from the time since boot.
    *'unrecognized option'*)
      properties=$(TZ=UTC systemctl show "$@" 2>&1)
      status=$?
      now=$(date +%s%N)
      ;;
  esac
  read_line /proc/uptime
  uptime=${REPLY%% *}
  say "$id" "$status" "$properties"
  each_line "$properties" add_unit_files
  if [ -n "$UNIT_FILES" ]; then
    each_line "$(with_lines "$UNIT_FILES" exec stat -L -c '%.9Y %.9Z %n' -- 2>/dev/null)" add_time
  fi
  say "$((id + 1))" 0 "$now $uptime$times"
  if [ -n "$records" ]; then add_sums "$UNIT_FILES"; fi
  say "$((id + 2))" 0 "$records=
$SUMS"
}

# add_time "CONTENT INODE PATH": adds one of these times to `times` of `services`. For its `paths`, that of the inode:
# `cp -p` and `mv` keep the other.
add_time() {
  local time="${1%% *}" rest="${1#* }"
  case "
$paths
" in *"
${rest#* }
"*) time=${rest%% *} ;; esac
  times="$times
$time ${rest#* }"
}

# add_unit_files "PROPERTY=PATH...": adds the files that systemd has loaded a unit from to UNIT_FILES.
add_unit_files() {
  local file
  case $1 in
    FragmentPath=?* | SourcePath=?* | DropInPaths=?*)
      IFS=' '
      for file in ${1#*=}; do UNIT_FILES="$UNIT_FILES
$file"; done
      unset IFS
      ;;
  esac
}
