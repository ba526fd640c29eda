# Added to failover.yaml: an Ingress for the three replicas, and a StatefulSet with a claim.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: many }
spec:
  rules:
    - host: many.example
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: many, port: { number: 80 } } } }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: claim }
spec:
  selector: { matchLabels: { app: claim } }
  template:
    metadata: { labels: { app: claim } }
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - { weight: 100, preference: { matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [k1] }] } }
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: busybox
          command: [sh, -c, "hostname > /www/index.html && exec httpd -f -p 80 -h /www"]
          volumeMounts: [{ name: files, mountPath: /www }]
  volumeClaimTemplates:
    - { metadata: { name: files }, spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }
---
apiVersion: v1
kind: Service
metadata: { name: claim }
spec: { type: NodePort, selector: { app: claim }, ports: [{ port: 80, nodePort: 30004 }] }
