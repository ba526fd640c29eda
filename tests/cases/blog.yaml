# An application with each kind of object that the restore of a namespace treats in its own way.
apiVersion: v1
kind: Namespace
metadata: { name: blog, labels: { team: web } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db, namespace: blog }
spec:
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: db
          image: busybox
          command: [sh, -c, "[ -s /data/posts ] || echo first start >>/data/starts; exec sleep infinity"]
          envFrom: [{ secretRef: { name: login } }]
          volumeMounts: [{ name: data, mountPath: /data }, { name: uploads, mountPath: /uploads }]
      volumes: [{ name: uploads, persistentVolumeClaim: { claimName: uploads } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 64Mi } } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: uploads, namespace: blog }
spec: { accessModes: [ReadWriteMany], resources: { requests: { storage: 64Mi } } }
---
apiVersion: v1
kind: Secret
metadata: { name: login, namespace: blog }
stringData: { PASSWORD: word }
---
apiVersion: v1
kind: Service
metadata: { name: db, namespace: blog }
spec: { type: NodePort, selector: { app: db }, ports: [{ port: 80, nodePort: 30880 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: blog, namespace: blog }
spec:
  rules:
    - host: blog.example
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: db, port: { number: 80 } } } }] }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: mail, namespace: blog }
spec:
  schedule: "0 0 1 1 *"
  jobTemplate: { spec: { template: { spec: { restartPolicy: Never, containers: [{ name: mail, image: busybox }] } } } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: editors, namespace: blog }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit }
subjects: [{ apiGroup: rbac.authorization.k8s.io, kind: Group, name: editors }]
