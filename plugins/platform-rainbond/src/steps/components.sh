# shellcheck shell=sh disable=SC2154 # Arcus joins its settings and this file to a program.
# Gives Rainbond's programs MinIO's password, and switches off their reports. The chart has no values for this.
# Arguments: KUBECONFIG apply|check. `check` changes nothing, and prints what `apply` would change.
# Kubernetes replaces the lists of a component as a whole, so this program reads them, and keeps the items of others.
set -eu
kubeconfig=$1 mode=$2
cd /var/lib/arcus-rainbond
kube() { kubectl --kubeconfig "$kubeconfig" --namespace rbd-system --request-timeout=30s "$@"; }
differs() { echo "$1" && [ "$mode" = apply ]; }

password=$(cat minio-password)
encoded=$(printf %s "$password" | base64 -w0)
stored=$(kube get secret arcus-minio --ignore-not-found --output 'jsonpath={.data.password}')
if [ "$stored" != "$encoded" ] && differs "Rainbond lacks MinIO's password"; then
  printf '{"apiVersion":"v1","kind":"Secret","metadata":{"name":"arcus-minio"},"data":{"password":"%s"}}' "$encoded" |
    kube apply --server-side --force-conflicts --field-manager=arcus --validate=false --filename -
fi

# Pods read a Secret only when they start. The digest restarts them after a change.
ours='{"name":"ARCUS_MINIO_PASSWORD","valueFrom":{"secretKeyRef":{"key":"password","name":"arcus-minio"}}}
{"name":"ARCUS_MINIO_DIGEST","value":"'$(sha256sum <minio-password | cut -c 1-16)'"}'
[ "$reports" = yes ] || ours=$ours'
{"name":"RAINBOND_TELEMETRY_DISABLED","value":"true"}'
# shellcheck disable=SC2016 # For the kubelet.
key='"--s3-secret-access-key=$(ARCUS_MINIO_PASSWORD)"'

present=$(kube get rbdcomponent rbd-api rbd-chaos rbd-worker --ignore-not-found --output 'jsonpath={.items[*].metadata.name}')
for name in $present; do
  lists=$(kube get rbdcomponent "$name" --output 'jsonpath={.spec.args}{"\n"}{range .spec.env[*]}{@}{"\n"}{end}')
  args=$(printf '%s\n' "$lists" | sed 1q)
  variables=$(printf '%s\n' "$lists" | sed 1d | sort)
  case $args in
    # The second: others have chosen another store.
    *"$key"* | *'"--s3-endpoint'*) new_args=$args ;;
    '' | '[]') new_args="[$key]" ;;
    # The last one counts.
    *) new_args="${args%]},$key]" ;;
  esac
  others=$(printf '%s\n' "$lists" | sed -E '1d; /^\{"name":"(ARCUS_MINIO_[A-Z]+|RAINBOND_TELEMETRY_DISABLED)"/d')
  new_variables=$(printf '%s\n' "$ours" "$others" | grep .)
  if [ "$args$variables" != "$new_args$(printf '%s\n' "$new_variables" | sort)" ] && differs "$name has other settings"; then
    printf '{"spec":{"args":%s,"env":[%s]}}' "$new_args" "$(printf '%s\n' "$new_variables" | paste -s -d ,)" |
      kube patch rbdcomponent "$name" --type merge --patch-file /dev/stdin
  fi
done

# The operator gives it to MinIO.
used=$(kube get statefulset minio --ignore-not-found \
  --output 'jsonpath={.spec.template.spec.containers[0].env[?(@.name=="MINIO_ROOT_PASSWORD")].value}')
[ "${used:-$password}" = "$password" ] || echo "MinIO has another password"
