# shellcheck shell=sh disable=SC2034,SC2154 # Arcus joins its settings, client.sh and this file to a program.
# Writes into the directory that is its argument, unless Rainbond is not installed:
#   dump.sql       the databases, all as they were at one moment
#   pod.json       for Rainbond's own server: its pod
#   objects.json   the ConfigMaps and Secrets of that pod
#   folder         the path of its volume, if that is a folder on the nodes
#   covers         the same below the shared directory, which tells the backup that this volume needs no hook
cd "$1" || exit
namespace=rbd-system

server() { get rainbondcluster rainbondcluster --output "jsonpath={.spec.regionDatabase.$1}"; }

use_external_server() {
  host=$(server host)
  port=$(server port)
  user=$(server username)
  password=$(server password)
  pod=arcus-database-$(date +%s)-$$ databases='console region'
  kube delete pod --selector arcus=database-client --field-selector status.phase=Succeeded </dev/null >/dev/null
  trap 'kube delete pod "$pod" --ignore-not-found --wait=false </dev/null >/dev/null' EXIT
  start_client
  wait_for_server 300
}

use_own_server() {
  pod=rbd-db-0
  wait_for_server 120
  databases=$(sql "SHOW DATABASES WHERE \`Database\` NOT IN ('information_schema', 'mysql', 'performance_schema', 'sys')")
  get pod $pod --output json >pod.json
  objects=$(get pod $pod --output 'jsonpath={range .spec.volumes[*].configMap}configmap/{.name} {end}{range .spec.volumes[*].secret}secret/{.secretName} {end}{range .spec.containers[*].env[*].valueFrom.secretKeyRef}secret/{.name} {end}{range .spec.imagePullSecrets[*]}secret/{.name} {end}')
  objects=$(echo "$objects" | tr ' ' '\n' | grep '/.' | sort -u)
  # shellcheck disable=SC2086 # Names of Kubernetes.
  if [ -n "$objects" ]; then get $objects --ignore-not-found --output json; fi >objects.json
  claim=$(get pod $pod --output 'jsonpath={.spec.volumes[*].persistentVolumeClaim.claimName}')
  volume=$(get pvc "${claim%% *}" --output 'jsonpath={.spec.volumeName}')
  source=$(get pv "$volume" --output 'jsonpath={.spec.hostPath.path}{.spec.local.path}{.spec.csi.driver}:{.spec.csi.volumeHandle}')
  source=${source%:}
  case $source in
    volumes.arcus:*) echo "claims/${source#*:}" >covers ;;
    /var/lib/arcus-volumes/*) echo "rainbond/${source##*/}" >covers ;;
    "${shared:-none}"/*) echo "${source#"$shared"/}" >covers ;;
    /*) echo "$source" >folder ;;
  esac
  [ ! -e covers ] || echo "$shared/$(cat covers)" >folder
}

own=$(get statefulset rbd-db --ignore-not-found --output name)
operator=$(get deployment rainbond-operator --ignore-not-found --output name)
other=
# Rainbond's own settings decide: those of the cluster file may not be applied yet.
if [ -n "$operator" ]; then other=$(server host); fi
if [ -n "$other" ]; then
  use_external_server
elif [ -n "$own" ]; then
  use_own_server
else
  exit 0
fi
set -f
# shellcheck disable=SC2086 # Names of databases.
dump_databases --databases $databases </dev/null >dump.sql || fail "mysqldump has failed for Rainbond's database"
tail -n 1 dump.sql | grep -q '^-- Dump completed' || fail "the dump of Rainbond's database is not complete"
