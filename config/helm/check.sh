#!/usr/bin/env bash
# Checks the chart without a cluster: helm lint, Kubernetes' schemas, the schema of Shoal's profiles, and refusals of wrong values.
#   check.sh                      those checks
#   check.sh --run [OPTION…]      also runs the rendered pods in network namespaces; see rehearse.py --help
# HELM names another helm than the pinned one.
set -euo pipefail
cd "$(dirname "$0")"
helm_version=4.2.0
validator_version=1.37.0
cache=${XDG_CACHE_HOME:-$HOME/.cache}/shoal-ci

pinned=$cache/helm-$helm_version
if [ -z "${HELM:-}" ] && [ ! -x "$pinned/bin/helm" ] && command -v micromamba >/dev/null; then
  micromamba create -y -q -p "$pinned" -c conda-forge "kubernetes-helm=$helm_version"
fi
[ -n "${HELM:-}" ] || [ ! -x "$pinned/bin/helm" ] || HELM=$pinned/bin/helm
HELM=$(command -v "${HELM:-helm}") || { echo "check.sh: helm is missing. Install it, or name it with HELM." >&2; exit 1; }
validator=$cache/kubernetes-validate-$validator_version
if [ ! -d "$validator" ]; then
  python3 -m pip install --quiet --only-binary :all: --target "$validator.$$" "kubernetes-validate==$validator_version"
  mv "$validator.$$" "$validator"
fi
export HELM PYTHONPATH=$validator PYTHONDONTWRITEBYTECODE=1

model=(--set model.source=hf.co/HuggingFaceTB/SmolLM2-135M-Instruct)
"$HELM" lint --quiet --strict shoal "${model[@]}"
{
  "$HELM" template llm shoal "${model[@]}"
  "$HELM" template llm shoal --values all-options.yaml --set-file dashboard.json=../grafana/shoal.json
  "$HELM" template a-release-whose-name-is-as-long-as-helm-allows-it-to shoal --namespace 123 \
    --set model.volume.nfs.server=nas,model.volume.nfs.path=/models,api.auth=false,podDisruptionBudget.enabled=false
} | python3 validate.py

refuses() { # WORDS VALUES
  local said
  if said=$("$HELM" template llm shoal --set "$2" 2>&1 >/dev/null) || [[ $said != *"$1"* ]]; then
    echo "check.sh: $2 should be refused with the words '$1'. Helm said: $said" >&2
    exit 1
  fi
}
refuses "No model is named" node.replicas=3
refuses "no volume is mounted" model.source=/models/a.gguf
refuses "never be ready" model.source=a,node.replicas=1
refuses "Raise model.shards" model.source=a,model.shards=1
refuses "replica" model.source=a,node.replica=4
refuses "apiFrom" model.source=a,networkPolicy.apiFrom=everybody
refuses "endpoint" model.source=a,tracing.endpoint=collector:4317

if [ "${1:-}" = --run ]; then
  exec python3 rehearse.py "${@:2}"
fi
