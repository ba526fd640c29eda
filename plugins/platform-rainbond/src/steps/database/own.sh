# shellcheck shell=sh disable=SC2034,SC2154 # Arcus joins its settings, client.sh and the files of `use-database` to a program.
# Starts and removes Rainbond's own server, and sets its password.
claim=rbd-db-rbd-db-0

# The password that the operator gives to Rainbond. It keeps a Secret that exists, and otherwise derives a weak one.
stored_password() {
  encoded=$(field secret rbd-db '{.data.mysql-password}') || return
  printf %s "$encoded" | base64 -d
}

# store_password PASSWORD. Without an owner, the Secret stays as long as the volume.
store_password() {
  printf '{"apiVersion":"v1","kind":"Secret","metadata":{"name":"rbd-db"},"stringData":{"mysql-user":"root","mysql-password":"%s","password":"%s"}}' "$1" "$1" |
    change apply --server-side --force-conflicts --field-manager=arcus --validate=false --filename -
  echo '{"metadata":{"ownerReferences":null}}' | merge secret rbd-db
}

# Prints nothing, `current`, or `outdated`: Rainbond has used another server since.
own_volume() {
  found=$(field pvc $claim '{.metadata.name} {.metadata.annotations.arcus/outdated}') || return
  case $found in *true) echo outdated ;; ?*) echo current ;; esac
}

# The volume stays.
set_aside_own() {
  found=$(own_volume)
  [ -z "$found" ] || change annotate pvc $claim --overwrite arcus/outdated=true
  change delete daemonset/arcus-database-image rbdcomponent/rbd-db statefulset/rbd-db --ignore-not-found --wait=false
}

# Lets the operator create the server, while Rainbond has an external one. It does so only if a login is missing.
# So the console loses its login, and stops. The worker stops too, because the external server may be empty.
create_own() {
  is_disturbed=yes
  change apply --server-side --force-conflicts --field-manager=arcus --validate=false --filename - <<END
apiVersion: rainbond.io/v1alpha1
kind: RbdComponent
metadata:
  name: rbd-db
  labels: { name: rbd-db, app.kubernetes.io/managed-by: Helm }
  annotations: { meta.helm.sh/release-name: rainbond, meta.helm.sh/release-namespace: $namespace }
spec: { image: "$image", replicas: 1, priorityComponent: true }
END
  stop_operator
  found=$(get rbdcomponents --output name)
  for name in rbd-app-ui rbd-worker; do
    if has_line "$found" rbdcomponent.rainbond.io/$name; then scale rbdcomponent $name 0; fi
  done
  echo '{"spec":{"uiDatabase":null}}' | merge rainbondcluster rainbondcluster
  scale deployment rainbond-operator 1
  limit=$(($(date +%s) + 600))
  until [ -n "$(field statefulset rbd-db '{.metadata.name}')" ]; do
    [ "$(date +%s)" -lt $limit ] || fail "Rainbond's operator does not create the database rbd-db"
    sleep 2
  done
}

# patch_own CONTAINER VOLUME: further fields of both. The operator never updates the server, and its probe has the password.
patch_own() {
  # shellcheck disable=SC2016 # For the shell of the pod.
  probe='["sh","-c","MYSQL_PWD=$MYSQL_ROOT_PASSWORD mysql --user=root --execute=\"SELECT 1\""]'
  change patch statefulset rbd-db --patch '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null},"template":{"spec":{
    "containers":[{"name":"rbd-db","readinessProbe":{"exec":{"command":'"$probe"'}},'"$1"'}],
    "volumes":[{"name":"arcus-reset",'"$2"'}]}}}}'
}

restart_own() {
  kube delete pod rbd-db-0 --ignore-not-found --grace-period=120 --timeout=300s >/dev/null
  answers 1200 || fail "rbd-db does not answer after its restart: $said"
}

# Waits for the server, and gives it the password of `target`.
open_own() {
  on "$target"
  wanted=$password
  statement="ALTER USER IF EXISTS root@'%' IDENTIFIED BY '$wanted', root@localhost IDENTIFIED BY '$wanted'"
  stored=$(stored_password)
  answers 1200 || is_denied || fail "rbd-db does not answer: $said"
  if is_denied; then
    stop_operator
    password=$stored
    if answers 0; then
      rows "$statement"
    else
      # Its files are not of the same time as Kubernetes, as after a restore. MySQL runs this file at its start.
      printf '{"apiVersion":"v1","kind":"Secret","metadata":{"name":"arcus-reset"},"stringData":{"reset.sql":"%s;\\n"}}' "$statement" |
        change apply --server-side --force-conflicts --field-manager=arcus --validate=false --filename -
      patch_own '"args":["--init-file=/arcus/reset.sql"],"volumeMounts":[{"name":"arcus-reset","mountPath":"/arcus"}]' '"secret":{"secretName":"arcus-reset"}'
      password=$wanted
      restart_own
    fi
  fi
  [ "$stored" = "$wanted" ] || stop_operator
  forget_old_password
  # Without a password, the client takes the one that the pod has started with.
  password=
  arguments=$(field pod rbd-db-0 '{.spec.containers[0].args}')
  case $arguments in *reset.sql*) restart_own ;; *) answers 0 || restart_own ;; esac
  change delete secret arcus-reset --ignore-not-found
}

forget_old_password() {
  found=$(field statefulset rbd-db '{.metadata.name}')
  # shellcheck disable=SC2016 # A key of the patch.
  [ -z "$found" ] || patch_own '"args":null,"volumeMounts":[{"mountPath":"/arcus","$patch":"delete"}]' '"$patch":"delete"'
  on "$target"
  store_password "$password"
}
