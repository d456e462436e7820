{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "shoal.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # job="shoal", as in cluster/prometheus.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "shoal.labels" . | nindent 6 }}
      app.kubernetes.io/component: admin
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      scheme: https
      {{- $secret := .Values.serviceMonitor.secret }}
      {{- $ca := dict "secret" (dict "name" $secret "key" "ca.pem") }}
      {{- $tls := .Values.serviceMonitor.tlsConfig | default (dict "ca" $ca "serverName" "mesh.shoal") }}
      tlsConfig: {{- toYaml $tls | nindent 8 }}
      authorization:
        credentials: {name: {{ $secret }}, key: token}
{{- end }}
