---
# Traefik ignores the annotations of nginx. Without this policy, it would publish a page that they should protect.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: arcus-ingress-protection }
spec:
  <served>
  variables:
    - name: ignored
      expression: <of-nginx>.filter(key, key.matches('^[^/]*/.*(<protections>)'))
  validations:
    - expression: size(variables.ignored) == 0
      messageExpression: >-
        'Traefik ignores ' + variables.ignored[0] + ', so the page would be public; protect it in the application, and remove the annotation'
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
  variables:
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: ignored
      expression: <of-nginx>
  validations:
    - expression: size(variables.ignored) == 0
      messageExpression: "'Traefik ignores ' + variables.ignored.join(', ')"
    - expression: "!variables.annotations[?'traefik.ingress.kubernetes.io/router.middlewares'].orValue('').contains('@kubernetescrd')"
      message: this Traefik reads no Middleware objects, so it answers with 404; remove the annotation router.middlewares
    - expression: has(object.spec.ingressClassName) || variables.annotations[?'kubernetes.io/ingress.class'].orValue('') != 'nginx'
      message: Traefik does not serve it; replace the annotation kubernetes.io/ingress.class with spec.ingressClassName
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: arcus-ingress-advice }
spec: { policyName: arcus-ingress-advice, validationActions: [Warn] }
---
# Many charts name this class.
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: nginx
  labels: { arcus: ingress }
spec: { controller: traefik.io/ingress-controller }
