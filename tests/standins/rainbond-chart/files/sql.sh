#!/bin/sh
# Runs the statements in $1 on Rainbond's database, and prints the rows.
MYSQL_PWD=$MYSQL_PASS exec mysql --host "$MYSQL_HOST" --port "$MYSQL_PORT" --user "$MYSQL_USER" --batch --skip-column-names --execute "$1"
