#!/bin/sh
# deleted
cd '<path:/>' || exit
[ ! -d deleted-claims ] || TZ=UTC find "$PWD/deleted-claims" -mindepth 2 -maxdepth 2 ! -name '*.log' \
  \( -type d -empty -printf e -o -printf %y \) -printf ' %CY-%Cm-%Cd %CH:%CM:%.2CS %p\n'
