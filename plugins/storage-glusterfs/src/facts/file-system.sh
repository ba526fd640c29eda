#!/bin/sh
# file-system
path='<path:/>'
while [ ! -e "$path" ]; do path=$(dirname "$path"); done
stat -f -c %T "$path"
