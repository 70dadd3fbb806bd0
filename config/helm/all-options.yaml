# check.sh renders these values, which take the branches of the templates that the defaults leave out.
image: {repository: registry.example/shoal, tag: "1.0", pullSecrets: [{name: registry}]}
model:
  source: "/models/it's a \"model\": $(HOME) #1.gguf"
  volume: {persistentVolumeClaim: {claimName: models}}
  env: [{name: HF_TOKEN, valueFrom: {secretKeyRef: {name: hub, key: token}}}]
cluster: {existingSecret: own-cluster}
api: {existingSecret: own-api}
service: {type: LoadBalancer, port: 80, annotations: {example.org/internal: "true"}}
networkPolicy:
  apiFrom: [{namespaceSelector: {matchLabels: {team: ml}}}]
  peersFrom: [{ipBlock: {cidr: 10.1.0.0/16}}]
profile: {log: {level: debug}}
rendezvous: {persistence: {storageClass: fast}}
coordinator:
  persistence: {enabled: false}
  profile: {coordinator: {spares: false}}
node:
  drainSeconds: 600
  profile: {compute: {threads: 6}, store: {quotaBytes: 17179869184}}
  env: [{name: TZ, value: UTC}]
  podLabels: {team: ml}
  podAnnotations: {example.org/owner: ml}
  nodeSelector: {kubernetes.io/arch: amd64}
  tolerations: [{key: dedicated, operator: Exists}]
serviceMonitor: {enabled: true, labels: {release: monitoring}}
tracing: {endpoint: "http://collector.monitoring:4318", percent: 10, headersSecret: otlp}
