#!/usr/bin/env bash
# Compiles the native kernels for all systems, and the CUDA kernels. That takes ten processor minutes, so the result is kept in
# ~/.cache/shoal-ci until a source or a compiler changes. Maven's build then finds all made, and SHOAL_KERNELS=target/kernels adds the others.
set -euo pipefail
cd "$(dirname "$0")/.."
. .ci/programs.sh
PATH=$nvidia/nvidia/cu13/bin:$PATH
sources=native-bridge/src/main
made=native-bridge/target
arm=aarch64-linux-gnu-gcc

key=$({
  cat $sources/{c,kernels}/* .ci/{kernels,cross,zig}.sh
  cc --version
  $arm --version
  nvcc --version
} | sha256sum)
kept=$programs/kernels-${key:0:16}.tar

if [ -f "$kept" ]; then
  exec tar -xmf "$kept"
fi
rm -rf target/{kernels,cross} $made/{c,kernels,classes/native,classes/kernels/ptx}
# Maven goes on where a compiler fails, since a user's may be too old. Here that is an error.
sh $sources/kernels/build.sh $made/classes/kernels/ptx $made/kernels
said=$(SHOAL_CROSS_CC=$arm sh $sources/c/build.sh $made/classes/native $made/c)
[ -z "$said" ] || { echo "$said" >&2; exit 1; }
OPTIMISE=-O1 .ci/cross.sh x86_64-windows-gnu aarch64-macos x86_64-macos # Nothing here times these libraries.
rm -f "$programs"/kernels-*.tar
tar -cf "$kept.$$" target/kernels $made/{c,classes/native,classes/kernels/ptx}
mv "$kept.$$" "$kept"
