#!/bin/sh
# Written by Arcus. Usage: arcus-storage-fence [ADDRESS...]
# The bricks of this node refuse these addresses, and no others but those of their volume's option `auth.reject`.
# `gluster volume set` would wait for the lost node, and take the lock of the pool. So this changes the files that the
# bricks read. glusterd can write them again, but the agent repeats this call.
set -eu
volumes='<volume>'
# Exists until the bricks have been told. It is not empty if a fence is lifted.
changed=/run/arcus-storage-fence

for volume in $volumes; do
  [ -d "/var/lib/glusterd/vols/$volume" ] || continue
  cd "/var/lib/glusterd/vols/$volume"
  wanted=$({ sed -n 's/^auth\.reject=//p' info && printf '%s\n' "$@"; } | sed '/^$/d' | paste -sd , -)
  for file in "$volume".*.vol; do
    grep -qs '^ *option auth\.addr\..*\.allow ' "$file" || continue
    old=$(sed -n 's/^ *option auth\.addr\..*\.reject //p' "$file")
    [ "$old" != "$wanted" ] || continue
    if [ -n "$old" ]; then case ,$wanted, in *,"$old",*) ;; *) echo lifts >$changed ;; esac; fi
    touch $changed
    cp -p "$file" arcus.new
    awk -v wanted="$wanted" '
      $2 ~ /^auth\.addr\..*\.reject$/ { next }
      { print }
      $2 ~ /^auth\.addr\..*\.allow$/ && wanted != "" { sub(/allow$/, "reject", $2); print "    option", $2, wanted }' "$file" >arcus.new
    dd of=arcus.new conv=notrunc,fsync count=0 status=none
    mv arcus.new "$file"
  done
done
[ -e $changed ] || exit 0

# A brick then gets its file from glusterd again, and ends the connections that it must refuse. That frees their locks, too.
names=$(echo "$volumes" | tr ' ' '|')
if pkill -HUP -f -- "^[^ ]*glusterfsd .* --volfile-id ($names)\\." && ! pgrep -x glusterd >/dev/null; then
  # The next call tells it. Until then, a new fence has only the kernel's rules, and an old one must keep them.
  [ -s $changed ] || exit 0
  echo 'glusterd does not run, so the bricks keep their fence' >&2
  exit 1
fi
# A client that meets a refusal ends. So a fence that is lifted must leave the bricks before it leaves the kernel.
if [ -s $changed ]; then sleep 1; fi
rm $changed
