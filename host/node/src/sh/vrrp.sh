# vrrp INTERFACE: "source router priority" of each VRRP advertisement that arrives within 2 s.
vrrp() {
  local index python status
  command -v ip >/dev/null || return 127
  index=$(ip -o link show dev "$1" 2>/dev/null) || {
    echo "there is no interface $1"
    return 1
  }
  index=${index%%:*}
  # Both programs join the group 224.0.0.18 (IP_ADD_MEMBERSHIP, 35) with a raw socket. They listen with a packet socket
  # (AF_PACKET, 17), which also gets what nftables then drops. Its filter (SO_ATTACH_FILTER, 26) lets protocol 112 pass,
  # unless the packet is for another host.
  if command -v perl >/dev/null; then
    timeout 2.2 perl -e '
      my ($index) = @ARGV;
      $| = 1;
      socket(G, 2, 3, 112) && socket(S, 17, 2, 0) or die "socket: $!\n";
      setsockopt(G, 0, 35, pack("C4a4l", 224, 0, 0, 18, "\0\0\0\0", $index)) or die "join: $!\n";
      my $filter = pack("(SCCl)*", 48, 0, 0, 9, 21, 0, 3, 112, 32, 0, 0, -4092, 21, 1, 0, 3, 6, 0, 0, 2048, 6, 0, 0, 0);
      setsockopt(S, 1, 26, pack("Sx![P]P", 6, $filter)) or die "filter: $!\n";
      bind(S, pack("Snlx12", 17, 2048, $index)) or die "bind: $!\n";
      my %seen;
      while (1) {
        next unless defined recv(S, my $packet, 2048, 0);
        my $vrrp = (ord($packet) & 15) * 4;
        next if length($packet) < $vrrp + 8 || (ord(substr($packet, $vrrp, 1)) & 15) != 1;
        my $source = join(".", unpack("C4", substr($packet, 12, 4)));
        my $line = "$source " . ord(substr($packet, $vrrp + 1, 1)) . " " . ord(substr($packet, $vrrp + 2, 1)) . "\n";
        print $line unless $seen{$line}++;
      }' "$index"
    status=$?
    # It always ends by its timeout.
    [ "$status" = 124 ] && return 0
    return "$status"
  fi
  for python in python3 python /usr/libexec/platform-python; do
    command -v "$python" >/dev/null || continue
    "$python" -c '
import ctypes, select, socket, struct, sys, time
group = socket.socket(socket.AF_INET, socket.SOCK_RAW, 112)
group.setsockopt(socket.IPPROTO_IP, 35, struct.pack("4s4si", socket.inet_aton("224.0.0.18"), b"\0" * 4, int(sys.argv[2])))
s = socket.socket(17, socket.SOCK_DGRAM, 0)
code = struct.pack("HBBi" * 6, 48, 0, 0, 9, 21, 0, 3, 112, 32, 0, 0, -4092, 21, 1, 0, 3, 6, 0, 0, 2048, 6, 0, 0, 0)
code = ctypes.create_string_buffer(code)
s.setsockopt(socket.SOL_SOCKET, 26, struct.pack("HP", 6, ctypes.addressof(code)))
s.bind((sys.argv[1], 2048))
until, seen = time.time() + 2.2, set()
while until > time.time():
    if not select.select([s], [], [], max(0, until - time.time()))[0]:
        continue
    packet = bytearray(s.recv(2048))
    vrrp = (packet[0] & 15) * 4
    if len(packet) < vrrp + 8 or packet[vrrp] & 15 != 1:
        continue
    line = "%s %d %d" % (".".join(str(byte) for byte in packet[12:16]), packet[vrrp + 1], packet[vrrp + 2])
    if line not in seen:
        seen.add(line)
        print(line)' "$1" "$index"
    return
  done
  return 127
}
