#!/bin/sh
# certificates
names='<path:/>'
command -v openssl >/dev/null || { echo 'openssl is not installed' >&2; exit 1; }
# Only names and dates matter, and loading the authorities takes longer than a connection.
export SSL_CERT_FILE=/dev/null
echo "now: $(date +%s)"
for name in $(echo "$names" | tr / ' '); do
  echo "name: $name"
  shown=$(true | timeout 5 openssl s_client -connect 127.0.0.1:443 -servername "$name" 2>/dev/null)
  [ $? != 124 ] || { echo 'port 443 does not answer' >&2; exit 1; }
  printf '%s\n' "$shown" | openssl x509 -noout -text 2>/dev/null | sed -n -E 's/^ *(Not Before|Not After|.*DNS:)/\1/p'
done
