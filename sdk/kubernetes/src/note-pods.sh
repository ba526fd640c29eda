#!/bin/sh
# Written by Arcus. Usage: note-pods KUBECTL KUBECONFIG NODE
# Notes the pods of this node before its drain: namespace, name, whether it is ready, the kind of its owner, and its PVCs.
set -eu
note=/var/lib/arcus-kubernetes/pods-before-drain
fields='{.metadata.namespace},{.metadata.name},{.status.conditions[?(@.type=="Ready")].status}{.metadata.deletionTimestamp},'
fields=$fields'{.metadata.ownerReferences[0].kind},{.spec.volumes[*].persistentVolumeClaim.claimName}'
pods=$("$1" --kubeconfig "$2" --request-timeout=20s get pods --all-namespaces --field-selector "spec.nodeName=$3" \
  --output "jsonpath={range .items[*]}$fields{\"\\n\"}{end}")
printf '%s\n' "$pods" >$note.new
sync -f $note.new
mv $note.new $note
