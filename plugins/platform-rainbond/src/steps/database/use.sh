# shellcheck shell=sh disable=SC2034,SC2154 # Arcus joins its settings, client.sh and the files of `use-database` to a program.
# Lets Rainbond use the server in `database-login`, with all its data. It runs before Helm, so Helm never changes the server.
# Arguments: KUBECONFIG, and one of these:
#   check       changes nothing, and prints what differs
#   apply       moves the data, if necessary
#   replace     the same, and replaces an older copy
#   start-empty the same, and starts without data if the present server is dead, and no application runs
# It keeps no state of its own, so it can run again after any interruption. src/steps/database.rs knows its exit statuses.
kubeconfig=$1 mode=$2
cd /var/lib/arcus-rainbond || exit
work=$PWD/move is_disturbed='' is_blank=''
OLDER_COPY=10 NO_DATA=11 OTHER_DATA=12 LACKS_APPLICATIONS=13

refuse() {
  echo "error: $2" >&2
  exit "$1"
}

target=$(cat database-login)
installed=$(field deployment rainbond-operator '{.spec.replicas}')
if [ -n "$installed" ]; then
  found=$(field rainbondcluster rainbondcluster '{.metadata.name}')
  [ -n "$found" ] || installed=
fi
present=
[ -z "$installed" ] || present=$(login_of regionDatabase)

check() {
  on "$target"
  stored=$(stored_password)
  if [ -z "$installed" ]; then
    running=$(applications)
    volume=$(own_volume)
    if is_own "$target" && [ -z "$stored$volume" ]; then echo "rbd-db has no password yet"; fi
    if [ -n "$running" ] && ! { [ -n "$(find . -name database-approved -mmin -30)" ] && cmp -s database-approved database-login; }; then
      echo "applications run, and $server may lack them"
    fi
    return
  fi
  counts=$(get rbdcomponents --output 'jsonpath={range .items[*]}{.metadata.name} {.spec.replicas}{"\n"}{end}')
  console=$(login_of uiDatabase)
  if [ "$installed" = 0 ] || has_line "$counts" 'rbd-worker 0'; then
    echo "Rainbond is stopped"
  elif ! is_own "$target"; then
    [ "$present" = "$target" ] && [ "$console" = "$target" ] || echo "Rainbond has another server than $server, or another login"
    volume=$(own_volume)
    if has_line "$counts" 'rbd-db 1' || [ "$volume" = current ]; then echo "rbd-db is not set aside"; fi
  elif [ -n "$present$console" ]; then
    echo "Rainbond has another server than $server"
  elif [ "$stored" != "$password" ] || { ! answers 0 && is_denied; }; then
    echo "rbd-db does not have its generated password"
  fi
}

# After a failure, Rainbond continues with the server that it has. Not with an empty one.
finish() {
  status=$?
  trap - EXIT
  rm -rf "$work"
  kube delete pod "$client_pod" --ignore-not-found --wait=false >/dev/null || :
  if [ $status != 0 ] && [ -n "$is_disturbed" ] && [ -z "$is_blank" ]; then
    present=$(login_of regionDatabase)
    start_on "$present"
  fi
  exit $status
}

open_external() {
  pod=$client_pod
  kube delete pod "$pod" --ignore-not-found --timeout=60s >/dev/null
  start_client
  kube wait "pod/$pod" --for=condition=Ready --timeout=600s >/dev/null || fail "the pod $namespace/$pod with MySQL's client does not start"
}

# Refuses the server of the last survey if Rainbond would delete something.
require_applications() {
  [ -z "$loading" ] || refuse $LACKS_APPLICATIONS "$1, and $server has only a part of its data"
  printf '%s\n' "$services" >"$work/known"
  unknown=$(printf '%s\n' "$running" | awk -v file="$work/known" 'BEGIN { while ((getline id <file) > 0) known[id] } NF && !($1 in known) { print $2 }' | sort -u)
  [ -z "$unknown" ] ||
    refuse $LACKS_APPLICATIONS "$1, and would delete what $server does not know: $(echo "$unknown" | head -n 10 | paste -s -d ' ')"
}

# Rainbond is not installed. Applications of an earlier installation may still run.
prepare_installation() {
  found=$(get namespace "$namespace" --ignore-not-found --output name)
  [ -n "$found" ] || change create namespace "$namespace"
  volume=$(own_volume)
  if is_own "$target"; then
    [ -z "$running" ] || [ "$volume" = current ] ||
      refuse $LACKS_APPLICATIONS "applications of an earlier Rainbond run, such as ${running##* }, and their data is not in a volume of rbd-db"
    on "$target"
    [ -n "$volume" ] || store_password "$password"
  elif [ -n "$running" ]; then
    open_external
    on "$target"
    answers 30 || fail "$server does not accept the login: $said"
    survey
    require_applications "a new Rainbond finds applications of an earlier one"
  fi
  cp database-login database-approved
}

