#!/bin/sh
# pull
way='<enum:direct|proxy|as-containerd>' proxy='<url>' url='<url>' origin='<url>'
trust='<enum:system|authority>' login='<enum:none|header|challenge>'
host=$(echo "$url" | cut -d/ -f3) origin=$(echo "$origin" | cut -d/ -f3)
unset http_proxy https_proxy HTTPS_PROXY
# Others can have given containerd a proxy that the cluster file lacks.
of_containerd() {
  grep -ziE "^$1=" "/proc/$(pgrep -ox containerd)/environ" 2>/dev/null | tr '\0' '\n' | head -n 1 | cut -d= -f2-
}
case $way in
  proxy) http_proxy=$proxy https_proxy=$proxy ;;
  as-containerd) http_proxy=$(of_containerd http_proxy) https_proxy=$(of_containerd https_proxy) no_proxy=$(of_containerd no_proxy) ;;
esac
export http_proxy https_proxy no_proxy
[ "$host" = "$origin" ] || url="$url?ns=$origin"
types=application/vnd.oci.image.index.v1+json,application/vnd.oci.image.manifest.v1+json
types=$types,application/vnd.docker.distribution.manifest.list.v2+json,application/vnd.docker.distribution.manifest.v2+json

# $1 is the header Authorization. It goes through a pipe, because other users see arguments.
send() {
  authorization=$1
  shift
  [ "$trust" = system ] || set -- --cacert "@folder@/arcus-authority-$host.pem" "$@"
  printf 'header = "Authorization: %s"\n' "$authorization" |
    curl -sS --config - --proto =http,https --location --max-time 5 "$@"
}
ask() {
  answer=$(send "$1" --head --header "Accept: $types" --url "$url") || exit
  status=$(printf '%s\n' "$answer" | awk '/^HTTP\// { status = $2 } END { print status + 0 }')
}
challenge() {
  printf '%s\n' "$answer" | sed -n "s/^www-authenticate: *bearer.*[ ,]$1=\"\([^\"]*\)\".*/\1/Ip" | tail -n 1
}

header='' basic=''
case $login in
  header) header=$(sed -n 's/^ *Authorization = "\(.*\)"/\1/p' "@folder@/certs.d/$host/hosts.toml" | head -n 1) ;;
  # The file is TOML or YAML.
  challenge) basic=$(awk -v host="$host" '{ gsub(/"/, "") }
    index($0, ".configs." host ".auth]") || $1 == host ":" { found = 1 }
    found && NF > 1 && $1 ~ /^auth:?$/ { print "Basic " $NF; exit }' '@logins@') || exit ;;
esac
ask "$header"
if [ "$status" = 401 ]; then
  realm=$(challenge realm)
  if [ -n "$realm" ]; then
    token=$(send "$basic" --get --data-urlencode "service=$(challenge service)" \
      --data-urlencode "scope=$(challenge scope)" --url "$realm") || exit
    token=$(printf '%s\n' "$token" | sed -n 's/.*"\(access_\)\{0,1\}token" *: *"\([^"]*\)".*/\2/p' | head -n 1)
    [ -z "$token" ] || ask "Bearer $token"
  elif [ -n "$basic" ]; then
    ask "$basic"
  fi
fi
# Harbor answers a wrong path with its web interface.
last=$(printf '%s\n' "$answer" | grep -i '^content-type:' | tail -n 1)
case $status$last in 200*text/html*) echo page ;; *) echo "$status" ;; esac
