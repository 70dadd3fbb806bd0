#!/usr/bin/env bash
# Compiles the CUDA kernels with nvcc, which needs no GPU. A build goes on where that fails, since a user's nvcc may be too old.
set -eu
cd "$(dirname "$0")/.."
. .ci/programs.sh
PATH=$nvidia/nvidia/cu13/bin:$PATH sh native-bridge/src/main/kernels/build.sh target/ptx/out target/ptx/work
ls target/ptx/out/*.ptx >/dev/null
