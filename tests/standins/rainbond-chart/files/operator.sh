#!/bin/sh
# A stand-in for Rainbond's operator. It does what Arcus depends on, with the defects of the original:
# - `goodrain.me` leads to one gateway, and lines in /etc/hosts are only added, never corrected;
# - gateways need ports 80 and 443, and the address in the values is not used to choose them;
# - a component wants the chart's number of copies, also if there are fewer gateways; once ready, it keeps its status;
# - the database tolerates all taints, so Kubernetes never takes it from a lost node, and its Service is headless;
# - no workload keeps its copies apart, unless its component has an `affinity`; all gateways restart at the same time;
# - it overwrites each Deployment, but never changes the database or its Secret, whose password is weak;
# - it creates the database unless both logins of an external one are set;
# - until its first restart, the console has one variable twice.
set -eu

# Each pass is a process, so that an error ends only this pass.
if [ "${1:-}" != once ]; then
  while :; do
    sh "$0" once || echo "failed; trying again"
    sleep 5
  done
fi

api() { kubectl --namespace "$RBD_NAMESPACE" "$@"; }
set_spec() { api patch rainbondcluster rainbondcluster --type merge --patch "{\"spec\":{$1}}"; }
field() { api get rbdcomponent "$1" --output "jsonpath={.spec.$2}"; }
exists() { echo "$components" | grep -q "^$1 "; }
common='resources: { requests: { cpu: 100m, memory: 256Mi } }'
files='{ name: files, mountPath: /files }'
scripts='{ name: files, configMap: { name: rainbond-operator } }'

# Nodes with an annotation, or the first two; but none where another program uses a port of the gateway.
choose_gateways() {
  nodes=$(kubectl get nodes --output 'jsonpath={range .items[*]}{.metadata.name} {.status.addresses[?(@.type=="InternalIP")].address} {.metadata.annotations.rainbond\.io/gateway-node}{"\n"}{end}')
  chosen=$(echo "$nodes" | awk '$3 == "true"')
  gateways=
  while read -r name address _; do
    for port in 80 443 6060 7070 8443; do
      ! nc -w 1 "$address" "$port" -e true 2> /dev/null || continue 2
    done
    gateways="$gateways{\"name\":\"$name\",\"internalIP\":\"$address\"},"
  done << X
${chosen:-$(echo "$nodes" | head -n 2)}
X
  [ -n "$gateways" ]
  set_spec "\"nodesForGateway\":[${gateways%,}]"
}

claim() { # name, size in GiB
  cat << X
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: $1 }
spec:
  storageClassName: ${STORAGE_CLASS_NAME:-local-path}
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: ${2}Gi } }
X
}

service() { # name, component, port, further field
  cat << X
---
apiVersion: v1
kind: Service
metadata: { name: $1 }
spec: { selector: { name: $2 }, ports: [{ name: http, port: $3 }], ${4:-} }
X
}

# The start of a Deployment, up to the fields of its container.
deployment() { # component, copies, affinity without one of the component, strategy
  affinity=$(field "$1" affinity)
  cat << X
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: $1 }
spec:
  replicas: ${2:-$(field "$1" replicas)}
  selector: { matchLabels: { name: $1 } }
  strategy: { type: ${4:-RollingUpdate} }
  template:
    metadata: { labels: { name: $1 } }
    spec:
      serviceAccountName: rainbond-operator
      terminationGracePeriodSeconds: 0
      affinity: ${affinity:-${3:-null}}
      containers:
        - name: $1
          image: $(field "$1" image)
          $common
X
}

hub() {
  deployment rbd-hub
  cat << X
          command: [docker-registry, serve, /files/hub.yaml]
          volumeMounts:
            - $files
            - { name: tls, mountPath: /tls }
            - { name: auth, mountPath: /auth }
            - { name: data, mountPath: /var/lib/registry }
      volumes:
        - $scripts
        - { name: tls, secret: { secretName: hub-image-repository } }
        - { name: auth, secret: { secretName: hub-password } }
        - { name: data, persistentVolumeClaim: { claimName: rbd-hub } }
X
}

