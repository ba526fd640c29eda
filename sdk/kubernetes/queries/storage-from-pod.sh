#!/bin/sh
# storage-from-pod
process=$(grep -lsxz HOSTNAME='<ident>' /proc/[0-9]*/environ | head -n 1)
hosts='<addresses>' port='<uint>'
connect() { nsenter --net="${process%/*}/ns/net" timeout 3 bash -c ': >/dev/tcp/$0/$1' "$@" 2>&1; }
for host in $(echo $hosts | tr , ' '); do
  case $host in *[a-z]*) host=$(getent ahosts "$host" | awk 'NR == 1 { print $1 }') ;; esac
  said=$(connect "$host" $port)
  case $?,$said in
    0,*) echo "$host port $port" ;;
    124,* | 1,*connect:*) ;;
    *) echo "cannot try $host: $said" >&2 && exit 1 ;;
  esac
done
