# Prints the packages that no repository of the node has. Arguments: PROXY NO_PROXY NAME... The first two can be empty.
# It prints nothing if the package lists cannot be updated: the step that installs the package explains that.
use_proxies /etc/environment
if [ -n "$1" ]; then export http_proxy="$1" https_proxy="$1" no_proxy="$2"; fi
shift 2
if [ -e /var/lib/dpkg/status ] && command -v apt-get >/dev/null; then
  knows() { apt-cache show --no-all-versions -- "$1"; }
  update() { ! apt-get -q update 2>&1 | grep -E '^(E:|Err:|W: (Failed|GPG))'; }
else
  tool=$(command -v dnf || command -v yum) || exit 0
  knows() { "$tool" -q --disableexcludes=all list -- "$1" || "$tool" -q --disableexcludes=all provides -- "$1" | grep .; }
  update() { "$tool" -q -y makecache; }
fi
updated=no
for name; do
  if knows "$name" >/dev/null 2>&1; then continue; fi
  if [ "$updated" = no ]; then
    update >/dev/null 2>&1 || exit 0
    updated=yes
    if knows "$name" >/dev/null 2>&1; then continue; fi
  fi
  echo "$name"
done
