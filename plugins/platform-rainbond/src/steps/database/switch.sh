# shellcheck shell=sh disable=SC2034,SC2154 # Arcus joins its settings, client.sh and the files of `use-database` to a program.
# Stops Rainbond's writers, and starts them on a server. The operator gives them their login, but only when it starts.

change() { kube --request-timeout=60s "$@" >/dev/null; }
# merge KIND NAME: the patch is the input, because it can have a password.
merge() { change patch "$1" "$2" --type merge --patch-file /dev/stdin; }
field() { get "$1" "$2" --ignore-not-found --output "jsonpath=$3"; }
quoted() { printf '"%s"' "$(printf %s "$1" | sed 's/[\\"]/\\&/g')"; }

# login_of FIELD: the login in Rainbond's settings. Empty: it uses its own server.
login_of() {
  field rainbondcluster rainbondcluster "{.spec.$1.host}{\"\\n\"}{.spec.$1.port}{\"\\n\"}{.spec.$1.username}{\"\\n\"}{.spec.$1.password}"
}

# The objects that the worker deletes if its database lacks their id: `ID NAMESPACE/NAME`.
applications() {
  get deployments,statefulsets,daemonsets,cronjobs,jobs,persistentvolumeclaims --all-namespaces --selector service_id,creater_id \
    --output 'jsonpath={range .items[*]}{.metadata.labels.service_id} {.metadata.namespace}/{.metadata.name}{"\n"}{end}'
}

# wait_for_end NAMES: a pod on a lost node never ends, so after a minute, its deletion is enough.
wait_for_end() {
  begun=$(date +%s)
  while :; do
    pods=$(get pods --selector "name in ($1)" --field-selector status.phase!=Failed,status.phase!=Succeeded \
      --output 'jsonpath={range .items[*]}{.metadata.name} {.metadata.deletionTimestamp}{"\n"}{end}')
    waited=$(($(date +%s) - begun))
    [ -n "$pods" ] || return 0
    [ $waited -lt 60 ] || echo "$pods" | grep -q ' $' || return 0
    [ $waited -lt 300 ] || fail "the pod ${pods%% *} does not end"
    sleep 1
  done
}

scale() { echo "{\"spec\":{\"replicas\":$3}}" | merge "$1" "$2"; }

stop_operator() {
  is_disturbed=yes
  scale deployment rainbond-operator 0
  wait_for_end rainbond-operator
}

stop_writers() {
  stop_operator
  found=$(get deployments,daemonsets --output name)
  for name in rbd-app-ui rbd-api rbd-worker; do
    if has_line "$found" deployment.apps/$name; then scale deployment $name 0; fi
  done
  if has_line "$found" daemonset.apps/rbd-chaos; then
    echo '{"spec":{"template":{"spec":{"nodeSelector":{"arcus/stopped":"true"}}}}}' | merge daemonset rbd-chaos
  fi
  wait_for_end rbd-app-ui,rbd-api,rbd-worker,rbd-chaos
}

# start_on LOGIN. One patch changes the server, so an interruption leaves Rainbond with either the old or the new one.
start_on() {
  stop_writers
  on "$1"
  if is_own "$1"; then
    echo '{"spec":{"regionDatabase":null,"uiDatabase":null}}' | merge rainbondcluster rainbondcluster
  else
    fields="\"host\":$(quoted "$host"),\"port\":$port,\"username\":$(quoted "$user"),\"password\":$(quoted "$password")"
    printf '{"spec":{"regionDatabase":{%s,"name":"region"},"uiDatabase":{%s,"name":"console"}}}' "$fields" "$fields" |
      merge rainbondcluster rainbondcluster
    set_aside_own
  fi
  for name in rbd-app-ui rbd-worker; do
    count=$(field rbdcomponent $name '{.spec.replicas}')
    if [ "$count" = 0 ]; then scale rbdcomponent $name "$replicas"; fi
  done
  scale deployment rainbond-operator 1
  is_disturbed=
}
