#!/bin/sh
# allow-test-pods
k() { @kubectl@ --kubeconfig @kubeconfig@ --request-timeout=5s --namespace kube-system "$@"; }
kinds=$(k api-resources --output name 2>/dev/null | grep -E '^[a-z]*networkpolicies[.]' | grep -v ^staged | paste -s -d , -)
policies=$(k get "$kinds" --output name | grep -v '/arcus-verify$') || exit 0
job=$(k get job arcus-verify --output 'jsonpath={.metadata.uid}') || exit
echo '{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "arcus-verify",
  "ownerReferences": [{"apiVersion": "batch/v1", "kind": "Job", "name": "arcus-verify", "uid": "'"$job"'"}]},
  "spec": {"podSelector": {"matchLabels": {"app": "arcus-verify"}}, "policyTypes": ["Egress"], "egress": [{}]}}' |
  k apply --filename - >/dev/null || exit
sleep 2
echo "$policies"
