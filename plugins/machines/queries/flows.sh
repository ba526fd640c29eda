#!/bin/sh
# flows
# Prints `SENDER ADDRESS PORT` for open connections from outside these IPv4 ranges: into them, or to this port of UDP.
{ cat /proc/net/nf_conntrack || conntrack -L; } 2>/dev/null | awk -v ranges='<addresses>' -v tunnel='<uint>' '
  function number(address, part) {
    split(address, part, /[.\/]/)
    return ((part[1] * 256 + part[2]) * 256 + part[3]) * 256 + part[4]
  }
  function inside(address, place, offset) {
    for (place in first) {
      offset = number(address) - first[place]
      if (offset >= 0 && size[place] > offset) return 1
    }
    return 0
  }
  # The first value is that of the direction in which the connection began.
  function field(name) {
    return match($0, " " name "=[0-9.]+ ") ? substr($0, RSTART + length(name) + 2, RLENGTH - length(name) - 3) : ""
  }
  BEGIN {
    for (count = split(ranges, range, ","); count > 0; count--) {
      first[count] = number(range[count])
      size[count] = 2 ^ (32 - substr(range[count], index(range[count], "/") + 1))
    }
  }
  { is_udp = /(^| )udp / }
  is_udp || / ESTABLISHED / {
    from = field("src"); to = field("dst"); port = field("dport")
    if (from != "" && !inside(from) && (inside(to) || is_udp && port == tunnel) && !seen[from " " inside(to)]++) print from, to, port
  }'
