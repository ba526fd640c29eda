# Probes that wait. Up to 16 run in parallel, each with its output in a file of TEMP_DIR.

# beside ID COMMAND...: starts a probe.
beside() {
  local id="$1"
  shift
  (
    "$@" >"$TEMP_DIR/$id" 2>&1 </dev/null 3>&- 4>&-
    echo $? >"$TEMP_DIR/$id.status"
  ) &
  PROBE_PIDS="$PROBE_PIDS $!" PROBE_IDS="$PROBE_IDS $id" PROBE_COUNT=$((PROBE_COUNT + 1))
  if [ "$PROBE_COUNT" -ge 16 ]; then gather; fi
}

# gather: waits for the probes and sends their answers.
gather() {
  local id status output
  # shellcheck disable=SC2086 # Several numbers.
  wait $PROBE_PIDS
  for id in $PROBE_IDS; do
    read_line "$TEMP_DIR/$id.status"
    status=${REPLY:-1}
    output=$(tr -d '\000' <"$TEMP_DIR/$id")
    say "$id" "$status" "$output"
  done
  PROBE_PIDS='' PROBE_IDS='' PROBE_COUNT=0
}

# neighbour ADDRESS: who has this address: `own`, `none`, or `arping` or `neigh` and the output of that tool.
neighbour() {
  local route interface answer='' attempt=0
  command -v ip >/dev/null || return 127
  case " $(ip -o addr show 2>/dev/null)" in *" $1/"*)
    echo own
    return
    ;;
  esac
  route=$(ip -o route get "$1" 2>/dev/null) || route=''
  case $route in
    *' via '*) interface='' ;;
    *' dev '*)
      interface=${route#* dev }
      interface=${interface%% *}
      ;;
    *) interface='' ;;
  esac
  if [ -z "$interface" ]; then
    echo none
    return
  fi
  case $1 in
    *:*) ;;
    *)
      if command -v arping >/dev/null; then
        answer=$(arping -c 2 -w 2 -I "$interface" "$1" 2>&1)
        case $answer in *'eply from'* | *'eceived 0 resp'* | *'0 packets received'*)
          echo arping
          echo "$answer"
          return
          ;;
        esac
      fi
      ;;
  esac
  # Without arping: make the kernel ask, then wait until it is sure. An old entry may stay for seconds after its owner
  # is gone.
  while [ "$attempt" -lt 10 ]; do
    if command -v ping >/dev/null; then
      ping -c 1 -W 1 "$1" >/dev/null 2>&1
    elif command -v bash >/dev/null; then
      bash -c 'echo >"/dev/udp/$1/9"' _ "$1" 2>/dev/null
      sleep 1
    else
      return 127
    fi
    answer=$(ip neigh show to "$1" dev "$interface" 2>&1)
    case $answer in
      *REACHABLE* | *PERMANENT* | *NOARP*)
        echo neigh
        echo "$answer"
        return
        ;;
      *FAILED* | '')
        echo none
        return
        ;;
      *INCOMPLETE*)
        if [ "$attempt" -ge 3 ]; then
          echo none
          return
        fi
        ;;
    esac
    attempt=$((attempt + 1))
    sleep 0.5
  done
  echo "unsure: $answer"
  return 1
}

# reach "ADDRESS PORT"...: one line for each: open, refused, silent, or the error that bash prints.
reach() {
  command -v bash >/dev/null || return 127
  bash -c '
    set -f
    folder=$1; shift; pairs=("$@"); total=$#; first=0; number=0
    try() { exec 2>>"$folder/reach.$1"; exec 9<>"/dev/tcp/${2% *}/${2#* }" && echo open >&2; }
    # Tries the next pairs for up to 3 s. Each gets three attempts, so that packet loss does not look like a firewall.
    finish_attempts() {
      for ((turn = 0; turn < 60; turn++)); do
        waits=
        for ((next = first; next < number; next++)); do
          [ -s "$folder/reach.$next" ] && continue
          waits=yes
          case $turn in 0 | 10 | 30) try "$next" "${pairs[next]}" & ;; esac
        done
        [ "$waits" ] || break
        sleep 0.05
      done
      first=$number
      for pid in $(jobs -pr); do kill "$pid" 2>/dev/null; done
      wait 2>/dev/null
    }
    for pair; do
      : >"$folder/reach.$number"; number=$((number + 1))
      if ((number % 128 == 0)); then finish_attempts; fi
    done
    finish_attempts
    for ((number = 0; number < total; number++)); do
      answer=
      while IFS= read -r line; do answer=$line; done <"$folder/reach.$number"
      case $answer in
        open) echo open ;;
        *"Connection refused") echo refused ;;
        "" | *"No route to host" | *unreachable | *"timed out") echo silent ;;
        *) echo "$answer" ;;
      esac
    done' _ "$TEMP_DIR" "$@" 2>/dev/null
}

# holders FOLDER PATTERN: "pid writes cgroup command" for each file that a process has open below FOLDER, and for
# each process of a container that has a folder below it as a volume. PATTERN is FOLDER as `find` needs it. Reads `id`
# of `beside`. A loop device with a file there has the pid 0.
holders() {
  local list="$TEMP_DIR/$id.holders" link pid writes command cgroup key value line
  find /proc/[0-9]*/fd /proc/[0-9]*/cwd /proc/[0-9]*/root /proc/[0-9]*/exe -maxdepth 1 -type l \
    \( -lname "$2" -o -lname "$2/*" \) 2>/dev/null >"$list"
  grep -sl -F " ${1%/}/" /proc/[0-9]*/maps >>"$list"
  # Containers see other paths. Their mounts name the device, and the folder from the root of its file system.
  value=$(findmnt -nr -o MAJ:MIN,FSROOT,TARGET -T "$1" 2>/dev/null | tail -n 1)
  if [ -n "$value" ]; then
    # A loop device has no process. The list also has those of other containers, so the device must fit.
    grep -sl -F "${1%/}/" /sys/block/loop*/loop/backing_file | cut -d / -f 4 | while read -r link; do
      [ "$(losetup -n -O BACK-MAJ:MIN "/dev/$link" 2>/dev/null | tr -d ' ')" != "${value%% *}" ] || echo "0 1 - /dev/$link"
    done
    key=${value% *} line=${value##* }
    key=${key%/}${1#"${line%/}"}
    grep -sl -e " ${key%/}/[^ ]" /proc/[0-9]*/mountinfo | while IFS= read -r link; do
      # shellcheck disable=SC3013 # dash, bash and BusyBox have it.
      [ "${link%/*}/root" -ef / ] || echo "$link"
    done >>"$list"
  fi
  sort -t / -k 3,3n "$list" | while IFS= read -r link; do
    pid=${link#/proc/}
    pid=${pid%%/*}
    writes=0
    case $link in
      */fd/*)
        {
          while read -r key value; do
            # The last octal digit is the access mode: 1 or 2 can write.
            if [ "$key" = flags: ]; then
              case $value in *[12]) writes=1 ;; esac
              break
            fi
          done <"/proc/$pid/fdinfo/${link##*/}"
        } 2>/dev/null
        ;;
    esac
    read_line "/proc/$pid/comm"
    command=$REPLY
    cgroup=''
    {
      while IFS= read -r line; do
        case $line in 0::* | *:name=systemd:*)
          cgroup=${line##*/}
          break
          ;;
        esac
      done <"/proc/$pid/cgroup"
    } 2>/dev/null
    printf '%s %s %s %s\n' "$pid" "$writes" "${cgroup:--}" "$command"
  done
  return 0
}
