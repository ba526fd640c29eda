# Pods that share a lost node with a writer.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: uploads }
spec: { storageClassName: shared, volumeName: uploads, accessModes: [ReadWriteMany], resources: { requests: { storage: 1Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: host-path }
spec:
  selector: { matchLabels: { app: host-path } }
  template:
    metadata: { labels: { app: host-path } }
    spec:
      terminationGracePeriodSeconds: 0
      tolerations: [{ key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10 }]
      volumes: [{ name: files, persistentVolumeClaim: { claimName: uploads } }]
      containers: [{ name: sleep, image: busybox, command: [sleep, infinity], volumeMounts: [{ name: files, mountPath: /files }] }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: missing-claim }
spec:
  selector: { matchLabels: { app: missing-claim } }
  template:
    metadata: { labels: { app: missing-claim } }
    spec:
      nodeName: k1
      terminationGracePeriodSeconds: 0
      volumes: [{ name: files, persistentVolumeClaim: { claimName: missing } }]
      containers: [{ name: sleep, image: busybox, command: [sleep, infinity], volumeMounts: [{ name: files, mountPath: /files }] }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: foreign }
spec:
  selector: { matchLabels: { app: foreign } }
  template:
    metadata: { labels: { app: foreign } }
    spec:
      terminationGracePeriodSeconds: 0
      # No container mounts it, so no server is asked.
      volumes: [{ name: disk, iscsi: { targetPortal: "10.99.0.9:3260", iqn: "iqn.2001-04.com.example:disk", lun: 0 } }]
      containers: [{ name: sleep, image: busybox, command: [sleep, infinity] }]
