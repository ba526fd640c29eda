#!/bin/sh
# Written by Arcus. Approves the requests of kubelets for serving certificates.
# A node of the cluster file gets one for exactly its own name and address. All other requests stay as they are.
# `approve-certificates NODE` continues until the kubelet of that node has one.
set -euf
nodes='<nodes>'
signer=kubernetes.io/kubelet-serving
k() { kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=10s "$@"; }
address_of() { echo "$nodes" | awk -v name="$1" '$1 == name { print $2 }'; }

# is_own REQUEST NODE. kubectl reads a request with the same library as the signer. A node chooses the text in its
# request, so the whole description must be equal: each further name adds a line.
is_own() {
  address=$(address_of "$2")
  [ -n "$address" ] || return 1
  [ "$(k describe csr "$1" --show-events=false | sed '4d; s/  */ /g; s/^ //; s/ $//')" = "Name: $1
Labels: <none>
Annotations: <none>
Requesting User: system:node:$2
Signer: $signer
Status: Pending
Subject:
Common Name: system:node:$2
Serial Number:
Organization: system:nodes
Subject Alternative Names:
DNS Names: $2
IP Addresses: $address" ]
}

approve() {
  fields='{{range .items}}{{if not .status.conditions}}{{.metadata.name}} {{.spec.username}}{{"\n"}}{{end}}{{end}}'
  pending=$(k get csr --field-selector "spec.signerName=$signer" --output "go-template=$fields") || return
  echo "$pending" | grep -x 'csr-[a-z0-9]* system:node:[a-z0-9.-]*' | while read -r request user; do
    if is_own "$request" "${user#system:node:}"; then
      k certificate approve "$request"
    else
      echo "$request of $user is not approved; see \`kubectl describe csr $request\`" >&2
    fi
  done
}

if [ $# = 0 ]; then
  [ ! -e /etc/kubernetes/admin.conf ] || approve
  exit
fi
end=$(($(date +%s) + 180))
until curl -s --noproxy '*' --max-time 3 --cacert /etc/kubernetes/pki/ca.crt --output /dev/null "https://$(address_of "$1"):10250/healthz"; do
  if [ "$(date +%s)" -ge "$end" ]; then
    echo "error: after 180 s, the kubelet of $1 has no serving certificate of the cluster; see \`kubectl get csr\`" >&2
    exit 1
  fi
  approve || :
  sleep 1
done
