  matchConstraints:
    resourceRules: [{ apiGroups: [networking.k8s.io], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [ingresses], scope: "*" }]
  matchConditions:
    - name: served
      expression: >-
        object.spec.?ingressClassName.orValue(object.metadata.?annotations[?'kubernetes.io/ingress.class'].orValue(''))
        in ['', 'traefik', 'nginx']
  variables:
    - name: notes
      expression: object.metadata.?annotations.orValue({})
    - name: is_read
      expression: <reads-nginx> && object.spec.?ingressClassName.orValue(variables.notes[?'kubernetes.io/ingress.class'].orValue('')) == 'nginx'
    - name: of_nginx
      expression: >-
        <of-nginx>
