{{- /* `helm upgrade --reuse-values` brings no values for what an earlier chart lacked. */ -}}
{{- $policy := .Values.networkPolicy | default dict }}
{{- if $policy.enabled }}
# The pods of this release reach each other on every port, since tripwires and groups take any free one. Others reach only the probes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "shoal.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "shoal.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "shoal.selector" . | nindent 14 }}
        {{- with $policy.peersFrom }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    - ports: [{port: health}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "shoal.fullname" . }}-api
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "shoal.selector" . | nindent 6 }}
      app.kubernetes.io/component: coordinator
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http}]
      {{- with $policy.apiFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
