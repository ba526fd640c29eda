{{- $cluster := .Values.Cluster }}
apiVersion: rainbond.io/v1alpha1
kind: RainbondCluster
metadata: { name: rainbondcluster, namespace: {{ .Release.Namespace }} }
spec:
  installVersion: {{ $cluster.installVersion }}
  rainbondImageRepository: {{ $cluster.rainbondImageRepository }}
  suffixHTTPHost: ""
  {{- with $cluster.gatewayIngressIPs }}
  gatewayIngressIPs: [{{ . | quote }}]
  {{- end }}
  {{- with $cluster.nodesForGateway }}
  nodesForGateway: {{ toJson . }}
  {{- end }}
  {{- with $cluster.nodesForChaos }}
  nodesForChaos: {{ toJson . }}
  {{- end }}
  {{- range $key := list "imageHub" "regionDatabase" "uiDatabase" }}
  {{- $values := index $cluster $key }}
  {{- if $values.enable }}
  {{ $key }}: {{ omit $values "enable" | toJson }}
  {{- end }}
  {{- end }}
{{- $components := dict "rbd-gateway" "apisix:3.9.1-debian-fix" "rbd-hub" "registry:2.6.2" }}
{{- range list "rbd-api" "rbd-worker" }}
{{- $_ := set $components . (printf "%s:%s" . $cluster.installVersion) }}
{{- end }}
{{- if .Values.Component.rbd_app_ui.enable }}
{{- $_ := set $components "rbd-app-ui" (printf "rainbond:%s" $cluster.installVersion) }}
{{- end }}
{{- if not $cluster.regionDatabase.enable }}
{{- $_ := set $components "rbd-db" "rbd-db:8.0.19" }}
{{- end }}
{{- range $name, $image := $components }}
---
apiVersion: rainbond.io/v1alpha1
kind: RbdComponent
metadata: { name: {{ $name }}, namespace: {{ $.Release.Namespace }}, labels: { name: {{ $name }} } }
spec:
  image: {{ $cluster.rainbondImageRepository }}/{{ $image }}
  imagePullPolicy: {{ $cluster.imagePullPolicy }}
  replicas: {{ list "rbd-app-ui" "rbd-db" | has $name | ternary 1 $cluster.replicas }}
  {{- if eq $name "rbd-app-ui" }}
  env: {{ prepend ($.Values.Component.rbd_app_ui.env | default list) (dict "name" "DB_TYPE" "value" "mysql") | toJson }}
  {{- end }}
{{- end }}
