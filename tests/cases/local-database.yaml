# A pod with a volume on the disk of node2. Only its dump can save its data.
apiVersion: v1
kind: PersistentVolume
metadata: { name: own, labels: { app: own } }
spec:
  storageClassName: own
  capacity: { storage: 1Mi }
  accessModes: [ReadWriteOnce]
  local: { path: /var/tmp }
  nodeAffinity:
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [node2] }] }] }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: own, labels: { app: own } }
spec: { storageClassName: own, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: own, labels: { app: own } }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: own } }
  template:
    metadata: { labels: { app: own }, annotations: { arcus/backup-dump: "HOOK" } }
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{ name: data, persistentVolumeClaim: { claimName: own } }]
      containers: [{ name: own, image: busybox, command: [sleep, infinity], volumeMounts: [{ name: data, mountPath: /data }] }]
