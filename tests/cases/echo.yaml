# Two applications that answer with the name of their pod and with the request, a Service for both, and one without pods.
# `/check` is a service for forward authentication, and `/status/N` answers with that status.
apiVersion: v1
kind: ConfigMap
metadata: { name: echo }
data:
  answer: |
    read -r method path _ || exit
    size=0 status=200 head= more=
    while read -r name value && [ ${#name} -gt 1 ]; do
      head="$head$name ${value%?};"
      [ "$name" != Content-Length: ] || size=${value%?}
    done
    case $path in
    /check*) case $head in *login=yes*) more='X-User: eva\r\n' ;; *) status=401 ;; esac ;;
    /status/*) status=${path##*/} ;;
    /slow) sleep 3 ;;
    /socket) status=101 more='Upgrade: websocket\r\nConnection: Upgrade\r\n' ;;
    esac
    size=$(head -c "$size" | wc -c)
    printf "HTTP/1.1 $status Answer\r\n${more:-Connection: close\r\n}\r\n%s\n" "$(hostname) got $method $path with $size bytes;$head"
---
apiVersion: v1
kind: List
items:
  - &pod
    apiVersion: v1
    kind: Pod
    metadata: { name: front, labels: { front: "yes", both: "yes" } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - { name: echo, image: busybox, command: [nc, -ll, -p, "8080", -e, sh, /echo/answer], volumeMounts: [{ name: echo, mountPath: /echo }] }
      volumes: [{ name: echo, configMap: { name: echo } }]
  - <<: *pod
    metadata: { name: api, labels: { api: "yes", both: "yes" } }
  - { apiVersion: v1, kind: Service, metadata: { name: front }, spec: { selector: { front: "yes" }, ports: [{ port: 8080 }] } }
  - { apiVersion: v1, kind: Service, metadata: { name: api }, spec: { selector: { api: "yes" }, ports: [{ port: 8080 }] } }
  - { apiVersion: v1, kind: Service, metadata: { name: both }, spec: { selector: { both: "yes" }, ports: [{ port: 8080 }] } }
  - { apiVersion: v1, kind: Service, metadata: { name: down }, spec: { selector: { down: "yes" }, ports: [{ port: 8080 }] } }
