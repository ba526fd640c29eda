# A replica with a local volume. It needs as many seconds to get ready as its file `delay` says.
# `ready` has the time when it got ready, and `ended` the last time at which its predecessor ran.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: replica-NODE, labels: { app: replica } }
spec:
  selector: { matchLabels: { app: replica, node: NODE } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { storageClassName: CLASS, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
  template:
    metadata: { labels: { app: replica, node: NODE } }
    spec:
      terminationGracePeriodSeconds: 1
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - { weight: 100, preference: { matchFields: [{ key: metadata.name, operator: In, values: [NODE] }] } }
      containers:
        - name: replica
          image: busybox
          workingDir: /data
          command:
            - sh
            - -c
            - stat -c %Y alive >ended; sleep $(cat delay || echo 0); date +%s >ready; httpd; while touch alive; do sleep 1; done
          readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 2 }
          volumeMounts: [{ name: data, mountPath: /data }]
