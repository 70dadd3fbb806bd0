{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "shoal.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "shoal.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "shoal.selector" . | nindent 6 }}
      app.kubernetes.io/component: api
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval | quote }}
      {{- if .Values.api.auth }}
      authorization:
        credentials: {name: {{ include "shoal.apiSecret" . | quote }}, key: api-key}
      {{- end }}
{{- end }}
{{- with .Values.dashboard.json }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "shoal.fullname" $ }}-dashboard
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "shoal.labels" $ | nindent 4 }}
    {{- with $.Values.dashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  shoal.json: {{ . | quote }}
{{- end }}
