{{/* The pod template of one role. It takes (dict "root" $ "role" ROLE). */}}
{{- define "shoal.pod" -}}
{{- $values := .root.Values -}}
{{- $own := get $values .role -}}
{{- $profile := include "shoal.profile" . | fromJson -}}
{{- $hasKey := and (eq .role "coordinator") $values.api.auth -}}
{{- $hasModels := and (eq .role "rendezvous") (not (empty $values.model.volume)) -}}
metadata:
  labels:
    {{- include "shoal.labels" .root | nindent 4 }}
    app.kubernetes.io/component: {{ .role }}
    {{- with $own.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    checksum/profile: {{ include "shoal.profile" . | sha256sum | quote }}
    {{- with $own.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ add (dig "cluster" "drainSeconds" 15 $profile | int) 15 }}
  securityContext: {{- toYaml $values.podSecurityContext | nindent 4 }}
  {{- with $values.image.pullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- range $key := list "nodeSelector" "tolerations" "affinity" }}
  {{- with get $own $key }}
  {{ $key }}: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  {{- if ne .role "rendezvous" }}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: kubernetes.io/hostname
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels:
          {{- include "shoal.selector" .root | nindent 10 }}
          app.kubernetes.io/component: {{ .role }}
  {{- else if $values.model.source }}
  initContainers:
    - name: split
      image: {{ include "shoal.image" .root | quote }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      command:
        - /bin/sh
        - -ec
        - |
          cd /var/lib/shoal
          if [ ! -e "seed/${PREFIX}vocabulary.gguf" ]; then
            rm -rf seed splitting
            shoal split --shards "$SHARDS" --prefix "$PREFIX" --out splitting -- "$MODEL"
            mv splitting seed
          fi
          rm -rf download
      env:
        {{- /* Kubernetes would expand $(NAME) in a value, and reads $$ as a dollar sign. */}}
        - {name: MODEL, value: {{ $values.model.source | replace "$" "$$" | quote }}}
        - {name: SHARDS, value: {{ $values.model.shards | int | quote }}}
        - {name: PREFIX, value: {{ include "shoal.shardPrefix" .root | quote }}}
        - {name: SHOAL_STORE, value: /var/lib/shoal/download}
        - {name: HF_HOME, value: /var/lib/shoal/download/hub}
        {{- with $values.model.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      resources: {{- toYaml $own.resources | nindent 8 }}
      securityContext: {{- toYaml $values.securityContext | nindent 8 }}
      volumeMounts:
        - {name: store, mountPath: /var/lib/shoal}
        - {name: tmp, mountPath: /tmp}
        {{- if $hasModels }}
        - {name: models, mountPath: /models, readOnly: true}
        {{- end }}
  {{- end }}
  containers:
    - name: shoal
      image: {{ include "shoal.image" .root | quote }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      args:
        - {{ .role }}
        - --config=/etc/shoal/profile/{{ .role }}.json
        - --listen-addr=$(POD_IP)
        - --set=health.host=$(POD_IP)
        {{- if and (eq .role "node") (not (hasKey (dig "compute" dict $profile) "threads")) }}
        - --threads=$(CPUS)
        {{- end }}
      env:
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: SHOAL_STORE, value: {{ $profile.store.directory | quote }}}
        {{- if eq .role "node" }}
        - {name: CPUS, valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: "1"}}}
        {{- end }}
        {{- if hasKey $profile "trace" }}
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.namespace.name={{ .root.Release.Namespace }},k8s.pod.name=$(POD_NAME),k8s.node.name=$(NODE_NAME)
        {{- with $values.tracing.headersSecret }}
        - {name: OTEL_EXPORTER_OTLP_HEADERS, valueFrom: {secretKeyRef: {name: {{ . | quote }}, key: headers}}}
        {{- end }}
        {{- end }}
        {{- with $own.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - {name: quic, containerPort: {{ int $profile.quic.port }}, protocol: UDP}
        - {name: health, containerPort: {{ int $profile.health.port }}}
        {{- if eq .role "coordinator" }}
        - {name: http, containerPort: {{ int $profile.api.port }}}
        {{- end }}
      # A pod answers probes once it has joined the cluster, and may wait as long as its profile says.
      startupProbe:
        httpGet: {path: /livez, port: health}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: {{ add (div (dig "bootstrapTimeoutSeconds" 1200 $profile | int) 2) 60 }}
      livenessProbe:
        httpGet: {path: /livez, port: health}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /readyz, port: health}
        periodSeconds: 5
        timeoutSeconds: 3
        failureThreshold: 3
      {{- if eq .role "coordinator" }}
      # The Service goes on sending connections for a moment after the pod is told to end.
      lifecycle:
        preStop:
          exec: {command: [sleep, "5"]}
      {{- end }}
      resources: {{- toYaml $own.resources | nindent 8 }}
      securityContext: {{- toYaml $values.securityContext | nindent 8 }}
      volumeMounts:
        - {name: store, mountPath: /var/lib/shoal}
        - {name: tmp, mountPath: /tmp}
        - {name: profile, mountPath: /etc/shoal/profile, readOnly: true}
        - {name: cluster, mountPath: /etc/shoal/cluster, readOnly: true}
        {{- if $hasKey }}
        - {name: api, mountPath: /etc/shoal/api, readOnly: true}
        {{- end }}
        {{- if $hasModels }}
        - {name: models, mountPath: /models, readOnly: true}
        {{- end }}
  volumes:
    - {name: tmp, emptyDir: {}}
    - {name: profile, configMap: {name: {{ include "shoal.fullname" .root | quote }}}}
    - {name: cluster, secret: {secretName: {{ include "shoal.clusterSecret" .root | quote }}, defaultMode: 288}}
    {{- if $hasKey }}
    - {name: api, secret: {secretName: {{ include "shoal.apiSecret" .root | quote }}, defaultMode: 288}}
    {{- end }}
    {{- if $hasModels }}
    - name: models
      {{- toYaml $values.model.volume | nindent 6 }}
    {{- end }}
    {{- if not $own.persistence.enabled }}
    - {name: store, emptyDir: {}}
    {{- end }}
{{- end -}}
