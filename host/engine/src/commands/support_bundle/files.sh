# shellcheck shell=sh
# Prints the ends of log files: those of Arcus's jobs, the storage and the pods of the system. None of an application.
for file in /var/lib/arcus/*/jobs/*/output /var/log/glusterfs/*.log /var/log/glusterfs/bricks/*.log \
  /var/log/pods/kube-system_*/*/*.log /var/log/pods/arcus-*/*/*.log; do
  [ -s "$file" ] || continue
  printf '\n== %s\n' "$file"
  tail -n 200 "$file" | cut -c 1-1000
done
