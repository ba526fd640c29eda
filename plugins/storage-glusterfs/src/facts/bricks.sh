#!/bin/sh
# bricks
volume='<ident>'
ask() { gluster --log-file=/dev/null --mode=script --timeout=20 volume status "$volume" --xml; }
answer=$(ask)
status=$?
# The request with which glusterd learns that a peer has gone fails.
case $answer in *'Locking failed'*) ask ;; *) printf '%s\n' "$answer" && exit $status ;; esac
