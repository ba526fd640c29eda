#!/bin/sh
# parts
# shellcheck disable=SC2012 # Only ls sorts by time, and the names of logs have no spaces.
get() { curl -sk --noproxy '*' --max-time 2 "$1"; }
last() { for log in $logs; do tail -n "$1" "$log"; done | cut -d ' ' -f 4-; }
for part in kube-apiserver:6443 kube-controller-manager:10257 kube-scheduler:10259 etcd:2379; do
  name=${part%:*}
  if [ ! -e "/etc/kubernetes/manifests/$name.yaml" ]; then
    echo "$name missing"
  elif get "https://127.0.0.1:${part#*:}/healthz" >/dev/null || [ $? != 7 ]; then
    echo "$name listens"
  else
    log=$(ls -t /var/log/containers/"$name"-*_kube-system_"$name"-*.log | head -n 1)
    # A program that has just restarted has not failed yet. The folder also has its last run with the same manifest.
    log=$(readlink "$log") && logs=$(ls -t "${log%/*}"/*.log | head -n 2) || logs=
    echo "$name down $({ last 200 | grep -iE '^(error|panic)|"(fatal|panic)"'; last 1; } | head -n 1 | cut -c 1-300)"
  fi
done
get http://127.0.0.1:2381/metrics | grep -E '^etcd_(mvcc_db_total_size_in_bytes|server_quota_backend_bytes) '
exit 0
