# An application that fills the storage with 2 MiB per second, and one with a disk whose files nobody needs.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: hog }
spec: { accessModes: [ReadWriteMany], resources: { requests: { storage: 100Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: hog, labels: { app: hog } }
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: hog
      image: busybox
      command: [sh, -c, 'while sleep 1; do [ ! -e /data/go ] || dd if=/dev/zero of=/data/$(date +%s) bs=1M count=2 conv=fsync; done']
      volumeMounts: [{ name: data, mountPath: /data }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: hog } }]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: cache }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 512Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: cache, labels: { app: cache } }
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: cache
      image: busybox
      command: [sleep, '9999']
      volumeMounts: [{ name: data, mountPath: /data }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: cache } }]
