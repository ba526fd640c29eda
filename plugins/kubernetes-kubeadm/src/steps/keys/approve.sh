#!/bin/sh
# Written by Arcus. Approves the requests of kubelets for serving certificates.
# A node of the cluster file gets one for exactly its own name and address. All other requests stay as they are.
# `approve-certificates NODE` continues until the kubelet of that node has one.
set -euf
nodes='<nodes>'
signer=kubernetes.io/kubelet-serving
k() { kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=10s "$@"; }
address_of() { echo "$nodes" | awk -v name="$1" '$1 == name { print $2 }'; }

# decode: prints the subject and the attributes of a request in PEM (RFC 2986). A node need not have OpenSSL.
# A list becomes TAG(...), a text has quotes, and any other value becomes TAG.BYTE.BYTE, in decimal.
decode() {
  pem=$(sed '1{/^-----BEGIN CERTIFICATE REQUEST-----$/d;}; ${/^-----END CERTIFICATE REQUEST-----$/d;}')
  # A second block could be the one that the signer reads.
  case $pem in *-*) return ;; esac
  printf %s "$pem" | base64 -d | od -An -v -tu1 | awk '
    # Reads the tag and the length of an element, and returns where it ends.
    function enter(limit,  size, count) {
      tag = byte[at++]; size = byte[at++]
      if (size > 127) { count = size - 128; for (size = 0; count-- > 0;) size = size * 256 + byte[at++] }
      if (at + size > limit) exit 1
      return at + size
    }
    function element(limit,  end, text, letter) {
      end = enter(limit)
      # The value of an extension is an OCTET STRING with further elements.
      if (int(tag / 32) % 2 || tag == 4) {
        for (text = tag "("; at < end;) text = text element(end)
        return text ")"
      }
      if (tag == 12 || tag == 19 || tag == 130) {
        for (text = tag == 130 ? "DNS\"" : "\""; at < end; at++) {
          letter = byte[at] > 32 && byte[at] < 127 ? sprintf("%c", byte[at]) : "?"
          text = text (letter == "\"" ? "?" : letter)
        }
        return text "\""
      }
      for (text = tag; at < end;) text = text "." byte[at++]
      return text " "
    }
    { for (field = 1; field <= NF; field++) byte[bytes++] = $field + 0 }
    # The signed part has a version, the subject, a key, and the attributes.
    END { last = enter(enter(bytes)); at = enter(last); subject = element(last); at = enter(last); print subject, element(last) }'
}

# is_own REQUEST: it has the name and the address of the node that has sent it, and nothing else.
is_own() {
  # shellcheck disable=SC2046 # Three words.
  set -- $(k get csr "$1" --output 'jsonpath={.spec.signerName} {.spec.request} {.spec.username}')
  [ $# = 3 ] && [ "$1" = $signer ] && name=${3#system:node:} && [ "$name" != "$3" ] || return 1
  address=$(address_of "$name")
  organization=6.85.4.10 common_name=6.85.4.3 extensions=6.42.134.72.134.247.13.1.9.14 other_names=6.85.29.17
  subject="48(49(48($organization \"system:nodes\"))49(48($common_name \"$3\")))"
  attributes="160(48($extensions 49(48(48($other_names 4(48(DNS\"$name\"135.$address )))))))"
  [ -n "$address" ] && [ "$(printf %s "$2" | base64 -d | decode)" = "$subject $attributes" ]
}

approve() {
  fields='{{range .items}}{{if not .status.conditions}}{{.metadata.name}}{{"\n"}}{{end}}{{end}}'
  pending=$(k get csr --field-selector "spec.signerName=$signer" --output "go-template=$fields") || return
  echo "$pending" | grep -x 'csr-[a-z0-9]*' | while read -r request; do
    if is_own "$request"; then
      k certificate approve "$request"
    else
      echo "$request is not approved; see \`kubectl describe csr $request\`" >&2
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
