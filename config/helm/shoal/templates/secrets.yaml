{{- $generated := dict }}
{{- if not .Values.cluster.existingSecret }}
{{- $_ := set $generated "cluster-secret" (include "shoal.clusterSecret" .) }}
{{- end }}
{{- if and .Values.api.auth (not .Values.api.existingSecret) }}
{{- $_ := set $generated "api-key" (include "shoal.apiSecret" .) }}
{{- end }}
{{- range $key, $name := $generated }}
{{- /* An upgrade keeps the value that is in the cluster. */}}
{{- $kept := dig "data" $key "" (lookup "v1" "Secret" $.Release.Namespace $name | default dict) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "shoal.labels" $ | nindent 4 }}
type: Opaque
data:
  {{ $key }}: {{ $kept | default (randAlphaNum 43 | b64enc) | quote }}
{{- end }}
