#!/bin/sh
# Starts MariaDB as the image of MySQL starts its server: on an empty volume, it begins a new database.
set -eu
options='--no-defaults --datadir=/var/lib/mysql --tmpdir=/tmp --innodb-use-native-aio=0 --user=root --innodb-buffer-pool-size=32M --innodb-log-file-size=8M'
mkdir -p /etc /run/mysqld
[ -e /etc/passwd ] || echo 'root:x:0:0::/root:/bin/sh' > /etc/passwd
if [ ! -e /var/lib/mysql/initialised ]; then
  rm -rf /var/lib/mysql/* /tmp/new
  # The shared directory is slow for many small files.
  # shellcheck disable=SC2086 # Several options.
  mariadb-install-db $options --datadir=/tmp/new --force --skip-test-db --skip-name-resolve --auth-root-authentication-method=normal
  cp -r /tmp/new/. /var/lib/mysql
  touch /var/lib/mysql/initialised
fi
# Only a new database gets the password. The last statement marks the end.
if [ ! -d /var/lib/mysql/region ]; then
  cat > /tmp/init.sql << X
DROP USER IF EXISTS root@'127.0.0.1', root@'::1';
GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$MYSQL_ROOT_PASSWORD' WITH GRANT OPTION;
GRANT ALL ON *.* TO root@localhost IDENTIFIED BY '$MYSQL_ROOT_PASSWORD';
CREATE DATABASE IF NOT EXISTS console;
CREATE DATABASE region;
X
  set -- --init-file=/tmp/init.sql
fi
# shellcheck disable=SC2086 # Several options.
exec mariadbd $options --bind-address=0.0.0.0 --skip-name-resolve "$@"
