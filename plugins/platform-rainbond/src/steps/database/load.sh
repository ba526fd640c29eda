# shellcheck shell=sh disable=SC2034,SC2154 # Arcus joins its settings, client.sh and this file to a program.
# Loads the dump of a backup, in the empty cluster of a restore. Then Rainbond's worker, which returns with etcd, never
# sees an empty database: it would delete all applications. A database that has survived is newer, and stays.
cd /var/lib/arcus-restore/plugins/rainbond || exit
namespace=arcus-database pod=database disks=/srv/arcus-disks

# The ids of teams are random. A server without one of the backup would make Rainbond delete its applications.
require_same_rainbond() {
  # shellcheck disable=SC2016 # The quotes of MySQL.
  grep -q '^INSERT INTO `tenant_services`' dump.sql || return 0
  teams=$(sql 'SELECT uuid FROM region.tenants')
  if [ -z "$teams" ] || ! grep -qF -e "$teams" dump.sql; then
    fail "the databases console and region of $host are not those of the backup's Rainbond; name another server, or delete their tables to let Arcus load its dump"
  fi
}

# The file `loading-NAME` shows that the tables are those of an interrupted run.
load() {
  if [ ! -e "loading-$1" ]; then
    found=$(sql "SELECT COUNT(DISTINCT table_schema) FROM information_schema.tables WHERE table_schema IN ('console', 'region')")
    case $found in
      0) touch "loading-$1" ;;
      2)
        [ "$1" = own ] || require_same_rainbond
        echo "the $1 database has its tables, and stays as it is"
        return 0
        ;;
      *) fail "only one of the databases console and region of the $1 server has tables; restore the other one, or delete the tables of both to let Arcus load its dump" ;;
    esac
  fi
  # The last line shows that the server has got all of it.
  said=$({ cat dump.sql && echo "SELECT 'loaded';"; } | client mysql --batch --skip-column-names) || :
  [ "$said" = loaded ] || fail "the $1 server has not taken the dump of Rainbond's database"
  rm "loading-$1"
}

# The server writes all its data before the pod ends.
remove_pod() { kube delete pod $pod --ignore-not-found --timeout=600s </dev/null >/dev/null; }

# copy FILE PATCH: creates these objects of the old cluster, without their owners.
copy() {
  metadata="\"namespace\":\"$namespace\",\"uid\":null,\"resourceVersion\":null,\"ownerReferences\":null,\"annotations\":null,\"labels\":null"
  kubectl --kubeconfig "$kubeconfig" patch --local --filename "$1" --type strategic --output json --patch "{\"metadata\":{$metadata$2}" >copy.json
  kube delete --filename copy.json --ignore-not-found --timeout=60s >/dev/null
  kube create --filename copy.json >/dev/null
}

# Starts a copy of the database's pod on its volume. With an empty one, the image creates a new server.
load_own() {
  folder=$(cat folder) place=
  case $folder in "${shared:-none}"/*)
    if grep -qsxF "${folder#"$shared"/}" /var/lib/arcus-restore/kept; then
      echo "the files of the database have survived, and stay as they are"
      return 0
    fi
    # These were read while the server ran, so they do not fit together. A restored disk would also hide the new folder.
    if grep -qs "^[^#]* $disks " /etc/fstab; then mountpoint -q $disks || fail "$disks is not mounted"; fi
    for root in "$shared" $disks; do
      saved=$root/${folder#"$shared"/}
      [ -e "$saved" ] || continue
      old=$root/deleted-claims/$(date +%F)
      mkdir -p "$old"
      mv -T "$saved" "$old/${folder##*/}.$(date +%s)-$$"
      echo "the saved files of the database are in $old"
    done
    [ -d "${folder%/*}" ] || mkdir -m 755 "${folder%/*}"
    mkdir -m 777 "$folder"
    place="\"nodeName\":\"$node\",\"affinity\":null,\"nodeSelector\":null,"
    ;;
  esac
  volume=$(kubectl --kubeconfig "$kubeconfig" patch --local --filename pod.json --patch '{}' \
    --output 'jsonpath={.spec.volumes[?(@.persistentVolumeClaim)].name}')
  if [ -s objects.json ]; then copy objects.json '}'; fi
  copy pod.json ",\"name\":\"$pod\"},\"status\":null,\"spec\":{$place
    \"restartPolicy\":\"Never\",\"terminationGracePeriodSeconds\":300,\"serviceAccountName\":null,\"serviceAccount\":null,
    \"priorityClassName\":null,\"priority\":null,\"preemptionPolicy\":null,
    \"volumes\":[{\"name\":\"${volume%% *}\",\"persistentVolumeClaim\":null,\"hostPath\":{\"path\":\"$folder\",\"type\":\"DirectoryOrCreate\"}}]}"
  wait_for_server 1200
  load own
  remove_pod
}

load_external() {
  { read -r host && read -r port && IFS= read -r user && IFS= read -r password; } </var/lib/arcus-rainbond/database-login
  start_client
  wait_for_server 600
  load external
  # The backup's Rainbond may have another server. This lets `use-database` switch, and copy nothing.
  echo "$host:$port" >/var/lib/arcus-rainbond/database-restored
  remove_pod
}

running=$(get namespace rbd-system --ignore-not-found --output name)
[ -z "$running" ] || fail 'Kubernetes already has Rainbond, so its database is not replaced'
found=$(get namespace $namespace --ignore-not-found --output name)
[ -n "$found" ] || kube create namespace $namespace >/dev/null
# Kubernetes refuses pods without this account, and may not have created it yet.
kube create serviceaccount default >/dev/null 2>&1 || get serviceaccount default >/dev/null
remove_pod
if [ -e folder ]; then load_own; fi
if [ "$external" = yes ]; then load_external; fi
touch loaded
