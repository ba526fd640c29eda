# Written by Arcus.
apiVersion: v1
kind: Namespace
metadata:
  name: arcus-system
  labels: { arcus: agent, pod-security.kubernetes.io/enforce: restricted }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: state, namespace: arcus-system, labels: { arcus: agent } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: arcus-controller, labels: { arcus: agent } }
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch] }
  - { apiGroups: [""], resources: [pods], verbs: [list, patch, delete] }
  - { apiGroups: [""], resources: [nodes/status, pods/status, services/status], verbs: [patch] }
  - { apiGroups: [""], resources: [persistentvolumeclaims, services], verbs: [list, watch] }
  - { apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete] }
  - { apiGroups: [""], resources: [events], verbs: [create] }
  - { apiGroups: [networking.k8s.io], resources: [ingressclasses], verbs: [list, watch] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list, watch, patch] }
  - { apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [list, watch] }
  - { apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [list, watch, patch] }
  - { apiGroups: [storage.k8s.io], resources: [volumeattachments/status], verbs: [patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: arcus-controller, labels: { arcus: agent } }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: arcus-controller }
subjects: [{ kind: ServiceAccount, name: controller, namespace: arcus-system }]
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: { name: volumes.arcus, labels: { arcus: agent } }
# `fsGroup` counts only for disks. In a folder, changing the owner of every file at each start would make a failover slow.
spec: { attachRequired: true, fsGroupPolicy: ReadWriteOnceWithFSType }
---
# The controller changes the tolerations of pods. With their images, it could run any program on any node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: arcus-controller, labels: { arcus: agent } }
spec:
  matchConstraints:
    resourceRules: [{ apiGroups: ["", networking.k8s.io], apiVersions: [v1], operations: [UPDATE], resources: [pods, ingresses], scope: "*" }]
  matchConditions:
    - { name: controller, expression: "request.userInfo.username == 'system:serviceaccount:arcus-system:controller'" }
  validations:
    - expression: object.kind == 'Pod' || object.spec == oldObject.spec
      message: the controller may change only the annotations of an Ingress
    - expression: >-
        object.kind != 'Pod' ||
        object.spec.containers.map(it, it.image) == oldObject.spec.containers.map(it, it.image) &&
        object.spec.?initContainers.orValue([]).map(it, it.image) == oldObject.spec.?initContainers.orValue([]).map(it, it.image) &&
        object.metadata.?annotations.orValue({}) == oldObject.metadata.?annotations.orValue({})
      message: the controller may change neither images nor annotations
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: arcus-controller, labels: { arcus: agent } }
spec: { policyName: arcus-controller, validationActions: [Deny] }
