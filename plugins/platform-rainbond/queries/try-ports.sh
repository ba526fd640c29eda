#!/bin/sh
# Prints `TARGET CONNECTIONS STATUS` for each ADDRESS:PORT of the path. The page needs no login in the console itself.
from='<enum:node|pod>' name='<ident>' targets='<path:/>'
network=/proc/self
if [ "$from" = pod ]; then
  process=$(grep -lsxz HOSTNAME="$name" /proc/[0-9]*/environ | head -n 1)
  [ -n "$process" ] || { echo "the pod $name has ended" >&2; exit 1; }
  network=${process%/*}
fi
for target in $(echo "$targets" | tr / ' '); do
  nsenter --net="$network/ns/net" curl --silent --noproxy '*' --connect-timeout 0.7 --max-time 5 --output /dev/null \
    --write-out "$target %{num_connects} %{http_code}\n" "http://$target/console/perms" &
done
wait
