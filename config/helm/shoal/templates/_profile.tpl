{{/*
The JSON profile of one role. It takes (dict "root" $ "role" ROLE).
Commands travel by QUIC: the clustered event bus would tie the pods to each other's addresses, which change.
*/}}
{{- define "shoal.profile" -}}
{{- $values := .root.Values -}}
{{- $name := include "shoal.fullname" .root -}}
{{- $profile := dict
      "role" .role
      "quic" (dict "port" 51820)
      "cluster" (dict "name" $name "eventBus" false "secretFile" "/etc/shoal/cluster/cluster-secret")
      "store" (dict "directory" (printf "/var/lib/shoal/%s" .role)) -}}
{{- $_ := set $profile "health" (dict "port" 8086) -}}
{{- if eq .role "rendezvous" -}}
  {{- $_ := set $profile.store "seedDirectory" (ternary "/models" "/var/lib/shoal/seed" (empty $values.model.source)) -}}
{{- else -}}
  {{- $_ := set $profile "bootstrap" (list (printf "%s-rendezvous.%s.svc:51820" $name .root.Release.Namespace)) -}}
  {{- /* The rendezvous starts only when its model is there, and a download may take hours. */ -}}
  {{- $_ := set $profile "bootstrapTimeoutSeconds" 86400 -}}
  {{- with $values.tracing.endpoint -}}
    {{- $_ := set $profile "trace" (dict "endpoint" . "percent" $values.tracing.percent) -}}
  {{- end -}}
{{- end -}}
{{- if eq .role "node" -}}
  {{- $_ := set $profile "torrent" (dict "enabled" true) -}}
  {{- $_ := set $profile.cluster "drainSeconds" $values.node.drainSeconds -}}
{{- else if eq .role "coordinator" -}}
  {{- $_ := set $profile "coordinator" (dict "nodes" $values.node.minimum "standby" true) -}}
  {{- if $values.model.source -}}
    {{- $_ := set $profile.coordinator "model" (printf "%svocabulary.gguf" (include "shoal.shardPrefix" .root)) -}}
  {{- end -}}
  {{- $_ := set $profile "api" (dict "port" 8080) -}}
  {{- if $values.api.auth -}}
    {{- $_ := set $profile.api "keyFile" "/etc/shoal/api/api-key" -}}
  {{- end -}}
  {{- /* kubectl port-forward comes from loopback, so the pod's own address is not enough. */ -}}
  {{- $_ := set $profile.api "host" "0.0.0.0" -}}
{{- end -}}
{{- mustMergeOverwrite $profile (deepCopy $values.profile) (deepCopy (get $values .role).profile) | toPrettyJson -}}
{{- end -}}
