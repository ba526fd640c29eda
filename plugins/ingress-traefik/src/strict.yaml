# Written by Arcus. Without this policy, Traefik could publish a page that an annotation should protect.
# protection.rs has the same rules, for the Ingresses that exist before it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: arcus-ingress-protection }
spec:
  <served>
    - name: protections
      expression: variables.of_nginx.filter(key, key.matches('^[^/]*/.*(<protections>)'))
    - name: admitted
      expression: >-
        <admitted>
    - name: others
      expression: variables.protections.filter(key, !variables.is_read || !(key in variables.admitted))
    - name: invalid
      expression: variables.protections.filter(key, key in variables.admitted && !variables.notes[key].matches(variables.admitted[key]))
    - name: is_protected
      expression: variables.is_read && size(variables.protections) > 0
    - name: conflicts
      expression: >-
        <conflicts>.filter(key, key in variables.notes)
    - name: secret
      expression: variables.notes[?'nginx.ingress.kubernetes.io/auth-secret'].orValue('')
    - name: paths
      expression: object.spec.?rules.orValue([]).map(it, it.?http.paths.orValue([]))
    - name: of_traefik
      expression: >-
        <of-traefik>
  validations:
    - expression: size(variables.others) == 0
      messageExpression: >-
        'Traefik ignores ' + variables.others[0] + ', so the page would be public; ' +
        (<reads-nginx> && variables.others[0] in variables.admitted ? 'write ingressClassName: nginx'
        : 'protect it in the application, and remove the annotation')
    - expression: size(variables.invalid) == 0
      messageExpression: "'Traefik cannot protect the page with this value of ' + variables.invalid[0]"
    - expression: "!variables.is_protected || size(variables.conflicts) == 0"
      messageExpression: "'with ' + variables.conflicts[0] + ', the page could become public; remove this annotation'"
    - expression: "!variables.is_protected || ('nginx.ingress.kubernetes.io/auth-type' in variables.notes) == (variables.secret != '')"
      message: a password needs both auth-type and auth-secret
    - expression: "!variables.is_protected || !variables.secret.contains('/') || variables.secret.startsWith(request.namespace + '/')"
      message: the auth-secret must be in the namespace of the Ingress
    - expression: "!variables.is_protected || !has(object.spec.defaultBackend)"
      message: a defaultBackend could become public; write the path / instead
    - expression: "!variables.is_protected || variables.paths.all(own, own.all(it, it.pathType != 'Exact'))"
      message: "a public prefix can get the requests for an Exact path; write pathType: Prefix"
    # An expression that RE2 cannot read is an error, which also refuses the Ingress.
    - expression: "!variables.is_protected || variables.paths.all(own, own.all(it, type(''.matches(it.?path.orValue(''))) == bool))"
    - expression: "!variables.is_read || variables.of_traefik.all(key, !(key in variables.notes) || variables.notes[key].matches(variables.of_traefik[key]))"
      message: "with the class nginx, Traefik ignores its own annotations, so the page could be public; write ingressClassName: traefik"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: arcus-ingress-protection }
spec: { policyName: arcus-ingress-protection, validationActions: [Deny] }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: arcus-ingress-advice }
spec:
  <served>
    - name: ignored
      expression: >-
        variables.of_nginx.filter(key, !(variables.is_read && key in <read>))
  validations:
    - expression: size(variables.ignored) == 0
      messageExpression: >-
        'Traefik ignores ' + variables.ignored.join(', ') + (<reads-nginx> && !variables.is_read ? '; write ingressClassName: nginx' : '')
    - expression: "!variables.notes[?'traefik.ingress.kubernetes.io/router.middlewares'].orValue('').contains('@kubernetescrd')"
      message: this Traefik reads no Middleware objects, so it answers with 404; remove the annotation router.middlewares
    - expression: variables.is_read || has(object.spec.ingressClassName) || variables.notes[?'kubernetes.io/ingress.class'].orValue('') != 'nginx'
      message: Traefik does not serve it; replace the annotation kubernetes.io/ingress.class with spec.ingressClassName
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: arcus-ingress-advice }
spec: { policyName: arcus-ingress-advice, validationActions: [Warn] }
