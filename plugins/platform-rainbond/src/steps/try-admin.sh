#!/bin/sh
# Written by Arcus. Takes a changed setting `admin`, if the console accepts its login.
# Arguments: KUBECONFIG USER ORIGIN.
set -eu
cd /var/lib/arcus-rainbond
console=$(kubectl --kubeconfig "$1" --request-timeout=30s --namespace rbd-system get service rbd-app-ui \
  --output 'jsonpath=http://{.spec.clusterIP}:{.spec.ports[0].port}/console')
answer=$(curl --silent --show-error --noproxy '*' --max-time 50 "$console/users/login" \
  --data-urlencode "nick_name=$2" --data-urlencode password@admin-password.new)
case $answer in
  *'"token"'*) ;;
  *)
    read -r user origin <admin-setting
    echo "the console refuses the user $2 with the $3 password, and Arcus changes no user that exists:" \
      "set this login in the console first, or write \`admin: { user: $user, password: $origin }\`" >&2
    exit 1
    ;;
esac
cp admin-password.new admin-password
echo "$2 $3" >admin-setting
rm admin-password.new