hosts() { # address of the first gateway
  count=$(kubectl get nodes --output name | wc -l)
  cat << X
---
apiVersion: batch/v1
kind: Job
metadata: { name: hosts-job }
spec:
  ttlSecondsAfterFinished: 60
  parallelism: $count
  completions: $count
  backoffLimit: 0
  template:
    metadata: { labels: { rainbond.io/hosts-job: "true" } }
    spec:
      restartPolicy: OnFailure
      tolerations: [{ operator: Exists }]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { rainbond.io/hosts-job: "true" } } }
      containers:
        - name: hosts-job
          image: $RAINBOND_IMAGE_REPOSITORY/alpine:3
          command: [sh, -c, "grep -qxF '$1 goodrain.me' /etc/hosts || echo '$1 goodrain.me' >> /etc/hosts"]
          volumeMounts: [{ name: hosts, mountPath: /etc/hosts }]
      volumes: [{ name: hosts, hostPath: { path: /etc/hosts } }]
X
}

gateway() { # names of the gateways
  nodes="{ key: kubernetes.io/hostname, operator: In, values: [$(echo "$1" | tr ' ' ,)] }"
  nodes="{ nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions: [$nodes] }] } } }"
  deployment rbd-gateway "$(echo "$1" | wc -w)" "$nodes" Recreate
  cat << X
          command: [sh, /files/gateway.sh]
          readinessProbe: { exec: { command: [test, -e, /tmp/started] }, periodSeconds: 3 }
          volumeMounts: [$files]
      volumes: [$scripts]
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      tolerations: [{ operator: Exists }]
X
}

console() { # address of the gateways
  login=$(api get rainbondcluster rainbondcluster --output 'jsonpath={.spec.uiDatabase.host} {.spec.uiDatabase.port} {.spec.uiDatabase.username} {.spec.uiDatabase.password}')
  read -r host port user password << X
$login
X
  deployment rbd-app-ui
  cat << X
          command: [sh, /files/console.sh]
          env:
$(field rbd-app-ui 'env[*]' | sed 's/} {/}\n{/g' | sed 's/^/            - /')
            - { name: MYSQL_HOST, value: "${host:-rbd-db-rw}" }
            - { name: MYSQL_PORT, value: "${port:-3306}" }
            - { name: MYSQL_USER, value: "${user:-root}" }
            - { name: MYSQL_PASS, value: '$(printf %s "${password:-$own_password}" | sed "s/'/''/g")' }
            - { name: REGION_TCP_DOMAIN, value: "$1" }
            - { name: ENTERPRISE_ID, value: standin }
            $([ ! -e /tmp/first ] || echo '- { name: ENTERPRISE_ID, value: standin }')
          readinessProbe: { httpGet: { path: /console/config/info, port: 7070 }, timeoutSeconds: 3, periodSeconds: 3, failureThreshold: 6 }
          volumeMounts: [$files, { name: data, mountPath: /data }]
      volumes: [$scripts, { name: data, persistentVolumeClaim: { claimName: rbd-app-ui-data } }]
X
}

# The start of a Deployment with the arguments and variables of its component.
program() {
  deployment "$1"
  printf '          %s\n' "args: $(field "$1" args)" "env: $(field "$1" env)"
}

others() {
  program rbd-api
  echo '          command: [sh, -c, sleep infinity]'
  program rbd-worker
  printf '          %s\n' 'command: [sh, /files/worker.sh]' "volumeMounts: [$files]"
  echo "      volumes: [$scripts]"
}

database() {
  service rbd-db-rw rbd-db 3306 'clusterIP: None'
  cat << X
---
apiVersion: v1
kind: Secret
metadata: { name: rbd-db }
stringData: { mysql-user: root, mysql-password: $own_password }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: rbd-db }
spec:
  selector: { matchLabels: { name: rbd-db } }
  template:
    metadata: { labels: { name: rbd-db } }
    spec:
      terminationGracePeriodSeconds: 0
      tolerations: [{ operator: Exists }]
      containers:
        - name: rbd-db
          image: $(field rbd-db image)
          $common
          command: [sh, /files/database.sh]
          env: [{ name: MYSQL_ROOT_PASSWORD, valueFrom: { secretKeyRef: { name: rbd-db, key: mysql-password } } }]
          readinessProbe: { exec: { command: [mysql, -uroot, -p$own_password, -e, SELECT 1] }, periodSeconds: 2, timeoutSeconds: 2 }
          volumeMounts: [$files, { name: rbd-db, mountPath: /var/lib/mysql }]
      volumes: [$scripts]
  volumeClaimTemplates:
    - metadata: { name: rbd-db }
      spec:
        storageClassName: ${STORAGE_CLASS_NAME:-local-path}
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 5Gi } }
X
}

