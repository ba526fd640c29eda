# A server with a short listen queue, which prints the addresses that it gets, beside a Service without pods.
apiVersion: v1
kind: Pod
metadata: { name: paths, labels: { app: paths } }
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: web
      image: busybox
      command:
        - sh
        - -ec
        - |
          mkdir -p /web/cgi-bin /web/api; cd /web; echo page | tee index.html api/index.html
          printf '#!/bin/sh\necho; echo "from $HTTP_X_FORWARDED_FOR"\n' >cgi-bin/from; chmod +x cgi-bin/from
          httpd -p 8080; exec sleep infinity
---
apiVersion: v1
kind: Service
metadata: { name: paths, labels: { app: paths } }
spec: { selector: { app: paths }, ports: [{ port: 8080 }] }
---
apiVersion: v1
kind: Service
metadata: { name: down, labels: { app: paths } }
spec: { selector: { app: down }, ports: [{ port: 8080 }] }
