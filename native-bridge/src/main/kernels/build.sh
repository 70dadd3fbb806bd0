#!/bin/sh
# Compiles the kernels to PTX with nvcc, where there is one: build.sh OUT WORK. OUT/<SHA-256 of the source>.ptx is found at run time
# while the source is the same; elsewhere NVRTC compiles it when it is first used.
set -eu
out=$1
work=$2
here=$(cd "$(dirname "$0")" && pwd)
if ! command -v nvcc >/dev/null 2>&1; then
  exit 0
fi
mkdir -p "$out" "$work"
types="Q8_0 Q4_0 Q4_1 Q5_0 Q5_1 Q2_K Q3_K Q4_K Q5_K Q6_K IQ4_NL IQ4_XS IQ3_S IQ3_XXS IQ2_S IQ2_XS IQ2_XXS IQ1_M IQ1_S MXFP4 NVFP4 Q2_0 Q1_0 F32 F16 BF16 F8_E4M3"
cat "$here/portable.h" "$here/layers.cl" "$here/attention.cl" "$here/choices.cl" >"$work/layers.cu"
cat "$here/portable.h" "$here/rows.cl" "$here/hybrid.cl" >"$work/hybrid.cu"
for type in $types; do
  {
    echo "#define TYPE_$type"
    case $type in IQ[123]_*) cat "$here/codebooks.h" ;; esac
    cat "$here/portable.h" "$here/products.cl" "$here/nvidia.cu" "$here/tensor.cu"
  } >"$work/$type.cu"
done
wanted=" "
todo=""
for source in "$work"/*.cu; do
  name=$(sha256sum "$source" | cut -d' ' -f1)
  wanted="$wanted$name "
  [ -s "$out/$name.ptx" ] || todo="$todo ${source##*/}:$name" # The folder's path may hold spaces.
done
for old in "$out"/*.ptx; do
  case "$wanted" in *" $(basename "$old" .ptx) "*) ;; *) rm -f "$old" ;; esac
done
[ -z "$todo" ] && exit 0
echo "kernels: compiling $(echo "$todo" | wc -w | tr -d ' ') sources with nvcc"
# Warning 177 (unused function) would bury the errors: each source uses only a part of portable.h.
printf '%s\n' $todo | xargs -n 1 -P 2 sh -c '
  nvcc --ptx -arch=compute_80 --fmad=false --diag-suppress 177 -o "$1/$$.part" "$2/${3%:*}" && mv "$1/$$.part" "$1/${3##*:}.ptx"' compile "$out" "$work" || {
  echo "kernels: nvcc here does not compile them; without their PTX, CUDA needs NVRTC at run time" >&2
  rm -f "$out"/*.part
  exit 1
}
