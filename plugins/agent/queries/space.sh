#!/bin/sh
# space
cd '<path:/>' || exit
stat -f -c 'storage %S %b %a' .
mountpoint -q . || echo bare
[ ! -d claims ] || find claims -maxdepth 1 -type f -printf 'disk %s %P\n'
for path in .arcus-disks/*.new .arcus-disks/*.old .arcus-disks/*.repair .arcus-disks/*.repaired .arcus-restore/*; do
  [ ! -e "$path" ] || find "$PWD/$path" -maxdepth 0 -mmin +10 -printf 'leftover %p\n'
done
count() {
  [ -d "$1" ] || return 0
  {
    find "$1" -maxdepth 1 -type f -printf '%k %P\0'
    timeout 3 find "$1" -mindepth 2 -printf '%k %P\0' || [ $? != 124 ] || printf '\0unfinished\0'
  } | tr '\n\0' '?\n' | awk -F '[ /]' -v part="$1" '
    $0 == "unfinished" { print $0, part }
    NF > 1 { sum[$2] += $1 }
    END { for (name in sum) printf "%s %.0f %s\n", part, sum[name], name }'
}
count claims
count deleted-claims
