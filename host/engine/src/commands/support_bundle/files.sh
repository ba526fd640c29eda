# shellcheck shell=sh
# Prints the ends of log files: those of Arcus's jobs, of the pods of the system, and in the folders that are its
# arguments. None of an application, and none of an add-on's job, in which Helm and hooks quote its values.
for folder; do
  shift
  set -- "$@" "$folder"/*.log "$folder"/*/*.log
done
for file in /var/lib/arcus/*/jobs/*/output "$@" /var/log/pods/kube-system_*/*/*.log /var/log/pods/arcus-*/*/*.log; do
  case $file in */jobs/addons.*) continue ;; esac
  [ -s "$file" ] || continue
  printf '\n== %s\n' "$file"
  tail -n 200 "$file" | cut -c 1-1000
done
