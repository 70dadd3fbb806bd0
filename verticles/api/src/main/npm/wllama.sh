#!/bin/sh
# wllama.sh VERSION OUT WORK: puts wllama's files for the page into OUT, and keeps npm's archives in WORK.
set -eu
version=$1 out=$2 work=$3/$1
if [ ! -d "$work" ]; then
  mkdir -p "$work.part"
  if ! (cd "$work.part" && npm pack --loglevel=error --prefer-offline "@wllama/wllama@$version" "@wllama/wllama-compat@$version" >/dev/null); then
    echo 'shoal: npm did not fetch wllama, so the page of this jar cannot keep a model on a device.' >&2
    exit 0
  fi
  mv "$work.part" "$work"
  rm -rf "$out"
fi
[ ! -d "$out" ] || exit 0

take() { tar -xzOf - "package/$2" <"$work/wllama-$1-$version.tgz" >"$out.part/$3"; }
mkdir -p "$out.part/compat"
take wllama LICENCE LICENSE
take wllama esm/index.min.js index.min.js
take wllama esm/wasm/wllama.wasm wllama.wasm
take wllama-compat wasm/wllama.js compat/wllama.js
take wllama-compat wasm/wllama.wasm compat/wllama.wasm
mv "$out.part" "$out"
