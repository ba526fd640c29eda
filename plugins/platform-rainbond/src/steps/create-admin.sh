#!/bin/sh
# Written by Arcus. Creates the first user of Rainbond's console, who is its administrator, and closes the registration.
# Arguments: KUBECONFIG USER. It can run again after an interruption.
set -eu
cd /var/lib/arcus-rainbond
kubeconfig=$1
kube() { kubectl --kubeconfig "$kubeconfig" --request-timeout=60s --namespace rbd-system "$@"; }
console=$(kube get service rbd-app-ui --output 'jsonpath=http://{.spec.clusterIP}:{.spec.ports[0].port}/console')
ask() { curl --silent --show-error --noproxy '*' --max-time 60 "$@"; }
# says NAME VALUE: whether this setting of the console has this part.
says() { ask "$console/config/info" | grep -q "\"$1\": *{[^}]*$2"; }

if says is_user_register '"value": *false'; then
  # The console registers this cluster only at the end of its very first start, which Kubernetes ends after 4 minutes.
  # Without the cluster, it creates half a user. Its program changes nothing a second time, and prints a key.
  kube exec deployment/rbd-app-ui -- python default_region.py >/dev/null || true
  touch admin-pending
  answer=$(ask "$console/users/register" --data-urlencode "user_name=$2" --data-urlencode "email=$2@rainbond.invalid" \
    --data-urlencode password@admin-password --data-urlencode password_repeat@admin-password --data enter_name=Rainbond)
elif [ -e admin-pending ]; then
  answer=$(ask "$console/users/login" --data-urlencode "nick_name=$2" --data-urlencode password@admin-password)
elif says is_user_register '"value": *true'; then
  # Others have created the users, so the password is not theirs.
  exit 0
else
  echo "the console does not answer at $console" >&2
  exit 1
fi
token=$(echo "$answer" | sed -n 's/.*"token": *"\([^"]*\)".*/\1/p')
if [ -z "$token" ]; then
  echo "the console refuses the user $2: $answer" >&2
  exit 1
fi
answer=$(echo "header = \"Authorization: GRJWT $token\"" | ask --config - --request PUT "$console/enterprise/registerstatus" \
  --header 'Content-Type: application/json' --data '{"is_regist": false}')
if ! says is_regist '"enable": *false'; then
  echo "the console does not close its registration: $answer" >&2
  # The console saves the user first, and its enterprise only after Rainbond's API has answered.
  case $answer in *jurisdiction*)
    echo "the user $2 is incomplete; run this in Rainbond's database, then \`arcus apply\`:" >&2
    echo "UPDATE console.user_info SET sys_admin = 1, enterprise_id = (SELECT enterprise_id FROM console.tenant_enterprise) WHERE nick_name = '$2';" >&2
    ;;
  esac
  exit 1
fi
mv admin-pending admin-created
