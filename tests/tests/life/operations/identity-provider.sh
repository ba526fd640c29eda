#!/bin/sh
# A stand-in for an OpenID provider: it serves its keys at port 8444. Prints a token of eva@example.com.
set -eu
issuer='https://<address>:8444'
mkdir -p /srv/sso/.well-known
cd /srv/sso
for name in own other; do
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=$name -addext 'subjectAltName=IP:<address>' -keyout $name.key -out $name.pem 2>/dev/null
done
encode() { basenc --base64url -w 0 | tr -d =; }
modulus=$(openssl rsa -in own.key -noout -modulus | cut -d = -f 2 | basenc --base16 -d | encode)
printf '{"keys":[{"kty":"RSA","alg":"RS256","e":"AQAB","n":"%s"}]}' "$modulus" >keys
printf '{"issuer":"%s","jwks_uri":"%s/keys"}' "$issuer" "$issuer" >.well-known/openid-configuration
systemd-run --quiet --unit sso --same-dir openssl s_server -WWW -accept 8444 -cert own.pem -key own.key
claims=$(printf '{"iss":"%s","aud":"kubernetes","sub":"1","email":"eva@example.com","exp":%s}' "$issuer" $(($(date +%s) + 7200)) | encode)
signed=$(printf '{"alg":"RS256"}' | encode).$claims
echo "$signed.$(printf %s "$signed" | openssl dgst -sha256 -sign own.key | encode)"
