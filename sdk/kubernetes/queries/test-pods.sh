#!/bin/sh
# test-pods
count='<uint>' image='<path:/>'
k() { @kubectl@ --kubeconfig @kubeconfig@ --request-timeout=5s --namespace kube-system "$@"; }
echo '{"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "arcus-verify"}, "spec": {
  "parallelism": '$count', "activeDeadlineSeconds": 300, "ttlSecondsAfterFinished": 0,
  "template": {"metadata": {"labels": {"app": "arcus-verify"}}, "spec": {
    "restartPolicy": "Never", "terminationGracePeriodSeconds": 0, "automountServiceAccountToken": false,
    "tolerations": [{"effect": "NoSchedule", "operator": "Exists"}, {"key": "node.kubernetes.io/not-ready", "operator": "Exists"}],
    "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
      {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "arcus-verify"}}}]}},
    "containers": [{"name": "pause", "image": "'${image#/}'", "imagePullPolicy": "IfNotPresent"}]}}}}' |
  k create --filename - 2>&1 | grep -v -e created -e AlreadyExists >&2 && exit 1
start=$(date +%s) slow=
while sleep ${slow:-1}; do
  pods=$(k get pods --selector app=arcus-verify --output 'jsonpath={range .items[*]}{.metadata.name} {.spec.nodeName} {.status.phase} {.status.containerStatuses[*].state.waiting.reason}{.status.conditions[?(@.type=="PodScheduled")].message}{"\n"}{end}') || exit
  waited=$(($(date +%s) - start))
  [ "$(echo "$pods" | grep -c ' Running')" -lt $count ] || break
  [ $waited -lt 45 ] || break
  [ $waited -ge 6 ] || continue
  # The Job of an earlier attempt can be for another number of nodes.
  [ "$slow" ] || k patch job arcus-verify --patch '{"spec": {"parallelism": '$count'}}' >/dev/null || exit
  # Only a pod that is just slow gets more time.
  slow=3 pod=$(echo "$pods" | awk '/ Pending/ { print $1; exit }')
  [ "$pod" ] || break
  [ -z "$(k get events --field-selector type=Warning,involvedObject.name="$pod" --output name)" ] || break
done
echo "$pods"
