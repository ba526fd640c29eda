# shellcheck shell=sh
# Prints the last lines of the kernel, and of the units in the arguments.
last() { timeout 20 journalctl --quiet --no-pager --utc --output=short-iso --lines=500 "$@" | cut -c 1-1000; }
echo '== kernel'
last --dmesg
for unit; do
  printf '\n== %s\n' "$unit"
  last --unit="$unit"
done
