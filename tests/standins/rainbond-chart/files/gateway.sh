#!/bin/sh
# A stand-in for Rainbond's gateway. Without free ports, it cannot start. Port 80 follows the paths of ApisixRoutes.
set -eu

if [ "${1:-}" = request ]; then
  read -r _ path _
  while read -r line && [ ${#line} -gt 1 ]; do :; done
  backend=$(awk -v path="$path" '$1 == path { print $2, $3; exit }' /tmp/routes)
  # shellcheck disable=SC2086 # A name and a port.
  printf 'GET %s HTTP/1.0\r\n\r\n' "$path" | nc -w 2 ${backend:-127.0.0.1 7080}
  exit
fi

mkdir -p /www
echo "gateway of a stand-in for Rainbond" > /www/index.html
echo ok > /www/healthz
: > /tmp/routes
# The last three stand for the API's port for browsers, the admin API and the store of routes, which answer everybody.
for port in 7080 6060 9180 12379; do httpd -p $port -h /www; done
nc -ll -p 80 -e sh "$0" request &
nc -ll -p 7070 -e nc rbd-app-ui 7070 &
nc -ll -p 443 -e nc rbd-hub 5000 &
touch /tmp/started
# With `--request-timeout`, kubectl would ignore the account of its pod.
while sleep 10; do
  if timeout 20 kubectl get apisixroutes --all-namespaces > /tmp/new --output \
    'jsonpath={range .items[*]}{.spec.http[0].match.paths[0]} {.spec.http[0].backends[0].serviceName}.{.metadata.namespace} {.spec.http[0].backends[0].servicePort}{"\n"}{end}'; then
    mv /tmp/new /tmp/routes
  fi
done
