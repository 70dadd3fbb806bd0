{{- define "shoal.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* A StatefulSet's name may have 52 characters, and "-coordinator" takes 12 of them. */}}
{{- define "shoal.fullname" -}}
{{- $name := include "shoal.name" . -}}
{{- $joined := ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) -}}
{{- default $joined .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{- define "shoal.selector" -}}
app.kubernetes.io/name: {{ include "shoal.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "shoal.labels" -}}
{{ include "shoal.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | quote }}
{{- end -}}

{{- define "shoal.image" -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end -}}

{{- define "shoal.clusterSecret" -}}
{{- default (printf "%s-cluster" (include "shoal.fullname" .)) .Values.cluster.existingSecret -}}
{{- end -}}

{{- define "shoal.apiSecret" -}}
{{- default (printf "%s-api" (include "shoal.fullname" .)) .Values.api.existingSecret -}}
{{- end -}}

{{/* The shards' names begin with this, so that no coordinator of a new model takes the old one during an upgrade. */}}
{{- define "shoal.shardPrefix" -}}
{{- printf "%s %d" .Values.model.source (int .Values.model.shards) | sha256sum | trunc 8 -}}-
{{- end -}}
