#!/bin/sh
# Written by Arcus. Adds a signed package repository, unless the node's own repositories have the package.
# Arguments: PACKAGE VERSION URL KEY-URL... VERSION has no revision, and can be `any`. The first key that works stays.
set -eu
package=$1 version=$2 url=$3 said=''
shift 3
keyring=/etc/apt/keyrings/arcus-$package.asc
# shellcheck disable=SC1091 # Written by Arcus.
if [ -e /etc/arcus-proxy ]; then set -a && . /etc/arcus-proxy && set +a; fi

if command -v apt-get >/dev/null; then
  file=/etc/apt/sources.list.d/arcus-$package.list
  is_offered() {
    # Another program, such as apt-daily, can have the lock. A repository that fails does not matter here.
    tries=60
    while said=$(apt-get -q update 2>&1) || :; do
      tries=$((tries - 1))
      case $tries,$said in 0,*) break ;; *'Could not get lock'*) sleep 2 ;; *) break ;; esac
    done
    echo "$said" | grep -E '^[EW]:' || :
    apt-cache madison "$package" | grep -qE "\| +([0-9]+:)?$version-"
  }
  add() {
    mkdir -p "${keyring%/*}"
    rm -f "$keyring"
    /usr/lib/apt/apt-helper -qq -o Acquire::http::Timeout=30 download-file "$key" "$keyring" || return
    chmod 644 "$keyring"
    echo "deb [signed-by=$keyring] $url /" >"$file"
  }
else
  file=/etc/yum.repos.d/arcus-$package.repo
  is_offered() {
    case $version in any) name=$package ;; *) name="$package-$version-*" ;; esac
    yum -q -y clean expire-cache
    yum -q -y --disableexcludes=all --showduplicates list "$name"
  }
  # With `exclude`, no system update changes Kubernetes.
  add() {
    curl -fsSL --max-time 60 --retry 2 --output /dev/null "$key" || return
    printf '%s\n' '# Written by Arcus.' "[arcus-$package]" "name=$package" "baseurl=$url" gpgcheck=1 "gpgkey=$key" \
      'exclude=kubeadm kubelet kubectl' >"$file"
  }
fi

# That of an earlier version.
rm -f "$file" "$keyring"
if is_offered; then exit; fi
why="cannot download the key of $url; check the connection, or write \`region: china\`"
for key; do
  add || continue
  if is_offered; then exit; fi
  if echo "$said" | grep -F "${url%/}" | grep -qE 'GPG error|signature|is not signed'; then
    why="no key verifies the signature of $url; check the node's clock, or use a maintained version"
  else
    why="neither $url nor the repositories of this node have $package $version; correct the version, or add a repository"
    break
  fi
done
rm -f "$file" "$keyring"
echo "error: $why" >&2
exit 1
