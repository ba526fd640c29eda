#!/bin/sh
# policies
k() { kubectl --kubeconfig '<path:/etc>' --request-timeout=10s "$@"; }
kinds=$(k api-resources --output name 2>/dev/null | grep -E '^[a-z]*networkpolicies[.]' | grep -v ^staged | paste -s -d , -)
k get "$kinds" --all-namespaces --no-headers --output custom-columns=NAMESPACE:.metadata.namespace
