# Prints the packages that no repository of the node has. Arguments: PROXY NO_PROXY NAME... The first two can be empty.
# If a package lacks a dependency, that follows its name. A line `system: ID VERSION` follows each package.
# It prints nothing if the package lists cannot be updated: the step that installs the package explains that.
use_proxies /etc/environment
if [ -n "$1" ]; then export http_proxy="$1" https_proxy="$1" no_proxy="$2"; fi
shift 2
if [ -e /var/lib/dpkg/status ] && command -v apt-get >/dev/null; then
  knows() { apt-cache show --no-all-versions -- "$1"; }
  update() { ! apt-get -q update 2>&1 | grep -E '^(E:|Err:|W: (Failed|GPG))'; }
  # A system of this family has all its packages in repositories that are on by default.
  lacks() { :; }
else
  tool=$(command -v dnf || command -v yum) || exit 0
  knows() { "$tool" -q --disableexcludes=all list -- "$1" || "$tool" -q --disableexcludes=all provides -- "$1" | grep .; }
  update() { "$tool" -q -y makecache; }
  lacks() {
    "$tool" --assumeno --disableexcludes=all install -- "$1" 2>&1 |
      sed -n 's/.*nothing provides \(.*\) needed by.*/\1/p' | head -n 1
  }
fi
# shellcheck disable=SC1091 # A file of the node.
report() { printf '%s\nsystem: %s\n' "$1" "$(. /etc/os-release && echo "$ID ${VERSION_ID-}")"; }
updated=no
update_once() {
  [ "$updated" = no ] || return 1
  update >/dev/null 2>&1 || exit 0
  updated=yes
}
for name; do
  if knows "$name" >/dev/null 2>&1 || { update_once && knows "$name" >/dev/null 2>&1; }; then
    dependency=$(lacks "$name")
    [ -z "$dependency" ] || report "$name $dependency"
  else
    report "$name"
  fi
done
