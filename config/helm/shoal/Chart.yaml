apiVersion: v2
name: shoal
description: Serves one language model from several pods, split by layers, with failover
type: application
version: 0.8.0
appVersion: "0.8.0"
kubeVersion: ">=1.27.0-0"
keywords: [llm, inference, gguf, pipeline-parallelism]
