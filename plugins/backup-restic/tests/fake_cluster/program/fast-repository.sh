#!/bin/sh
# Prints an archive of an empty repository that opens at once. A key of restic's own costs half a second in each call,
# and no option changes that. The format of a key is in restic's doc/design.rst.
set -eu
hex() { basenc --base16 --wrap=0; }
bytes() { tr -d ':\n' | basenc --base16 --decode; }
cd /srv
restic init --quiet >&2
restic cat masterkey --no-lock --no-cache --quiet >master

salt=$(head -c 64 /dev/urandom | hex)
nonce=$(head -c 16 /dev/urandom | hex)
openssl kdf -binary -keylen 64 -kdfopt "pass:$RESTIC_PASSWORD" -kdfopt "hexsalt:$salt" \
  -kdfopt n:2 -kdfopt r:1 -kdfopt p:1 SCRYPT | hex >derived
openssl enc -aes-256-ctr -K "$(cut -c 1-64 derived)" -iv "$nonce" <master >encrypted
mask=$(echo "$nonce" | bytes | openssl enc -aes-128-ecb -nopad -K "$(cut -c 65-96 derived)" | hex)
mac=$(openssl mac -macopt "hexkey:$(cut -c 97-128 derived)$mask" POLY1305 <encrypted)
printf '{"kdf":"scrypt","N":2,"r":1,"p":1,"salt":"%s","data":"%s"}' \
  "$(echo "$salt" | bytes | base64 --wrap=0)" \
  "$(echo "$nonce$(hex <encrypted)$mac" | bytes | base64 --wrap=0)" >key

rm "$RESTIC_REPOSITORY"/keys/*
cp key "$RESTIC_REPOSITORY/keys/$(sha256sum key | cut -c 1-64)"
tar -c -C /srv/nas .
