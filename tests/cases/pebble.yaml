# Pebble, the test server of Let's Encrypt. It finds the host names of the test at the VIP.
apiVersion: v1
kind: ConfigMap
metadata: { name: pebble }
data:
  pebble.json: >-
    { "pebble": { "listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443,
    "certificate": "/test/certs/localhost/cert.pem", "privateKey": "/test/certs/localhost/key.pem" } }
---
apiVersion: v1
kind: Pod
metadata: { name: pebble, labels: { app: pebble } }
spec:
  hostAliases: [{ ip: 10.99.0.100, hostnames: [traefik.acme.test, nginx.acme.test] }]
  containers:
    - name: pebble
      image: ghcr.io/letsencrypt/pebble:2.9.0
      args: [-config, /settings/pebble.json]
      env: [{ name: PEBBLE_VA_NOSLEEP, value: "1" }]
      volumeMounts: [{ name: settings, mountPath: /settings }]
  volumes: [{ name: settings, configMap: { name: pebble } }]
---
apiVersion: v1
kind: Service
metadata: { name: pebble }
spec: { selector: { app: pebble }, ports: [{ name: acme, port: 14000 }, { name: management, port: 15000 }] }
