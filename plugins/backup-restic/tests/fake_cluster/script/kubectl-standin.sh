#!/bin/sh
# A stand-in for kubectl. The pod shop/db has the claim db. Its command is in /srv/hook, and runs on this machine.
[ ! -e /srv/api-down ] || exit 1
case $* in
  *' get pods '*) printf '%s\n' 'shop db claim db' 'other thief claim %2Fsrv%2Fshared%2Fclaims%2Fshop_web_2' ;;
  *' get pv '*) echo 'shop db volumes.arcus:shop_db_1' ;;
  *before-backup-container\}) ;;
  *before-backup\}) cat /srv/hook ;;
  *' exec db -- '*)
    while [ "$1" != -- ]; do shift; done
    shift
    cd /srv/shared/claims/shop_db_1 && exec "$@"
    ;;
  *) exit 1 ;;
esac