# survey_present SECONDS: sets `why_not` if the data of the present server cannot be had, and `is_alive` if it still runs.
survey_present() {
  why_not='' present_identity='' is_alive=''
  on "$present"
  present_server=$server
  if is_own "$present"; then password=$(stored_password); fi
  present=$(printf '%s\n' "${present%%"$newline"*}" "$port" "$user" "$password")
  if ! answers "$1"; then
    why_not="Rainbond cannot read $server ($said)"
    ready=$(field pod rbd-db-0 '{.status.conditions[?(@.type=="Ready")].status}')
    if is_denied || { is_own "$present" && [ "$ready" = True ]; }; then is_alive=yes; fi
    return
  fi
  survey
  present_identity=$identity
  # An interrupted run has stopped Rainbond. A refusal must not leave it so.
  [ "$installed" != 0 ] || is_disturbed=yes
  if [ -n "$running" ] && [ -z "$teams$services" ]; then
    why_not="Rainbond's data on $server is gone" is_blank=yes
  elif is_own "$present"; then
    found=$(rows "SELECT DISTINCT table_schema FROM information_schema.tables
      WHERE table_schema NOT IN ('console', 'region', 'information_schema', 'mysql', 'performance_schema', 'sys')")
    [ -z "$found" ] || fail "rbd-db would stop, and has further databases; move them to another server, and drop them: $(echo "$found" | paste -s -d ' ')"
  fi
}

is_same_rainbond() { [ -n "$identity" ] && has_line "$present_identity" "$identity"; }
refuse_other_data() { refuse $OTHER_DATA "the databases console and region of $server have other data than those of $present_server"; }

# Both servers answer. Afterwards, the new one has the present data.
move() {
  [ -z "$loading" ] || [ "$loading" = "$cluster" ] || refuse_other_data
  if [ -n "$tables" ] && [ -z "$loading" ] && [ -n "$present_identity" ] && ! is_same_rainbond; then refuse_other_data; fi
  # A table that appears on both shows two names of one server.
  probe=arcus_probe_$(date +%s)
  create_table "$probe"
  on "$present"
  is_one=$(rows "SHOW TABLES FROM region LIKE '$probe'")
  on "$target"
  drop_table "$probe"
  if [ -n "$is_one" ]; then
    if is_own "$present" || is_own "$target"; then fail "\`database\` cannot name Rainbond's own server rbd-db, which runs only without this setting"; fi
    require_applications "Rainbond gets a new login"
    return
  fi
  stop_writers
  if [ -n "$tables" ] && [ -z "$loading" ]; then
    found=$(digest)
    wanted=$(on "$present" && digest)
    [ "$found" != "$wanted" ] || return 0
    is_same_rainbond || refuse_other_data
    [ "$mode" = replace ] || refuse $OLDER_COPY "$server has a copy of Rainbond's data that differs from $present_server"
    dump "replaced-$(date -u +%Y%m%dT%H%M%SZ).sql" --databases console region
  fi
  copy "$present" "$target"
  found=$(digest)
  wanted=$(on "$present" && digest)
  [ "$found" = "$wanted" ] || fail "after the copy, $server differs from $present_server; another program may write to one of them"
  drop_table arcus_loading
}

change_server() {
  open_external
  survey_present 60
  if is_own "$target"; then
    found=$(field statefulset rbd-db '{.metadata.name}')$(field rbdcomponent rbd-db '{.metadata.name}')
    volume=$(own_volume)
    on "$target"
    [ -n "$volume" ] || store_password "$password"
    [ "$found" = rbd-dbrbd-db ] || create_own
    open_own
  fi
  on "$target"
  answers 30 || fail "$server does not accept the login: $said"
  # The fault may have been that of the API, which works now.
  if [ -n "$why_not" ]; then survey_present 0; fi
  on "$target"
  # `arcus restore` has given this server its data, or has found it there.
  if grep -qsxF "$server" database-restored; then
    why_not="Rainbond is restored"
  elif [ -n "$is_alive" ] && [ "$server" != "$present_server" ]; then
    fail "$why_not; it runs, so it can have newer data than $server: first apply its login, or stop it"
  fi
  running=$(applications)
  survey
  if [ -z "$why_not" ]; then
    move
    return
  fi
  require_applications "$why_not"
  [ -n "$tables" ] || [ "$mode" = start-empty ] || refuse $NO_DATA "$why_not, and $server is empty"
  create_table arcus_probe
  drop_table arcus_probe
}

# The server stays. Rainbond was stopped, or rbd-db has another password.
keep_server() {
  if is_own "$target"; then
    # A server without a volume has never run, and may need new settings of the chart.
    phase=$(field pvc "$claim" '{.status.phase}')
    if [ "$phase" != Bound ] && [ -z "$running" ]; then
      stop_operator
      forget_old_password
      kube delete pod rbd-db-0 --ignore-not-found --wait=false >/dev/null
      return
    fi
    [ "$installed" != 0 ] || is_blank=perhaps
    open_own
  else
    open_external
  fi
  on "$target"
  answers 30 || fail "$server does not accept the login: $said"
  survey
  if [ -z "$teams$services" ]; then
    is_blank=yes
    require_applications "Rainbond's data is gone"
  fi
}

if [ "$mode" = check ]; then
  check
  exit
fi
trap finish EXIT
trap 'exit 1' HUP INT TERM
rm -rf "$work"
mkdir "$work"
running=$(applications)
if [ -z "$installed" ]; then
  prepare_installation
  exit
fi
if [ "$present" = "$target" ] || { is_own "$present" && is_own "$target"; }; then keep_server; else change_server; fi
is_blank=
start_on "$target"
if is_own "$target"; then kube annotate pvc "$claim" arcus/outdated- >/dev/null 2>&1 || :; fi
rm -f database-restored database-approved
