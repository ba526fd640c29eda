# package SECONDS NAME VERSION NAME[=VERSION]...: installs NAME. The list is what this task and the next ones need:
# one run of the package manager installs all of it.
package() {
  use_proxies /etc/environment
  use_proxies /etc/arcus-proxy
  install_package "$@"
  # Commands of later tasks talk to the cluster itself.
  unset http_proxy https_proxy no_proxy HTTP_PROXY HTTPS_PROXY NO_PROXY
}
install_package() {
  local seconds="$1" name="$2" version="$3" held='' pinned=''
  shift 3
  if [ -e /var/lib/dpkg/status ] && command -v apt-get >/dev/null; then
    if has_deb; then return; fi
    forbid_service_starts
    # A version of the plan wins over a hold and over a newer package. apt-get forgets the holds of what it installs.
    case "$*" in *=*) held=$(apt-mark showhold) pinned='--allow-change-held-packages --allow-downgrades' ;; esac
    note_packages
    install_with_apt "$@"
    note_packages
    if [ -n "$held" ]; then with_lines "$held" apt-mark hold -- >/dev/null 2>&1; fi
    allow_service_starts
  elif command -v dnf >/dev/null || command -v yum >/dev/null; then
    if has_rpm; then return; fi
    case "$*" in *=*) pinned=--disableexcludes=all ;; esac
    note_packages
    install_with_yum "$@"
    note_packages
  else
    refused tool.missing "this node has neither apt-get nor dnf nor yum" 127
  fi
}

# All functions below read the variables of `install_package`.

# has_deb, has_rpm: whether the package is installed in this version.
has_deb() {
  local found
  found=$(dpkg-query -W -f '${Status}=${Version}' -- "$name" 2>/dev/null)
  case $found in
    "install ok installed="* | "hold ok installed="*) is_version "${found#*=}" ;;
    *) false ;;
  esac
}
has_rpm() {
  local found
  found=$(rpm_version -- "$name") || found=$(rpm_version --whatprovides -- "$name") || return
  # The epoch may be left out.
  is_version "$found" || is_version "${found#*:}"
}
# shellcheck disable=SC2254 # The version can end in `-*`.
is_version() { case $1 in ${version:-*}) ;; *) false ;; esac; }
rpm_version() { rpm -q --qf '%|EPOCH?{%{EPOCH}:}:{}|%{VERSION}-%{RELEASE}' "$@" 2>/dev/null; }

