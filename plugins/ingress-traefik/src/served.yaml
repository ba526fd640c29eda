  matchConstraints:
    resourceRules: [{ apiGroups: [networking.k8s.io], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [ingresses], scope: "*" }]
  matchConditions:
    - name: served
      expression: >-
        object.spec.?ingressClassName.orValue(object.metadata.?annotations[?'kubernetes.io/ingress.class'].orValue(''))
        in ['', 'traefik', 'nginx']
