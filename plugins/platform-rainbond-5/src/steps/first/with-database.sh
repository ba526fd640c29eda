#!/bin/sh
# Written by Arcus: runs the installer with the database password as an argument.
password=$(sed -n 's/^password="\(.*\)"$/\1/p' /opt/arcus/database.cnf)
/opt/arcus/grctl "$@" --exdb-passwd "$password" 2>&1 | sed -u "s|$password|(redacted)|g"
