# Written by Arcus.
apiVersion: v1
kind: ServiceAccount
metadata: { name: arcus-metrics, namespace: kube-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: arcus-metrics }
rules:
  - { apiGroups: [""], resources: [nodes/metrics], verbs: [get] }
  - { apiGroups: [""], resources: [nodes, pods], verbs: [get, list, watch] }
  - { apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create] }
  - { apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: arcus-metrics }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: arcus-metrics }
subjects: [{ kind: ServiceAccount, name: arcus-metrics, namespace: kube-system }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: arcus-metrics, namespace: kube-system }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: extension-apiserver-authentication-reader }
subjects: [{ kind: ServiceAccount, name: arcus-metrics, namespace: kube-system }]
---
# Whoever may see pods may see their metrics.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: arcus-metrics-reader
  labels: { rbac.authorization.k8s.io/aggregate-to-view: "true" }
rules: [{ apiGroups: [metrics.k8s.io], resources: [nodes, pods], verbs: [get, list, watch] }]
---
apiVersion: v1
kind: Service
metadata: { name: arcus-metrics, namespace: kube-system }
spec: { selector: { app: arcus-metrics }, ports: [{ port: 443, targetPort: 10250 }] }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: arcus-metrics, namespace: kube-system }
spec:
  # While none answers, no namespace can be deleted.
  replicas: <replicas>
  selector: { matchLabels: { app: arcus-metrics } }
  template:
    metadata: { labels: { app: arcus-metrics } }
    spec:
      serviceAccountName: arcus-metrics
      priorityClassName: system-cluster-critical
      tolerations: [{ key: node-role.kubernetes.io/control-plane, effect: NoSchedule }]
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: { app: arcus-metrics } }
      containers:
        - name: metrics-server
          image: <image>
          args: [--secure-port=10250, --cert-dir=/tmp, --metric-resolution=15s, --kubelet-preferred-address-types=InternalIP, --kubelet-use-node-status-port]
          readinessProbe: { httpGet: { scheme: HTTPS, port: 10250, path: /readyz }, periodSeconds: 5, timeoutSeconds: 5 }
          livenessProbe: { httpGet: { scheme: HTTPS, port: 10250, path: /livez }, initialDelaySeconds: 60, timeoutSeconds: 10, failureThreshold: 6 }
          resources: { requests: { cpu: 50m, memory: 100Mi } }
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
      volumes: [{ name: tmp, emptyDir: {} }]
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: { name: v1beta1.metrics.k8s.io, labels: { arcus: metrics } }
spec:
  group: metrics.k8s.io
  version: v1beta1
  groupPriorityMinimum: 100
  versionPriority: 100
  service: { name: arcus-metrics, namespace: kube-system }
  # metrics-server makes its own certificate.
  insecureSkipTLSVerify: true
