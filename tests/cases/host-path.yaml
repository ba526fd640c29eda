# Pods that must stay on their node. Kubernetes would evict them from a lost one after 20 s, and not after five minutes.
# A volume on a node's own disk that names no node, as many tutorials write it.
apiVersion: v1
kind: PersistentVolume
metadata: { name: ledger, labels: { case: host-path } }
spec: { storageClassName: by-hand, capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], hostPath: { path: /mnt/ledger } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: ledger, labels: { case: host-path } }
spec: { storageClassName: by-hand, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: ledger, labels: { case: host-path } }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: ledger } }
  template:
    metadata: { labels: { app: ledger, case: host-path } }
    spec:
      terminationGracePeriodSeconds: 1
      tolerations:
        - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 20 }
        - { key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 20 }
      volumes: [{ name: data, persistentVolumeClaim: { claimName: ledger } }]
      containers:
        - name: ledger
          image: busybox
          command: [sh, -c, "date >>/data/starts; exec sleep infinity"]
          volumeMounts: [{ name: data, mountPath: /data }]
---
# Nothing creates this pod again. Its disk stays attached, and needs no fence.
apiVersion: v1
kind: Pod
metadata: { name: importer, labels: { app: importer, case: host-path } }
spec:
  terminationGracePeriodSeconds: 1
  tolerations:
    - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 20 }
    - { key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 20 }
  volumes:
    - { name: work, ephemeral: { volumeClaimTemplate: { spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 32Mi } } } } } }
  containers: [{ name: importer, image: busybox, command: [sleep, infinity], volumeMounts: [{ name: work, mountPath: /work }] }]
