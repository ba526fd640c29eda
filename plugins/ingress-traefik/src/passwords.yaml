# Without the passwords in its Secret, Traefik skips a protected path, so a shorter path of another Ingress gets the requests.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: arcus-ingress-passwords }
spec:
  # An API server that has just started must not refuse all changes.
  failurePolicy: Ignore
  paramKind: { apiVersion: networking.k8s.io/v1, kind: Ingress }
  matchConstraints:
    resourceRules: [{ apiGroups: [""], apiVersions: [v1], operations: [UPDATE, DELETE], resources: [secrets], scope: "*" }]
  variables:
    - name: notes
      expression: params.metadata.?annotations.orValue({})
    - name: is_used
      expression: >-
        params.spec.?ingressClassName.orValue(variables.notes[?'kubernetes.io/ingress.class'].orValue('')) == 'nginx' &&
        variables.notes[?'nginx.ingress.kubernetes.io/auth-secret'].orValue('')
        in [string(oldObject.metadata.name), request.namespace + '/' + string(oldObject.metadata.name)]
  validations:
    - expression: "!variables.is_used || request.operation != 'DELETE'"
      messageExpression: "'it has the passwords of the Ingress ' + params.metadata.name + '; change it with kubectl apply, or first delete that Ingress'"
    # The expression finds a colon in Base64, at each of the three places that a byte can have.
    - expression: >-
        !variables.is_used || request.operation != 'UPDATE' ||
        (variables.notes[?'nginx.ingress.kubernetes.io/auth-secret-type'].orValue('') == 'auth-map' ? size(object.?data.orValue({})) > 0
        : object.?data.auth.orValue('').matches('^(....)*(O[g-v]|.[DTjz][o-r]|..[AEIMQUYcgkosw048]6)'))
      messageExpression: "'the Ingress ' + params.metadata.name + ' needs its passwords: lines of USER:HASH in the key auth, as htpasswd writes them'"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: arcus-ingress-passwords }
spec: { policyName: arcus-ingress-passwords, validationActions: [Deny], paramRef: { selector: {}, parameterNotFoundAction: Allow } }
