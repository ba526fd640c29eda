#!/bin/sh
# A stand-in for Rainbond's console. Every page needs the database. The first user becomes its administrator.
set -eu
sql() { sh /files/sql.sh "$1"; }

if [ "${1:-}" != request ]; then
  until sql 'CREATE TABLE IF NOT EXISTS console.users (name VARCHAR(24) PRIMARY KEY, token CHAR(64), is_admin BOOL);
    CREATE TABLE IF NOT EXISTS console.settings (name VARCHAR(24) PRIMARY KEY);
    CREATE TABLE IF NOT EXISTS console.region_info (id INT PRIMARY KEY, region_id CHAR(36));
    INSERT IGNORE INTO console.region_info VALUES (1, UUID());
    CREATE TABLE IF NOT EXISTS region.tenants (uuid CHAR(36) PRIMARY KEY);
    CREATE TABLE IF NOT EXISTS region.tenant_services (service_id VARCHAR(63) PRIMARY KEY)'; do sleep 3; done
  # The original migrates its tables at each start.
  sleep 20
  exec nc -ll -p 7070 -e sh "$0" request
fi

answer() { # status, body
  printf 'HTTP/1.0 %s\r\nContent-Type: application/json\r\nContent-Length: %s\r\n\r\n%s' "$1" "${#2}" "$2"
  exit
}
field() { echo "$body" | tr '&' '\n' | sed -n "s/^$1=//p"; }
token_of() { echo "$1 $(field password)" | sha256sum | cut -d ' ' -f 1; }

read -r method path _
length=0 token='' body=''
while read -r name first second && [ ${#name} -gt 1 ]; do
  case $name in
    Content-Length:) length=${first%?} ;;
    Authorization:) token=$(echo "$second" | tr -cd 0-9a-f) ;;
  esac
done
[ "$length" = 0 ] || body=$(head -c "$length")
state=$(sql "SELECT IF(COUNT(*), 'true', 'false'), IF((SELECT COUNT(*) FROM console.settings), 'false', 'true') FROM console.users") ||
  answer '500 Error' '{"msg":"no database"}'
has_user=${state%%[!a-z]*} registers=${state##*[!a-z]}
case "$method ${path%%\?*}" in
  'GET /console/config/info')
    answer '200 OK' '{"data":{"bean":{"is_user_register":{"enable":true,"value":'"$has_user"'},"is_regist":{"enable":'"$registers"',"value":null}}}}'
    ;;
  'POST /console/users/register')
    [ "$registers" = true ] || answer '403 Forbidden' '{"msg":"registration is closed"}'
    user=$(field user_name | tr -cd a-z0-9-)
    token=$(token_of "$user")
    sql "INSERT INTO console.users VALUES ('$user', '$token', NOT $has_user)" || answer '400 Bad Request' '{"msg":"failed"}'
    ;;
  'POST /console/users/login')
    token=$(token_of "$(field nick_name)")
    [ -n "$(sql "SELECT name FROM console.users WHERE token = '$token'")" ] || answer '400 Bad Request' '{"msg":"authorization fail"}'
    ;;
  'PUT /console/enterprise/registerstatus')
    [ "$(sql "SELECT is_admin FROM console.users WHERE token = '$token'")" = 1 ] || answer '400 Bad Request' '{"msg":"no jurisdiction"}'
    case $body in
      *false*) sql "INSERT IGNORE INTO console.settings VALUES ('closed')" ;;
      *) sql 'DELETE FROM console.settings' ;;
    esac
    ;;
  *) answer '404 Not Found' '{}' ;;
esac
answer '200 OK' '{"data":{"bean":{"token":"'"$token"'"}}}'
