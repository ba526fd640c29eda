# The beginning of a job's program; tasks/programs.rs adds the command. $1 is the job's folder. It holds the lock as
# long as it runs, which is how others know that the job runs.
set -u
umask 022
cd / || exit 1
exec 9>>"$1/lock"
# A probe can have the lock for a moment.
flock -w 10 9 || exit 1
[ ! -e "$1/began" ] || exit 1
PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/sbin:/usr/local/bin
LC_ALL=C HOME=/root USER=root LOGNAME=root
export PATH LC_ALL HOME USER LOGNAME
# With `machines.proxy`, only packages and images use a proxy. kubeadm would copy it into the pods of Kubernetes.
[ -e /etc/arcus-proxy ] || use_proxies /etc/environment
date +%s >"$1/began.new" && flush "$1" && mv "$1/began.new" "$1/began" && flush "$1" || exit 1
