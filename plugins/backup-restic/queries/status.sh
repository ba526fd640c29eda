#!/bin/sh
# status
export LC_ALL=C
case $(head -c 4 /usr/local/sbin/arcus-backup) in
  '#!'*) echo 'program script' ;;
  ?*) if /usr/local/sbin/arcus-backup help >/dev/null; then echo 'program binary'; else echo 'program other'; fi ;;
esac
files=$(for list in /var/lib/arcus-*/backup-files; do
  [ -f "$list" ] || continue
  grep -x '[A-Za-z0-9][A-Za-z0-9._-]*' "$list" | while read -r name; do
    [ ! -f "${list%/*}/$name" ] || stat -c '%Y %s %n' "${list%/*}/$name"
  done
done)
if [ -z "$files" ]; then :; elif [ "$files" = "$(cat /var/lib/arcus-backup/notes/saved-files)" ]; then echo 'files saved'; else echo 'files changed'; fi
cd /var/lib/arcus-backup/notes || exit 0
sed 's/^/error /' error
sed 's/^/restoring /' /var/lib/arcus-restore/backups
cat files-* | sed 's/^/volume /'
if [ -e earlier ]; then echo 'owner earlier'; elif [ -d working ]; then echo 'owner this'; fi
sed 's/^/checked /' checked
sort -u lost-acls | sed 's/^/lost-acls /'
sed -n 's/^repository=/repository /p; s/^shared=/shared /p' working/settings
sums() { (cd "$1" && sha256sum -- *); }
[ -e working/settings ] && [ "$(sums ../wanted)" = "$(sums working)" ] || exit 0
echo "now $(date +%s)"
sed 's/^/backup /' catalog
