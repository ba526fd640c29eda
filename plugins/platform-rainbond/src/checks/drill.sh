#!/bin/sh
# Written by Arcus. Does what users of Rainbond do, for `arcus drill rainbond`.
#   login URL USER      logs in to the console
#   prepare KUBECONFIG  stores the login of Rainbond's registry
#   image               pushes an empty image to this registry, and pulls it
set -eu
umask 077
own=/run/arcus-use-rainbond
ask() { curl --silent --show-error --noproxy '*' --max-time 4 "$@"; }
hub=https://goodrain.me
registry() { ask --fail --insecure --config $own.hub-login "$@"; }

case $1 in
  login)
    answer=$(ask "$2/users/login" --data-urlencode "nick_name=$3" --data-urlencode password@$own.password)
    case $answer in *'"token"'*) touch $own.logged-in && exit ;; esac
    echo "the console refuses the user $3: $answer" >&2
    echo "if the password has changed, write \`admin: { password: given }\` below \`rainbond:\`, and add \`--secret admin-password=prompt\`" >&2
    exit 1
    ;;
  prepare)
    login=$(kubectl --kubeconfig "$2" --request-timeout=30s --namespace rbd-system get rainbondcluster rainbondcluster \
      --output 'jsonpath={.spec.imageHub.username}:{.spec.imageHub.password}')
    printf 'header = "Authorization: Basic %s"\n' "$(printf %s "$login" | base64 -w0)" >$own.hub-login
    ;;
  image)
    repository=$hub/v2/arcus-drill/empty
    type=application/vnd.docker.distribution.manifest.v2+json
    config='{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":[]}}'
    digest=sha256:$(printf %s "$config" | sha256sum | cut -d ' ' -f 1)
    manifest=$(printf '{"schemaVersion":2,"mediaType":"%s","config":{"mediaType":"%s","size":%s,"digest":"%s"},"layers":[]}' \
      $type application/vnd.docker.container.image.v1+json ${#config} "$digest")
    upload=$(registry --data '' --dump-header - "$repository/blobs/uploads/" | sed -n 's|^[Ll]ocation: .*\(/v2/[!-~]*\).*|\1|p')
    [ -n "$upload" ]
    registry --request PUT --header 'Content-Type: application/octet-stream' --data-binary "$config" "$hub$upload&digest=$digest"
    registry --request PUT --header "Content-Type: $type" --data-binary "$manifest" "$repository/manifests/latest"
    [ "$(registry --header "Accept: $type" "$repository/manifests/latest" "$repository/blobs/$digest")" = "$manifest$config" ]
    ;;
esac
