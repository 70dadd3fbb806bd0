{{- if not (or .Values.model.source .Values.model.volume) }}
{{- fail "No model is named. Set model.source, as in --set model.source=hf.co/HuggingFaceTB/SmolLM2-135M-Instruct, or model.volume." }}
{{- end }}
{{- if and (hasPrefix "/" .Values.model.source) (not .Values.model.volume) }}
{{- fail "model.source is a path, but no volume is mounted. Set model.volume, which appears at /models." }}
{{- end }}
{{- if gt (int .Values.node.minimum) (int .Values.node.replicas) }}
{{- fail "node.minimum is above node.replicas, so the swarm would never be ready. Lower node.minimum." }}
{{- end }}
{{- if and .Values.model.source (gt (int .Values.node.minimum) (int .Values.model.shards)) }}
{{- fail "node.minimum is above model.shards, so some nodes would get no layers. Raise model.shards." }}
{{- end }}
{{- range $role := list "rendezvous" "coordinator" "node" }}
{{- $own := get $.Values $role }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "shoal.fullname" $ }}-{{ $role }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "shoal.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
spec:
  serviceName: {{ include "shoal.fullname" $ }}-{{ $role }}
  replicas: {{ dig "replicas" 1 $own | int }}
  podManagementPolicy: Parallel
  # A rolling update waits this long, so that a new node has loaded its layers before the next one leaves.
  minReadySeconds: 15
  selector:
    matchLabels:
      {{- include "shoal.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
  template: {{- include "shoal.pod" (dict "root" $ "role" $role) | nindent 4 }}
  {{- if $own.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: store
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $own.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ $own.persistence.size | quote }}
  {{- end }}
{{- end }}
