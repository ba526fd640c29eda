# Objects whose server is gone, and a pod that fits on no node.
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: { name: v1.shop.example }
spec:
  group: shop.example
  version: v1
  service: { namespace: default, name: gone }
  insecureSkipTLSVerify: true
  groupPriorityMinimum: 100
  versionPriority: 100
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: { name: shop }
webhooks:
  - name: check.shop.example
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: { service: { namespace: default, name: gone } }
    rules: [{ apiGroups: [batch], apiVersions: [v1], operations: [CREATE], resources: [cronjobs] }]
---
apiVersion: v1
kind: Pod
metadata: { name: giant }
spec:
  containers: [{ name: giant, image: busybox, resources: { requests: { cpu: "999" } } }]
