apiVersion: v1
kind: Service
metadata:
  name: {{ include "shoal.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "shoal.labels" . | nindent 4 }}
    app.kubernetes.io/component: api
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "shoal.selector" . | nindent 4 }}
    app.kubernetes.io/component: coordinator
  ports:
    - {name: http, port: {{ int .Values.service.port }}, targetPort: http}
{{- range $role := list "rendezvous" "coordinator" "node" }}
---
# This Service is headless, so that QUIC goes from pod to pod and no proxy rewrites its addresses.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "shoal.fullname" $ }}-{{ $role }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "shoal.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "shoal.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
  ports:
    - {name: quic, port: 51820, targetPort: quic, protocol: UDP}
{{- end }}
