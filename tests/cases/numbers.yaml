# Two applications behind the Ingress that store numbers: one pod on a disk, and two in a shared folder.
apiVersion: v1
kind: ConfigMap
metadata: { name: numbers }
data:
  write: |
    #!/bin/sh
    printf 'Content-Type: text/plain\r\n\r\n'
    echo "$QUERY_STRING $WRITER" | dd "of=/data/numbers-${FILE:-$WRITER}" oflag=append conv=notrunc,fsync status=none && printf stored
  read: |
    #!/bin/sh
    printf 'Content-Type: text/plain\r\n\r\n'
    cat /data/numbers-* && printf end
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: disk }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 256Mi } } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: disk }
spec:
  replicas: 1
  selector: { matchLabels: { app: disk } }
  template:
    metadata: { labels: { app: disk } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: disk
          image: busybox
          command: [sh, -c, 'export WRITER=$(cat /proc/sys/kernel/random/uuid); exec httpd -f -p 8080 -h /www']
          env: [{ name: FILE, value: all }]
          readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2 }
          volumeMounts: [{ name: data, mountPath: /data }, { name: programs, mountPath: /www/cgi-bin }]
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: disk } }
        - { name: programs, configMap: { name: numbers, defaultMode: 0755 } }
---
apiVersion: v1
kind: Service
metadata: { name: disk }
spec: { selector: { app: disk }, ports: [{ port: 8080 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: disk }
spec:
  rules:
    - host: disk.example
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: disk, port: { number: 8080 } } } }] }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: folder }
spec: { accessModes: [ReadWriteMany], resources: { requests: { storage: 1Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: folder }
spec:
  replicas: 2
  selector: { matchLabels: { app: folder } }
  template:
    metadata: { labels: { app: folder } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: folder
          image: busybox
          command: [sh, -c, 'export WRITER=$(cat /proc/sys/kernel/random/uuid); exec httpd -f -p 8080 -h /www']
          readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 2 }
          volumeMounts: [{ name: data, mountPath: /data }, { name: programs, mountPath: /www/cgi-bin }]
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: folder } }
        - { name: programs, configMap: { name: numbers, defaultMode: 0755 } }
---
apiVersion: v1
kind: Service
metadata: { name: folder }
spec: { selector: { app: folder }, ports: [{ port: 8080 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: folder }
spec:
  rules:
    - host: folder.example
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: folder, port: { number: 8080 } } } }] }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: folder }
spec: { minAvailable: 1, selector: { matchLabels: { app: folder } } }
