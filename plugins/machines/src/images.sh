#!/bin/sh
# Written by Arcus. Answers one request of containerd for an image of a bundle. systemd passes the connection.
set -eu
cd /var/lib/arcus-bundle/images
reply() { printf 'HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: %s\r\n%b\r\n' "$@"; }
missing() {
  reply '404 Not Found' 0 ''
  exit
}

read -r method target _
while read -r header && [ ${#header} -gt 1 ]; do :; done
case $method in GET | HEAD) ;; *) missing ;; esac
case $target in *..* | *[!A-Za-z0-9._/:?=%-]*) missing ;; esac
path=${target%%\?*} kind=application/octet-stream
case $target in
  /v2/*/blobs/sha256:* | /v2/*/manifests/sha256:*) hex=${path##*:} ;;
  /v2/*/manifests/*\?ns=*)
    registry=$(echo "${target##*ns=}" | sed 's/%3[Aa]/:/') repository=${path%/manifests/*}
    hex=$(cat "tags/$registry/${repository#/v2/}/_${path##*/}" 2>/dev/null) || missing
    ;;
  *) missing ;;
esac
[ -f "blobs/$hex" ] || missing
if [ -f "types/$hex" ]; then read -r kind <"types/$hex"; fi
reply '200 OK' "$(stat -c %s "blobs/$hex")" "Content-Type: $kind\r\nDocker-Content-Digest: sha256:$hex\r\n"
[ "$method" = HEAD ] || exec cat "blobs/$hex"
