# shellcheck shell=sh
# Prints the ends of log files: those of Arcus's jobs, of the pods of the system, and in the folders that are its
# arguments. None of an application.
for folder; do
  shift
  set -- "$@" "$folder"/*.log "$folder"/*/*.log
done
for file in /var/lib/arcus/*/jobs/*/output "$@" /var/log/pods/kube-system_*/*/*.log /var/log/pods/arcus-*/*/*.log; do
  [ -s "$file" ] || continue
  printf '\n== %s\n' "$file"
  tail -n 200 "$file" | cut -c 1-1000
done
