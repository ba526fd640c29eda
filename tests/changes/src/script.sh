#!/bin/sh
# script.sh SCRIPT STAND-INS KILL ARGUMENT...: runs the script with the present folder as the root of its machine. It is killed
# before its change of a file with the number KILL. STAND-INS has functions for the programs that the test lacks.
# shellcheck disable=SC2317 # The script calls these functions.
root=$PWD kill_at=$3
printf %s "$1" | sed -E "s#/(etc|var|run|proc)/#$root&#g" >"$root/.script"
eval "$2"
shift 3
: >"$root/.changes"
change() {
  echo >>"$root/.changes"
  [ "$(wc -l <"$root/.changes")" != "$kill_at" ] || command kill -KILL 0
  command "$@"
}
cp() { change cp "$@"; }
dd() { change dd "$@"; }
mv() { change mv "$@"; }
rm() { change rm "$@"; }
# A second run is never in the same second.
date() { echo $$; }
sleep() { :; }
sync() { :; }
# shellcheck source=/dev/null
. "$root/.script"
