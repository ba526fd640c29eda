#!/bin/sh
# installed
cd '/var/lib/arcus/<uuid>' || exit 0
for unit in started/*; do
  [ ! -e "$unit" ] || grep -qsF "service ${unit#*/} " installed || echo "unnoted ${unit#*/}"
done
[ -e installed ] || exit 0
tac installed | awk '!seen[$1 " " $2]++' | while read -r kind name state path; do
  if [ "$kind" != file ]; then
    echo "$kind $name $state"
  elif [ -n "$(find "$path" -prune -size -65536k)" ] && [ "$(sha256sum "$path" | cut -c 1-64)" != "$state" ]; then
    echo "edited $path"
  elif [ -e "replaced/$name" ]; then
    echo "replaced $path"
  else
    echo "file $path"
  fi
done
