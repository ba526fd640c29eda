# shellcheck shell=sh disable=SC2034,SC2154 # Arcus joins its settings, client.sh and the files of `use-database` to a program.
# Reads, copies and compares the databases `console` and `region`. Tables whose names begin with `arcus` are no data.
export LC_ALL=C
namespace=rbd-system client_pod=arcus-database-move
newline='
'

# A login has four lines: host, port, user and password. Without a host, it is that of Rainbond's own server.
is_own() { case $1 in '' | "$newline"*) ;; *) false ;; esac }

# on LOGIN: later statements go to this server, which `server` names.
on() {
  { read -r host && read -r port && IFS= read -r user && IFS= read -r password; } <<END || :
$1
END
  pod=$client_pod server=$host:$port
  if is_own "$1"; then host=127.0.0.1 port=3306 user=root pod=rbd-db-0 server=rbd-db; fi
}

# answers SECONDS: whether the server accepts the login. Otherwise, `said` has the reason.
answers() {
  limit=$(($(date +%s) + $1))
  until said=$(sql 'SELECT 1' 2>&1); do
    said=$(printf '%s\n' "$said" | sed 1q)
    if is_denied || [ "$(date +%s)" -ge $limit ]; then return 1; fi
    sleep 2
  done
}
is_denied() { case $said in *'Access denied'*) ;; *) false ;; esac }

# rows STATEMENTS: prints their result. `kubectl exec` can report success after a broken connection, so a last row is the proof.
rows() {
  said=$(sql "$1; SELECT 'end'" 2>"$work/errors") || :
  [ "${said##*"$newline"}" = end ] || fail "a statement has failed on $server: $(sed 1q "$work/errors")"
  printf '%s\n' "$said" | sed '$d'
}

has_line() { printf '%s\n' "$1" | grep -qxF -e "$2"; }
ours="table_schema IN ('console', 'region') AND table_name NOT LIKE 'arcus%'"
column() { if has_line "$tables" "$1"; then rows "SELECT $2 FROM $1"; fi; }

# Reads what the server has. `identity` has random ids, so only a copy of the same Rainbond shares one.
# `loading` is the id of the cluster that has begun to load its data, and has not finished.
survey() {
  tables=$(rows "SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE $ours")
  services=$(column region.tenant_services service_id)
  teams=$(column region.tenants uuid)
  identity=$(column console.region_info region_id)
  identity=$(printf '%s\n' "$identity" "$teams" | sed '/^$/d')
  loading=$(rows "SELECT table_comment FROM information_schema.tables WHERE table_schema = 'region' AND table_name = 'arcus_loading'")
}

# create_table NAME, in both databases. This also shows that the user may write.
create_table() {
  for database in region console; do
    rows "CREATE DATABASE IF NOT EXISTS $database CHARACTER SET utf8mb4;
      CREATE TABLE IF NOT EXISTS $database.$1 (id INT PRIMARY KEY) COMMENT '$cluster'"
  done
}
drop_table() { rows "DROP TABLE IF EXISTS console.$1, region.$1"; }

# dump FILE ARGUMENT...
dump() {
  file=$1
  shift
  dump_databases "$@" </dev/null >"$file" || fail "mysqldump has failed for $server"
  tail -n 1 "$file" | grep -q '^-- Dump completed' || fail "the dump of $server is not complete"
}

# Prints a digest of all columns and rows. It does not depend on the order of rows, or on the server's version.
digest() {
  rows "SELECT CONCAT_WS('.', table_schema, table_name, column_name) FROM information_schema.columns WHERE $ours" >"$work/lines"
  for database in console region; do
    # With `--no-create-info`, the client of MySQL 8 would read other servers in their default character set.
    dump "$work/rows.sql" --skip-extended-insert $database
    sed -n "s/^INSERT/$database &/p" "$work/rows.sql" >>"$work/lines"
  done
  sort -T "$work" -o "$work/lines" "$work/lines"
  sha256sum <"$work/lines"
}

# copy FROM TO: replaces all tables. Until `drop_table arcus_loading`, the copy counts as incomplete.
copy() {
  on "$1"
  for database in console region; do dump "$work/$database.sql" $database; done
  on "$2"
  create_table arcus_loading
  drops=$(rows "SELECT CONCAT('DROP TABLE ', table_schema, '.\`', table_name, '\`;') FROM information_schema.tables WHERE $ours")
  rows "SET foreign_key_checks = 0; $drops DO 0"
  # Only MySQL 8 has its default collation.
  edit=$(rows "SELECT '/^INSERT/!s/utf8mb4_0900_ai_ci/utf8mb4_general_ci/g' FROM information_schema.collations
    HAVING SUM(collation_name = 'utf8mb4_0900_ai_ci') = 0")
  for database in console region; do
    said=$({ sed "$edit" "$work/$database.sql" && echo "SELECT 'loaded';"; } |
      client mysql --batch --skip-column-names $database 2>"$work/errors") || :
    [ "$said" = loaded ] || fail "$server has not taken the database $database: $(grep -m 1 -i '^error' "$work/errors" | cut -c 1-200)"
  done
}
