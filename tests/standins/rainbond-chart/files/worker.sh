#!/bin/sh
# A stand-in for Rainbond's worker: it deletes the applications that its database does not know.
# An application is a namespace with the label `creator=Rainbond`, and a row in `region.tenant_services`.
set -u
while :; do
  present=$(kubectl get namespaces --selector creator=Rainbond --output 'jsonpath={.items[*].metadata.name}')
  # This image has no client for the database.
  if known=$(kubectl exec deployment/rbd-app-ui -- sh /files/sql.sh 'SELECT service_id FROM region.tenant_services'); then
    for name in $present; do
      echo "$known" | grep -qxF "$name" || kubectl delete namespace "$name" --wait=false
    done
  fi
  sleep 20
done
