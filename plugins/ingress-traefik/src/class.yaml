# Many charts name this class.
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: nginx
  labels: { arcus: ingress }
  annotations: { <redirect> }
spec: { controller: <controller> }
