---
apiVersion: v1
kind: ServiceAccount
metadata: { name: <name>, namespace: arcus-system, labels: { arcus: agent } }
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: <name>
  namespace: arcus-system
  labels: { arcus: agent }
  annotations: { kubernetes.io/service-account.name: <name> }
type: kubernetes.io/service-account-token
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: { name: <name>, namespace: arcus-system, labels: { arcus: agent } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: <name>, namespace: arcus-system, labels: { arcus: agent } }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: <name> }
subjects: [{ kind: ServiceAccount, name: <name>, namespace: arcus-system }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: <name>, namespace: arcus-system, labels: { arcus: agent } }
rules:
  - { apiGroups: [""], resources: [configmaps], resourceNames: [state], verbs: [get] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [<name>], verbs: [patch] }
