#!/bin/sh
# A stand-in for kubectl and for MySQL in a pod. Files in $TOP play the cluster and the server.
cd "$TOP" || exit
echo "$*" >>arguments
case $* in
  *' exec '*)
    IFS= read -r password
    printf %s "$password" >password
    case $* in
      *' mysqldump '*) cat dump ;;
      *--connect-timeout*)
        case $(cat) in
          *COUNT*) cat databases ;;
          *uuid*) cat teams ;;
          SHOW*) printf '%s\n' console region plugin ;;
          *) echo 1 ;;
        esac
        ;;
      *)
        cat >received
        echo 1 >databases
        [ ! -e breaks ] && echo 2 >databases && echo loaded
        ;;
    esac
    ;;
  *' get namespace rbd-system '* | *' get statefulset '* | *' get deployment '*) [ ! -e installed ] || echo rainbond ;;
  *regionDatabase.password*) printf %s 'a "pass" \word' ;;
  *regionDatabase.*) [ ! -e external ] || echo 3306 ;;
  *' get pv '*) cat volume ;;
  *' patch '*) echo "$*" ;;
esac
