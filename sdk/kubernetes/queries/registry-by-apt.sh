#!/bin/sh
# registry-by-apt
way='<enum:direct|proxy>' proxy='<url>' url='<url>'
[ $way = direct ] || export http_proxy=$proxy https_proxy=$proxy
work=$(mktemp -d) && trap 'rm -r "$work"' EXIT || exit
[ -e /etc/ssl/certs/ca-certificates.crt ] && verify=true || verify=false
said=$(/usr/lib/apt/apt-helper -o Acquire::Retries=0 -o Acquire::http::Timeout=10 -o Acquire::https::Verify-Peer="$verify" \
  -o Debug::Acquire::http=true -o Debug::Acquire::https=true download-file "$url" "$work/answer" 2>&1) && echo 'HTTP/1.1 200' && exit
echo "$said" | grep -i '^www-authenticate:'
echo "$said" | sed -n 's|^E: Failed to fetch [^ ]*  *\([45][0-9][0-9]\) .*|HTTP/1.1 \1|p' | grep . && exit
{ echo "$said" | sed -n 's/^E: Failed to fetch [^ ]*  *//p' | grep . || echo "$said"; } >&2
exit 1
