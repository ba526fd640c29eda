#!/bin/sh
# test-pod-event
@kubectl@ --kubeconfig @kubeconfig@ --request-timeout=5s --namespace kube-system get events \
  --field-selector 'type=Warning,involvedObject.name=<ident>' --output 'jsonpath={range .items[*]}{.message}{"\n"}{end}'
