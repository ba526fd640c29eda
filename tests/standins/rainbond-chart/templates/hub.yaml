{{- /* The original's operator creates these. Shells cannot. */}}
{{- $password := "admin1234" }}
{{- range .Values.operator.env }}
{{- if eq .name "RBD_HUB_PASSWORD" }}{{ $password = .value }}{{ end }}
{{- end }}
{{- /* It reads this variable only while its object has no `imageHub`. */}}
{{- if .Release.IsUpgrade }}
{{- $object := lookup "rainbond.io/v1alpha1" "RainbondCluster" .Release.Namespace "rainbondcluster" }}
{{- $password = dig "spec" "imageHub" "password" $password $object }}
{{- end }}
{{- if .Values.Cluster.imageHub.enable }}{{ $password = .Values.Cluster.imageHub.password }}{{ end }}
{{- $certificate := genSelfSignedCert "goodrain.me" nil (list "goodrain.me") 3650 }}
apiVersion: v1
kind: Secret
metadata: { name: hub-image-repository, namespace: {{ .Release.Namespace }} }
data:
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
---
apiVersion: v1
kind: Secret
metadata: { name: hub-password, namespace: {{ .Release.Namespace }} }
data:
  HTPASSWD: {{ htpasswd "admin" $password | b64enc }}
