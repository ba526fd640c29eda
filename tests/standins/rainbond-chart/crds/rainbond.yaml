apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: rainbondclusters.rainbond.io }
spec:
  group: rainbond.io
  scope: Namespaced
  names: { kind: RainbondCluster, listKind: RainbondClusterList, plural: rainbondclusters, singular: rainbondcluster }
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: { status: {} }
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: rbdcomponents.rainbond.io }
spec:
  group: rainbond.io
  scope: Namespaced
  names: { kind: RbdComponent, listKind: RbdComponentList, plural: rbdcomponents, singular: rbdcomponent }
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: { status: {} }
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: apisixroutes.apisix.apache.org }
spec:
  group: apisix.apache.org
  scope: Namespaced
  names: { kind: ApisixRoute, listKind: ApisixRouteList, plural: apisixroutes, singular: apisixroute }
  versions:
    - name: v2
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
