#!/bin/sh
# Written by Arcus. Usage: addon install|state NAME NAMESPACE FILE KUBECONFIG
# FILE is in the folder NAME. A manifest becomes a chart, so Helm also upgrades it, and removes what it no longer has.
set -eu
umask 077
task=$1 name=$2 namespace=$3 file=$4 admin=$5
top=$(dirname "$0")
cd "$top/releases/$name"
export KUBECONFIG="$admin" HELM_NAMESPACE="$namespace" HELM_CACHE_HOME="$top/cache" HELM_CONFIG_HOME="$top/cache" HELM_DATA_HOME="$top/cache"
helm() { "$top/helm" "$@"; }
apply() { kubectl apply --server-side --force-conflicts --field-manager=arcus "$@" --filename -; }

# Prints a file with its secrets. Each one is stored as a string of YAML, with its quotes.
with_secrets() {
  awk -v folder="$top/secrets/" '
    match($0, / "<secret:[a-z0-9-]+>"$/) {
      path = folder substr($0, RSTART + 10, RLENGTH - 12)
      if ((getline value <path) < 1) { print "Error: " path " is missing" >"/dev/stderr"; exit 1 }
      close(path)
      $0 = substr($0, 1, RSTART) value
    }
    { print }' "$1"
}
values=$(with_secrets values.yaml)
secrets=$(with_secrets secrets.yaml)
digest=$({ sha256sum <"$file" && printf '%s\n' "$values" "$secrets"; } | sha256sum | cut -c 1-40)

if [ "$task" = state ]; then
  echo "$digest"
  objects=$(timeout 20 "$top/helm" get manifest "$name")
  case $objects$secrets in *kind:*) ;; *) exit 0 ;; esac
  # With `--namespace`, kubectl would refuse the objects of other namespaces.
  context=$(kubectl config view --minify --output 'jsonpath=cluster: "{.contexts[0].context.cluster}", user: "{.contexts[0].context.user}"')
  printf '%s\n---\n%s\n' "$objects" "$secrets" | KUBECONFIG=/dev/fd/3:$admin kubectl --request-timeout=20s get --filename - --output \
    'custom-columns=:.kind,:.metadata.name,:.spec.replicas,:.status.readyReplicas,:.status.desiredNumberScheduled,:.status.numberReady' 3<<END
{ apiVersion: v1, kind: Config, current-context: addon, contexts: [{ name: addon, context: { $context, namespace: "$namespace" } }] }
END
  exit
fi

chart=$file
if [ "$file" = manifest.yaml ]; then
  chart=chart
  mkdir -p chart/templates
  cp manifest.yaml chart/
  printf 'apiVersion: v2\nname: manifest\nversion: 1.0.0\n' >chart/Chart.yaml
  echo '{{ .Files.Get "manifest.yaml" }}' >chart/templates/objects.yaml
fi
# With these marks, the add-on can have the namespace among its own objects.
[ -n "$(kubectl get namespace "$namespace" --ignore-not-found --output name)" ] || apply <<END
{ apiVersion: v1, kind: Namespace, metadata: { name: "$namespace", labels: { app.kubernetes.io/managed-by: Helm },
  annotations: { meta.helm.sh/release-name: "$name", meta.helm.sh/release-namespace: "$namespace" } } }
END
case $secrets in *kind:*) printf '%s\n' "$secrets" | apply --namespace "$namespace" ;; esac
# Helm never upgrades these.
definitions=$(helm show crds "$chart")
case $definitions in *kind:*) printf '%s\n' "$definitions" | apply ;; esac
# After a run that was killed, Helm refuses to run until its record is gone.
kubectl --namespace "$namespace" delete secrets --selector "owner=helm,name=$name,arcus,status in (pending-install,pending-upgrade)"
last=$(kubectl --namespace "$namespace" get secrets --selector "owner=helm,name=$name" --output 'jsonpath={.items[*].metadata.labels.version}')
last=$(echo "0 $last" | tr ' ' '\n' | sort -n | tail -n 1)
# A later revision inherits the mark, so the mark names its own revision.
printf '%s\n' "$values" | helm upgrade "$name" "$chart" --install --values - --reset-values --skip-crds --server-side=true --force-conflicts \
  --labels "arcus=$digest-$((last + 1))" --history-max 10 --hide-notes --wait --timeout 10m
