# shellcheck shell=sh disable=SC2034,SC2154 # Arcus joins its settings, this file and another one to a program.
# Runs the programs of MySQL in a pod: `pod` in `namespace`.
set -eu
umask 077
host=127.0.0.1 port=3306 user=root password=

fail() {
  echo "error: $1" >&2
  exit 1
}
kube() { kubectl --kubeconfig "$kubeconfig" --namespace "$namespace" "$@"; }
get() { kube --request-timeout=60s get "$@" </dev/null; }

# client PROGRAM ARGUMENT...: the password is the first line of its input. Without one, it is that of the pod's own server.
client() {
  program=$1
  shift
  # shellcheck disable=SC2016 # For the shell of the pod.
  { printf '%s\n' "$password" && cat; } | kube exec --stdin "$pod" -- \
    sh -c 'IFS= read -r given; export MYSQL_PWD="${given:-${MYSQL_ROOT_PASSWORD:-}}"; exec "$@"' sh \
    "$program" "--host=$host" "--port=$port" "--user=$user" --default-character-set=utf8mb4 "$@"
}
sql() { printf '%s\n' "$1" | client mysql --batch --skip-column-names --connect-timeout=10; }
# With `loose`, a program ignores an option that it does not know.
dump_databases() {
  client mysqldump --single-transaction --no-tablespaces --skip-add-locks --hex-blob --loose-column-statistics=0 \
    --loose-set-gtid-purged=OFF "$@"
}

# Creates `pod` for an external server. It ends by itself, if this program is killed.
start_client() {
  kube run "$pod" --image "$image" --restart Never --labels arcus=database-client \
    --overrides '{"spec":{"terminationGracePeriodSeconds":0,"automountServiceAccountToken":false}}' \
    --command -- sleep 7200 </dev/null >/dev/null
}

# wait_for_server SECONDS
wait_for_server() {
  limit=$(($(date +%s) + $1))
  until said=$(sql 'SELECT 1' 2>&1); do
    case $said in *'Access denied'*) [ "$host" = 127.0.0.1 ] || limit=0 ;; esac
    state=$(get pod "$pod" --output 'jsonpath={.status.phase} {.status.containerStatuses[*].state.waiting.reason}') || :
    case $state in Failed* | Succeeded*) limit=0 ;; esac
    [ "$(date +%s)" -lt $limit ] ||
      fail "Rainbond's database at $host:$port does not answer in the pod $namespace/$pod (${state% }): $(echo "$said" | head -n 1)"
    sleep 2
  done
}