spec=$(api get rainbondcluster rainbondcluster --output 'jsonpath={.spec.imageHub.domain}|{.spec.nodesForGateway[0].internalIP}|{.spec.nodesForGateway[*].name}|{.metadata.annotations.enterprise_id}')
IFS='|' read -r domain address names id << X
$spec
X
if [ -z "$names" ]; then
  choose_gateways
  exit
fi
if [ -z "$domain" ]; then
  set_spec "\"imageHub\":{\"domain\":\"goodrain.me\",\"username\":\"admin\",\"password\":\"${RBD_HUB_PASSWORD:-admin1234}\"}"
  exit
fi
if [ -z "$id" ]; then
  touch /tmp/first
  api annotate rainbondcluster rainbondcluster enterprise_id=standin
  exit
fi
components=$(api get rbdcomponents --output 'jsonpath={range .items[*]}{.metadata.name} {.metadata.generation}{"\n"}{end}')
if [ "$spec $components" != "$(cat /tmp/applied 2> /dev/null)" ]; then
  own_password=$(api get secret rbd-db --ignore-not-found --output 'jsonpath={.data.mysql-password}')
  own_password=$(echo "$own_password" | base64 -d)
  own_password=${own_password:-standin1}
  servers=$(api get rainbondcluster rainbondcluster --output 'jsonpath={.spec.regionDatabase.host}|{.spec.uiDatabase.host}')
  {
    if [ "$domain" = goodrain.me ]; then hub; fi
    gateway "$names"
    if exists rbd-app-ui; then console "$address"; fi
    others
  } > /tmp/deployments.yaml
  {
    if [ "$domain" = goodrain.me ]; then
      claim rbd-hub "${HUB_DATA_STORAGE_REQUEST:-200}"
      service rbd-hub rbd-hub 5000 'sessionAffinity: ClientIP'
      hosts "$address"
    fi
    if exists rbd-app-ui; then
      claim rbd-app-ui-data "${APP_UI_DATA_STORAGE_REQUEST:-5}"
      service rbd-app-ui rbd-app-ui 7070
      service rbd-api-websocket rbd-api 6060
    fi
    case $servers in ?*\|?*) ;; *) if exists rbd-db; then database; fi ;; esac
    cat /tmp/deployments.yaml
  } > /tmp/objects.yaml
  # Only those that are missing.
  if api create --filename /tmp/objects.yaml 2>&1 | grep -v 'already exists$\| created$\|^Warning'; then exit 1; fi
  api replace --filename /tmp/deployments.yaml
  echo "$spec $components" > /tmp/applied
fi

state=$(api get deployments,statefulsets --output 'jsonpath={range .items[*]}{.metadata.name} {.status.readyReplicas}{"\n"}{end}')
if [ "$state" != "$(cat /tmp/state 2> /dev/null)" ]; then
  echo "$state" | grep '^rbd-' | while read -r name ready; do
    was_ready=$(api get rbdcomponent "$name" --output 'jsonpath={.status.conditions[0].status}')
    [ "$was_ready" != True ] || continue
    replicas=$(field "$name" replicas)
    if [ "${ready:-0}" -ge "$replicas" ]; then is_ready=True; else is_ready=False; fi
    api patch rbdcomponent "$name" --subresource status --type merge --patch \
      "{\"status\":{\"replicas\":$replicas,\"readyReplicas\":${ready:-0},\"conditions\":[{\"type\":\"Ready\",\"status\":\"$is_ready\"}]}}"
  done
  echo "$state" > /tmp/state
fi
