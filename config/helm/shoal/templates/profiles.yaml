apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "shoal.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "shoal.labels" . | nindent 4 }}
data:
  {{- range $role := list "rendezvous" "coordinator" "node" }}
  {{ $role }}.json: | {{- include "shoal.profile" (dict "root" $ "role" $role) | nindent 4 }}
  {{- end }}
