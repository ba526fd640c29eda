#!/bin/sh
# A stand-in for kubectl. /srv/pods lists the pods. Their hooks are in /srv/hook and /srv/dump-hook, and run on this machine.
[ ! -e /srv/api-down ] || exit 1
case $* in
  *' get pods '*) cat /srv/pods ;;
  *' get pv '*) echo 'shop data volumes.arcus:shop_db_1' ;;
  *before-backup-container\}) ;;
  *before-backup\}) [ ! -e /srv/hook ] || cat /srv/hook ;;
  *backup-dump\}) [ ! -e /srv/dump-hook ] || cat /srv/dump-hook ;;
  *' exec db'*)
    while [ "$1" != -- ]; do shift; done
    shift
    cd /srv/shared/claims/shop_db_1 || exit
    [ ! -e "/srv/no-$1" ] || exit 1
    [ -e /srv/kubelet-restarts ] || exec "$@"
    # The real one then ends with 0, too.
    "$@" | head -c 4
    ;;
  *) exit 1 ;;
esac
