#!/bin/sh
# Written by Arcus. Usage: arcus-oom-PROGRAM check|set TARGET...
# Protects the processes of PROGRAM from the OOM killer. A target is a mount point, or the control group of a service.
# `check` changes nothing. It prints what lacks the protection, or `refused` if the kernel allows none.
set -u
mode=$1
shift
[ "$mode" = check ] || systemctl daemon-reload || exit
if ! (echo -1000 >/proc/self/oom_score_adj) 2>/dev/null; then
  echo refused
  exit
fi
processes=$(pgrep --ns 1 --nslist pid --euid 0 "^${0##*-}") || [ $? = 1 ] || exit
for target; do
  name=${target#/system.slice/}
  case $(systemctl show -p LoadState -p OOMScoreAdjust -- "$name") in *=-*) ;; *=loaded*) echo "the next start of $name" ;; esac
  for id in $processes; do
    # It can have ended. A negative score is ours, or the operator's.
    { read -r score <"/proc/$id/oom_score_adj" && read -r program <"/proc/$id/comm"; } 2>/dev/null || continue
    [ "$score" -ge 0 ] || continue
    grep -qsF -- "$target" "/proc/$id/cgroup" || grep -qsxzF -- "$target" "/proc/$id/cmdline" || continue
    if [ "$mode" = check ]; then echo "$program ($id)"; else echo -1000 >"/proc/$id/oom_score_adj"; fi
  done
done
exit 0
