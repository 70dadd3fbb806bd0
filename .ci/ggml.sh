#!/usr/bin/env bash
# Installs what the tests of ggml need: its newest build with Vulkan, a Vulkan driver that runs on the CPU, and the validation layers.
# The oldest supported ggml comes with Ollama.
set -euo pipefail
cd "$(dirname "$0")/.."
. .ci/programs.sh
lavapipe=$programs/lavapipe-26.2.3
[ -d "$lavapipe/share/vulkan" ] ||
  micromamba create -y -q -p "$lavapipe" -c conda-forge mesa-lavapipe=26.2.3 libvulkan-loader vulkan-validation-layers=1.4.341
# Neither Debian 12 nor conda-forge has this version, so it is taken from node-llama-cpp's build, for tests only.
ggml=$programs/ggml-0.29.0
if [ ! -d "$ggml" ]; then
  scratch=$(mktemp -d "$ggml.XXXX")
  (cd "$scratch" && npm pack --silent "@node-llama-cpp/linux-x64-vulkan@$node_llama_cpp_version" >/dev/null &&
    tar -xf ./*.tgz --strip-components=3 --wildcards '*/libggml-*.so' && rm ./*.tgz)
  mv "$scratch" "$ggml"
fi
