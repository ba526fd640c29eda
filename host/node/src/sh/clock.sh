# clock ID: the time, and whether something keeps it right: yes, no or ?.
clock() {
  local now synchronized='?'
  # Waits for a byte from the local machine first, so that the round trip can be measured.
  frame w 2147483647 0 ''
  read -r _ <&4
  now=$(date +%s%N)
  say "$1" $? "$now"
  if [ -e /run/systemd/timesync/synchronized ]; then
    synchronized=yes
  elif command -v perl >/dev/null && adjtimex_number; then
    # adjtimex(2) that sets nothing: 5 (TIME_ERROR) means not synchronized. Containers may forbid even this.
    synchronized=$(perl -e 'my $timex = "\0" x 512; my $state = syscall($ARGV[0], $timex);
      print $state < 0 ? "?" : $state == 5 ? "no" : "yes"' "$REPLY" 2>&1)
  fi
  if [ "$synchronized" = '?' ] && command -v chronyc >/dev/null; then
    case $(chronyc -c tracking 2>&1) in *,Normal) synchronized=yes ;; *'Not synchronised'*) synchronized=no ;; esac
  fi
  # Without a daemon that keeps the time, it is not synchronized. `timedatectl` would start a service: ask it only if
  # there is such a daemon.
  if [ "$synchronized" = '?' ] && ! has_time_daemon; then synchronized=no; fi
  if [ "$synchronized" = '?' ] && command -v timedatectl >/dev/null; then
    case $(timedatectl status 2>&1) in
      *'ynchronized: yes'*) synchronized=yes ;;
      *'ynchronized: no'*) synchronized=no ;;
    esac
  fi
  say "$(($1 + 1))" 0 "$synchronized"
}
# adjtimex_number: the number of this system call in REPLY.
adjtimex_number() {
  read_line /proc/sys/kernel/arch || REPLY=$(uname -m)
  case $REPLY in x86_64) REPLY=159 ;; aarch64) REPLY=171 ;; *) return 1 ;; esac
}
has_time_daemon() {
  grep -Exqs 'chronyd|ntpd|ntpsec|openntpd|systemd-timesyn|phc2sys|timemaster|vmtoolsd' /proc/[0-9]*/comm
}
