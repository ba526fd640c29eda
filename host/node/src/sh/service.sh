# service NAME SECONDS READS ACTION...: performs the actions on a systemd unit, in this order. READS are the files that
# it reads when it starts, one per line.
service() {
  local name="$1" seconds="$2" reads="$3" digests='' properties action
  shift 3
  if ! command -v systemctl >/dev/null; then
    refused tool.missing "this node has no systemctl" 127
    return
  fi
  read_unit
  case $properties in *NeedDaemonReload=yes* | *LoadState=not-found*)
    systemctl daemon-reload
    read_unit
    ;;
  esac
  case $properties in
    *LoadState=not-found*)
      refused service.not-found "there is no unit $name"
      return
      ;;
    *LoadState=masked*)
      case " $* " in *start* | *enable*)
        refused service.masked "$name is masked: it cannot be started or enabled"
        return
        ;;
      esac
      ;;
    *LoadState=*) ;;
    *)
      failed service.failed "systemd does not answer: $properties"
      return
      ;;
  esac
  note_unit
  for action; do
    case $action in
      hold)
        hold_unit || return
        continue
        ;;
      release)
        release_unit || return
        continue
        ;;
      enable)
        # Its package may have enabled it since the plan was made. Doing it again takes half a second on Debian.
        case $properties in *UnitFileState=enabled-runtime*) ;; *UnitFileState=enabled*) continue ;; esac
        ;;
      # Before the action: if a file changes meanwhile, its digest does not fit.
      start | restart)
        UNIT_FILES=$reads
        each_line "$properties" add_unit_files
        digests=$(digests_of "$UNIT_FILES")
        ;;
      # A reload does not read the unit's own files again: their digests stay.
      reload)
        digests=$(
          digests_of "$reads"
          sed 1d "$STATE/started/$name" 2>/dev/null
        )
        digests=$(printf '%s\n' "$digests" | awk '!known[substr($0, 65)]++')
        ;;
    esac
    unit_action "$action" || return
    case $action in start | restart | reload) record_start ;; esac
  done
}

# read_unit: the unit's state and files in `properties`. This function and those below read the variables of `service`.
read_unit() {
  properties=$(systemctl show -p LoadState -p ActiveState -p UnitFileState -p NeedDaemonReload -p FragmentPath \
    -p SourcePath -p DropInPaths -p InactiveExitTimestampMonotonic -- "$name" 2>&1)
}

# note_unit: notes whether the unit ran and was enabled before Arcus first changed it.
note_unit() {
  local state=stopped boot=disabled
  if is_noted "service $name"; then return 0; fi
  case $properties in *ActiveState=active*) state=running ;; esac
  case $properties in *UnitFileState=enabled*) boot=enabled ;; esac
  note_installed service "$name" "$state" "$boot"
}

# digests_of FILES: the output of `sha256sum` for the files that exist.
digests_of() { [ -z "$1" ] || with_lines "$1" sha256sum -- 2>/dev/null; }

# record_start: records which content the unit has read, and when it was started: `services` compares both.
record_start() {
  local started="${properties#*InactiveExitTimestampMonotonic=}"
  if [ ! -d "$STATE/started" ]; then mkdir -p -m 0700 "$STATE/started"; fi
  replace_file "$STATE/started/$name" .new printf '%s\n' "${started%%[!0-9]*}" "$digests"
  return 0
}

# unit_action ACTION: one `systemctl ACTION`.
unit_action() {
  if ! watch "$seconds" - systemctl "$1" -- "$name" && [ "$RESULT" != timeout ]; then
    # systemd refuses a unit that was started too often. Here, the caller decides how often.
    case $1,$(systemctl show -p Result -- "$name" 2>&1) in *start,*=start-limit*)
      systemctl reset-failed -- "$name"
      : >"$OUTPUT"
      watch "$seconds" - systemctl "$1" -- "$name"
      ;;
    esac
  fi
  if [ "$RESULT" = timeout ]; then return 1; fi
  if [ "$STATUS" != 0 ]; then
    show_unit
    failed service.failed "systemctl $1 $name ended with status $STATUS" "$STATUS"
    return
  fi
  case $1 in start | restart)
    read_unit
    case $properties in *ActiveState=failed*)
      show_unit
      failed service.failed "$name failed right after it was started"
      return
      ;;
    esac
    ;;
  esac
  return 0
}

# show_unit: the state of the unit and its last messages, for the operator.
show_unit() { timeout 10 systemctl status --no-pager -l -n 20 -- "$name" </dev/null 3>&- 4>&-; }

# hold_unit: blocks the unit from starting, with an assertion that is never true. `systemctl mask` cannot do that for
# units in /etc, and `release_unit` must not unmask what the operator has masked.
hold_unit() {
  local folder="/etc/systemd/system/$name.d" error
  error=$(
    exec 2>&1
    umask 022
    mkdir -p -- "$folder" &&
      replace_file "$folder/arcus-held.conf" .new printf '%s\n' \
        '# Arcus holds this unit: nothing can start it until Arcus releases it.' '[Unit]' 'AssertPathExists=!/' &&
      systemctl daemon-reload
  ) || failed service.failed "cannot block $name from starting: $error"
}
release_unit() {
  local folder="/etc/systemd/system/$name.d" error
  error=$(rm -f -- "$folder/arcus-held.conf" 2>&1 && systemctl daemon-reload 2>&1) || {
    failed service.failed "cannot remove the block of $name: $error"
    return
  }
  rmdir -- "$folder" 2>/dev/null
  return 0
}
