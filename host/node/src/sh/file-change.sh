# What changes of files run into, and what the machine would lose.

# file_changes ID FILE RECORD...: for each FILE a line "=FILE", then "!REASON" if it cannot be changed, "@LINK" if its
# path has a symbolic link, "<TEMPLATE" if cloud-init writes it at each boot, and what the machine has because of it.
# RECORD has the digest of what Arcus wrote there: a file that still has that content provides nothing to others. RECORD
# is `-` if only a part of the file changes.
file_changes() {
  local id="$1" own='' others='' answer=''
  shift
  while [ $# -gt 0 ]; do
    if ! is_writable "$1"; then answer="$answer=$1
!$REPLY
"; fi
    if has_link "$1"; then answer="$answer=$1
@$REPLY
"; fi
    if has_template "$1"; then answer="$answer=$1
<$REPLY
"; fi
    if [ "$2" = - ]; then
      :
    elif [ -f "$1" ] && read_line "$2"; then
      case $SUMS in *"$REPLY  $1
"*) ;; *) own="$own$REPLY  $1
" ;; esac
    elif [ -f "$1" ]; then
      others="$others
$1"
    fi
    shift 2
  done
  # One process for all files; it names those that have changed.
  if [ -n "$own" ] && ! own=$(printf %s "$own" | sha256sum -c 2>/dev/null); then
    others="$others
$(printf '%s\n' "$own" | sed -n 's/: FAILED$//p')"
  fi
  each_line "$others" add_provided
  say "$id" 0 "$answer"
}
# is_writable FILE: whether root can replace FILE, or create it. The reason of a failure is in REPLY. BusyBox does not
# find read-only files.
is_writable() {
  local path folder
  follow "$1" write || return
  path=$REPLY folder=${REPLY%/*}
  until [ -d "$folder/" ]; do folder=${folder%/*}; done
  REPLY="${folder:-/} is read-only or immutable"
  [ -w "$folder/" ] || return
  REPLY="$path is read-only or immutable"
  [ ! -e "$path" ] || [ -w "$path" ]
}
# has_link PATH: whether the path has symbolic links. The first one is in REPLY.
has_link() {
  local path="$1"
  REPLY=''
  while [ -n "$path" ]; do
    if [ -L "$path" ]; then REPLY=$path; fi
    path=${path%/*}
  done
  [ -n "$REPLY" ]
}
# has_template FILE: whether cloud-init writes FILE at each boot. The template is in REPLY.
has_template() {
  [ "$1" = /etc/hosts ] && [ -e /run/cloud-init/result.json ] || return
  # The last setting counts.
  REPLY=$(sed -n "s/^manage_etc_hosts:[ \"']*//p" /etc/cloud/cloud.cfg /etc/cloud/cloud.cfg.d/*.cfg \
    /var/lib/cloud/instance/cloud-config.txt 2>/dev/null | tail -n 1)
  case $REPLY in
    [Tt]* | [Yy]* | [Oo][Nn]*) ;;
    *) return 1 ;;
  esac
  REPLY=/etc/cloud/templates/hosts.redhat.tmpl
  if [ -e /etc/debian_version ]; then REPLY=/etc/cloud/templates/hosts.debian.tmpl; fi
  [ -f "$REPLY" ]
}

# add_provided FILE: adds its lines to `answer` of `file_changes`.
add_provided() {
  answer="$answer=$1
$(provided "$1")
"
}