# note_packages: call it before and after an installation. The second call notes which packages have come and gone.
note_packages() {
  local now before="$TEMP_DIR/packages"
  now=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' 2>/dev/null || rpm -qa --qf 'installed %{NAME}\n')
  if [ ! -e "$before" ]; then
    printf '%s\n' "$now" >"$before"
    return
  fi
  now=$(printf '%s\n' "$now" | awk '$1 == "not-installed" || $1 == "config-files" || $2 == "gpg-pubkey" { next }
    NR == FNR { old[$2]; next }
    { if (!($2 in old)) print "package", $2; new[$2] }
    END { for (name in old) if (!(name in new)) print "removed", name }' "$before" -)
  rm -f -- "$before"
  [ -z "$now" ] || note_installed "$now"
}

# forbid_service_starts: Debian's installation scripts ask policy-rc.d whether they may start services. A file of the
# operator stays. If ours is left behind, it allows everything, because this shell and its TEMP_DIR are gone.
forbid_service_starts() {
  local file=/usr/sbin/policy-rc.d line mark=''
  { { read -r line; read -r mark; } <"$file"; } 2>/dev/null
  if { [ -e "$file" ] || [ -L "$file" ]; } && [ "$mark" != '# arcus: not during this installation' ]; then return; fi
  rm -f "$file"
  printf '#!/bin/sh\n# arcus: not during this installation\n[ -d "/proc/%s" ] && [ -d "%s" ] && exit 101\nexit 0\n' \
    "$$" "$TEMP_DIR" >"$file" && chmod 0755 "$file" && POLICY_FILE=$file
}
allow_service_starts() {
  [ -z "$POLICY_FILE" ] || rm -f -- "$POLICY_FILE"
  POLICY_FILE=''
}

# apt ARGUMENT...: apt-get that never asks and keeps changed configuration files. Waits for other programs that use it,
# such as apt-daily: apt-get itself does not wait for the package lists.
apt() {
  local end
  uptime_s
  end=$((REPLY + seconds))
  # shellcheck disable=SC2086 # Several options, or none.
  if [ "$1" = install ]; then set -- $pinned "$@"; fi
  until watch "$seconds" - env DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1 \
    UCF_FORCE_CONFFOLD=1 apt-get -q -y --no-install-recommends -o Dpkg::Options::=--force-confdef \
    -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=60 -o Dpkg::Use-Pty=0 "$@"; do
    uptime_s
    if [ "$RESULT" = timeout ] || [ "$REPLY" -ge "$end" ] || ! lock_error; then return 1; fi
    frame p "$TASK" 0 "waiting for another package manager: $REPLY" || return 1
    : >"$OUTPUT"
    sleep 2
  done
}
# lock_error: the error of apt-get about a lock in REPLY. Fails if there is none.
lock_error() {
  REPLY=$(grep '^E: Could not get lock' "$OUTPUT" | tail -n 1)
  REPLY=${REPLY#E: }
  [ -n "$REPLY" ]
}
# apt_knows [OPTION...]: whether the package lists have this very name. apt-get would take an unknown name for a pattern.
apt_knows() { apt-cache "$@" show --no-all-versions -- "$name" >/dev/null 2>&1; }

# install_with_apt NAME[=VERSION]...
install_with_apt() {
  local wanted="$name${version:+=$version}" updated=no bundle=/var/lib/arcus-bundle/apt.conf
  # With these settings, apt sees only the packages of the last bundle.
  if [ -e $bundle ] && apt_knows -c $bundle; then
    if [ $# -gt 1 ] && apt install -c $bundle -- "$@"; then return; fi
    if [ "$RESULT" = timeout ] || apt install -c $bundle -- "$wanted" || [ "$RESULT" = timeout ]; then return; fi
  fi
  if ! apt_knows; then
    updated=yes
    apt update
    if [ "$RESULT" = timeout ]; then return; fi
    STATUS=0
    if ! apt_knows; then
      not_found "$name" 100
      return
    fi
  fi
  if [ $# -gt 1 ] && apt install -- "$@"; then return; fi
  if [ "$RESULT" = timeout ]; then return; fi
  if has_deb; then
    STATUS=0
    return
  fi
  # One of the others may be the problem: this one alone.
  : >"$OUTPUT"
  if apt install -- "$wanted" || [ "$RESULT" = timeout ]; then return; fi
  if grep -q 'dpkg --configure -a' "$OUTPUT"; then
    watch "$seconds" - env DEBIAN_FRONTEND=noninteractive dpkg --force-confdef --force-confold --configure -a
    if apt install -- "$wanted" || [ "$RESULT" = timeout ]; then return; fi
  fi
  # Old package lists name files that are gone.
  if [ "$updated" = no ] && grep -Eq \
    '404|Unable to fetch|Failed to fetch|was not found|no installation candidate|unmet dependencies' "$OUTPUT"; then
    apt update
    if [ "$RESULT" = timeout ]; then return; fi
    if apt install -- "$wanted" || [ "$RESULT" = timeout ]; then return; fi
  fi
  if grep -Eq "^E: (Version '.*' for '.*' was not found|Package '.*' has no installation candidate|Unable to locate package)" \
    "$OUTPUT"; then
    not_found "$wanted" "$STATUS"
  elif lock_error; then
    failed package.locked "another program uses the package manager of this node: $REPLY" "$STATUS"
  else
    failed package.failed "apt-get could not install $wanted" "$STATUS"
  fi
}

# not_found NAME STATUS: reports why NAME is not in the package lists. The cause can be that they are out of date.
not_found() {
  local reason
  if lock_error; then
    failed package.locked "another program uses the package manager of this node: $REPLY" "$2"
    return
  fi
  reason=$(grep -m 1 -E '^(E|W): (Failed to fetch|The repository|GPG error|Could not|Unable)|[Cc]annot (retrieve|find a valid|download)|Failed to (download|synchronize)' "$OUTPUT")
  if [ -n "$reason" ]; then
    failed package.lists "the package lists of this node cannot be updated, and have no $1: ${reason#[EW]: }" "$2"
  else
    refused package.not-found "no package $1 in the repositories of this node" "$2"
  fi
}

# install_with_yum NAME[=VERSION]...
install_with_yum() {
  local wanted="$name${version:+-$version}" tool=yum other
  if command -v dnf >/dev/null; then tool=dnf; fi
  if [ $# -gt 1 ]; then
    for other; do
      shift
      case $other in *=*) other=${other%%=*}-${other#*=} ;; esac
      set -- "$@" "$other"
    done
    yum_install "$@"
    if [ "$RESULT" != 'done' ]; then return; fi
    if has_rpm; then
      STATUS=0
      return
    fi
    # If one package is missing, yum installs the others, but dnf installs nothing: this one alone.
    : >"$OUTPUT"
  fi
  yum_install "$wanted"
  if [ "$RESULT" != 'done' ]; then return; fi
  if has_rpm; then
    STATUS=0
  elif grep -Eq 'No match for argument|No package .* available|Unable to find a match' "$OUTPUT"; then
    not_found "$wanted" "$STATUS"
  else
    failed package.failed "$tool could not install $wanted" "$STATUS"
  fi
}
# yum_install NAME...: from the last bundle if it has them.
yum_install() {
  local bundle=/var/lib/arcus-bundle/repositories
  if [ -d $bundle ]; then
    run_yum --setopt=reposdir=$bundle install -- "$@"
    if [ "$RESULT" != 'done' ] || has_rpm; then return; fi
  fi
  run_yum install -- "$@"
}
# run_yum ARGUMENT...: yum and dnf wait for another package manager without a limit, and print that they wait. Reads
# `tool`.
run_yum() {
  watch "$seconds" - "$tool" -y ${pinned:+"$pinned"} "$@"
  if [ "$RESULT" = timeout ] &&
    tail -c 4096 "$OUTPUT" | grep -Eq 'holding the [a-z]+ lock|Waiting for process with pid'; then
    failed package.locked "another program was using the package manager of this node for $seconds s" 124
  fi
}
