# system ID: architecture, kernel, host name, machine id, boot id, then os-release.
system() {
  local file text='' line
  for file in /proc/sys/kernel/arch /proc/sys/kernel/osrelease /proc/sys/kernel/hostname /etc/machine-id \
    /proc/sys/kernel/random/boot_id; do
    read_line "$file"
    # Older kernels do not have the first file.
    if [ "$file$REPLY" = /proc/sys/kernel/arch ]; then REPLY=$(uname -m); fi
    text="$text$REPLY
"
  done
  file=/etc/os-release
  if [ ! -e "$file" ]; then file=/usr/lib/os-release; fi
  { while IFS= read -r line || [ -n "$line" ]; do text="$text$line
"; done <"$file"; } 2>/dev/null
  say "$1" 0 "$text"
}

# hardware ID: the processors, for example 0-3, and the memory.
hardware() {
  local processors
  read_line /sys/devices/system/cpu/online
  processors=$REPLY
  read_line /proc/meminfo
  say "$1" $? "$processors
$REPLY"
}

# module ID NAME: whether the kernel has this module, loaded or built in.
module() {
  local built_in modules
  if [ -d "/sys/module/$2" ]; then
    say "$1" 0 yes
    return
  fi
  read_line /proc/sys/kernel/osrelease
  built_in=/lib/modules/$REPLY/modules.builtin
  if [ -r /proc/modules ]; then
    modules=$(
      cut -d' ' -f1 /proc/modules
      [ ! -r "$built_in" ] || sed 's,.*/,,; s,\.ko.*,,; s,-,_,g' "$built_in"
    )
    case "
$modules
" in
      *"
$2
"*) say "$1" 0 yes ;;
      *) say "$1" 0 no ;;
    esac
  elif [ -r /proc/version ]; then
    # A kernel without a list of modules cannot load any.
    say "$1" 0 no
  else
    say "$1" 1 '/proc/modules cannot be read'
  fi
}

# sysctl_value ID FILE. Not with `read`: dash reads single bytes, and the kernel then ends a number after its first digit.
sysctl_value() {
  local value
  if [ -e "$2" ]; then
    value=$(cat "$2" 2>&1)
    say "$1" $? "$value"
  else
    say "$1" 20 ''
  fi
}

# kernel_files ID: the settings for the kernel at the next boot, one `FILE:LINE` each. A file without any gets an empty
# line, because it hides those of the same name.
kernel_files() {
  local id="$1" root file names=''
  set --
  for root in /lib /usr/lib /usr/local/lib /run /etc; do
    for file in "$root"/sysctl.conf "$root"/sysctl.d/*.conf "$root"/modprobe.d/*.conf; do
      if [ ! -e "$file" ]; then continue; fi
      names="$names$file:
"
      if [ -f "$file" ]; then set -- "$@" "$file"; fi
    done
  done
  say "$id" 0 "$names$(grep -aHsvE '^[[:space:]]*([#;]|$|options|alias)' -- "$@" /dev/null)"
}
