apiVersion: v1
kind: Namespace
metadata: { name: NAME, labels: { creator: Rainbond } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: NAME, namespace: NAME, labels: { service_id: NAME, creater_id: "1" } }
spec: { storageClassName: local-path, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: NAME, namespace: NAME, labels: { service_id: NAME, creater_id: "1" } }
spec:
  selector: { matchLabels: { app: NAME } }
  template:
    metadata: { labels: { app: NAME } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: IMAGE
          command: [httpd, -f, -p, "8080", -h, /data]
          volumeMounts: [{ name: data, mountPath: /data }]
      volumes: [{ name: data, persistentVolumeClaim: { claimName: NAME } }]
