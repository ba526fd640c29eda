# Written by Arcus.
apiVersion: v1
kind: Namespace
metadata:
  name: arcus-ingress
  # Traefik uses the network of its node, so that applications see the addresses of their users.
  labels: { pod-security.kubernetes.io/enforce: privileged }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: traefik, namespace: arcus-ingress }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: arcus-traefik }
rules:
  - { apiGroups: [""], resources: [nodes, secrets, services<more>], verbs: [get, list, watch] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses, ingressclasses], verbs: [get, list, watch] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses/status], verbs: [update] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: arcus-traefik }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: arcus-traefik }
subjects: [{ kind: ServiceAccount, name: traefik, namespace: arcus-ingress }]
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: traefik
  labels: { arcus: ingress }
  annotations: { ingressclass.kubernetes.io/is-default-class: "true"<notes> }
spec: { controller: traefik.io/ingress-controller }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: traefik, namespace: arcus-ingress }
data:
  # Traefik repeats only requests that it could not send, so none arrives twice. A pod whose listen queue is full
  # gets 30 s in all, as with Traefik's default.
  retry.yaml: |
    http:
      middlewares:
        retry:
          retry: { attempts: 300 }
        https:
          redirectScheme: { scheme: https, permanent: true }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: traefik, namespace: arcus-ingress }
spec:
  selector: { matchLabels: { app: traefik } }
  template:
    metadata: { labels: { app: traefik } }
    spec:
      serviceAccountName: traefik
      priorityClassName: system-node-critical
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      tolerations: [{ operator: Exists }]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: <gateways>
      containers:
        - name: traefik
          image: <image>
          imagePullPolicy: IfNotPresent
          command: [traefik]
          args: <arguments>
          env:
            # The address of the Service `kubernetes` still leads to a lost control plane for a while.
            - { name: KUBERNETES_SERVICE_HOST, value: <api-host> }
            - { name: KUBERNETES_SERVICE_PORT, value: <api-port> }
            - { name: HTTP2_READ_IDLE_TIMEOUT_SECONDS, value: "2" }
            - { name: HTTP2_PING_TIMEOUT_SECONDS, value: "5" }
          ports: [{ name: web, containerPort: 80 }, { name: websecure, containerPort: 443 }]
          readinessProbe: { httpGet: { host: 127.0.0.1, port: 9473, path: /ping }, periodSeconds: 2, timeoutSeconds: 5 }
          resources: { requests: { cpu: 100m, memory: 128Mi } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [NET_BIND_SERVICE] }
            seccompProfile: { type: RuntimeDefault }
          volumeMounts: [{ name: settings, mountPath: /settings }]
      volumes: [{ name: settings, configMap: { name: traefik } }]
