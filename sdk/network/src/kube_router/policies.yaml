# Written by Arcus.
apiVersion: v1
kind: ServiceAccount
metadata: { name: arcus-policies, namespace: kube-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: arcus-policies }
rules:
  - { apiGroups: [""], resources: [namespaces, nodes, pods, services], verbs: [get, list, watch] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
  - { apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: arcus-policies }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: arcus-policies }
subjects: [{ kind: ServiceAccount, name: arcus-policies, namespace: kube-system }]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: arcus-policies, namespace: kube-system }
spec:
  selector: { matchLabels: { app: arcus-policies } }
  template:
    metadata: { labels: { app: arcus-policies } }
    spec:
      serviceAccountName: arcus-policies
      priorityClassName: system-node-critical
      hostNetwork: true
      tolerations: [{ operator: Exists }]
      # A node gets this label together with the addresses of its pods. Without them, kube-router would close others.
      nodeSelector: { arcus/policies: "true" }
      terminationGracePeriodSeconds: 5
      containers:
        - name: kube-router
          image: <image>
          imagePullPolicy: IfNotPresent
          args:
            - --run-firewall=true
            - --run-router=false
            - --run-service-proxy=false
            - --enable-cni=false
            - --netpol-default-deny=true
            - --iptables-sync-period=5s
            - --service-cluster-ip-range=<services>
            - --health-port=0
          env:
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            # The address of the Service `kubernetes` still leads to a lost control plane for a while.
            - { name: KUBERNETES_SERVICE_HOST, value: <api-host> }
            - { name: KUBERNETES_SERVICE_PORT, value: <api-port> }
            - { name: HTTP2_READ_IDLE_TIMEOUT_SECONDS, value: "2" }
            - { name: HTTP2_PING_TIMEOUT_SECONDS, value: "5" }
          startupProbe:
            exec: { command: [sh, -c, iptables -w -S KUBE-ROUTER-FORWARD | grep -q KUBE-NWPLCY-TAIL]}
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 150
          # kube-router writes the rules that close new pods only when it starts.
          livenessProbe:
            exec: { command: [sh, -c, iptables -w -S KUBE-NWPLCY-TAIL | grep -q REJECT] }
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 1
          resources: { requests: { cpu: 50m, memory: 64Mi } }
          securityContext: { privileged: true }
          volumeMounts:
            - { name: lock, mountPath: /run/xtables.lock }
            - { name: modules, mountPath: /lib/modules, readOnly: true }
      volumes:
        - { name: lock, hostPath: { path: /run/xtables.lock, type: FileOrCreate } }
        - { name: modules, hostPath: { path: /lib/modules, type: DirectoryOrCreate } }