# provided FILE: prints addresses, exports, mount points, units and ports that the machine has now, and that FILE names,
# or a file that it includes.
provided() {
  local files="$1" field=0 table=/dev/null held found depth=0
  case $1 in
    /etc/exports | /etc/exports.d/*) field=1 table=/var/lib/nfs/etab ;;
    /etc/fstab | /etc/auto.* | */systemd/system/*.mount) field=2 table=/proc/self/mounts ;;
    */systemd/system/*.service) if systemctl -q is-active -- "${1##*/}"; then echo "${1##*/}"; fi ;;
  esac 2>/dev/null
  if [ ! -r "$table" ]; then table=/dev/null; fi
  held=$(
    ip -o addr show 2>/dev/null
    open_ports "$1"
  )
  while [ -n "$files" ] && [ "$depth" -lt 5 ]; do
    found=$(printf '%s\n' "$held" | with_lines "$files" names_in "$field" "$table")
    files='' depth=$((depth + 1))
    each_line "$found" print_or_follow
  done
}
# open_ports FILE: prints "port of UNIT PORT/PROTOCOL" for each port that the unit of FILE has open for other machines.
# The files /etc/NAME/* and /etc/NAME.* belong to NAME.service.
open_ports() {
  local unit protocol address users
  case $1 in
    */systemd/system/*.service) unit=${1##*/} ;;
    /etc/*)
      unit=${1#/etc/}
      unit=${unit%%[/.]*}.service
      ;;
    *) return ;;
  esac
  if [ "$unit" = keepalived.service ]; then balanced_ports "$unit" /proc/net/ip_vs; fi
  ss -ltunp 2>/dev/null | while read -r protocol _ _ _ address users; do
    case $address in 127.* | ::1:* | '[::1]:'*) continue ;; esac
    users=${users#*pid=}
    if grep -qF "/$unit" "/proc/${users%%,*}/cgroup" 2>/dev/null; then
      echo "port of $unit ${address##*:}/$protocol"
    fi
  done
}
# balanced_ports UNIT TABLE: the same for the ports that the kernel balances for a unit. TABLE is /proc/net/ip_vs.
balanced_ports() {
  local protocol port
  sed -n -e 's/^TCP .*:\(....\) .*/tcp \1/p' -e 's/^UDP .*:\(....\) .*/udp \1/p' "$2" 2>/dev/null |
    while read -r protocol port; do printf 'port of %s %d/%s\n' "$1" "0x$port" "$protocol"; done
}
# print_or_follow "+NAME" or "/PATTERN": prints a name, and adds included files to `files` of `provided`.
print_or_follow() {
  local file
  case $1 in +*)
    echo "${1#+}"
    return
    ;;
  esac
  set +f
  IFS=''
  for file in $1; do
    if [ -f "$file" ]; then files="$files
$file"; fi
  done
  unset IFS
}
# names_in FIELD TABLE FILE...: prints "+NAME" for each name that is a word in the files, and the pattern of each
# `include`. The names are the addresses in the output of `ip`, the ports of `open_ports`, and this field of TABLE.
names_in() {
  local field="$1" table="$2"
  shift 2
  awk '
    function print_once(name) {
      if (name in held && !(name in printed)) {
        printed[name]
        print "+" name
      }
    }
    field {
      name = $field
      # An address has a prefix length, a port its protocol.
      if (field == 4 && name !~ /[a-z]$/) sub("/.*", "", name)
      if (name !~ /^(127\.|::1$|fe80:)/) held[name]
      next
    }
    {
      sub(/^[ \t]+/, "")
      sub(/^!.*/, "")
      sub(/(^|[ \t])#.*/, "")
      split($0, part, /[ \t"\047;]+/)
      if (tolower(part[1]) ~ /^[@.]?include/ && part[2]) {
        folder = FILENAME
        sub(/[^\/]*$/, "", folder)
        print (part[2] ~ /^\// ? "" : folder) part[2]
      }
      count = split($0, word, /[][ \t"\047;,=(){}]+/)
      for (number = 1; number <= count; number++) {
        name = port = word[number]
        if (name ~ /^\//) {
          while (sub("//", "/", name) || sub("/[.]/", "/", name)) continue
          sub(/\/$/, "", name)
        }
        if (!(name in held)) sub(/([\/-][0-9]+|:[0-9]+)$/, "", name)
        print_once(name)
        sub(/.*:/, "", port)
        print_once(port "/tcp")
        print_once(port "/udp")
      }
    }' field=4 - field="$field" "$table" field=0 "$@"
}
