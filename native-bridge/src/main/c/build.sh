#!/bin/sh
# Compiles the native library if there is a C compiler, and says in one line why not if there is none; never fails the build.
#   build.sh OUT WORK    writes OUT/<os>-<arch>/libshoal.so (.dylib, shoal.dll), and libshoalbase beside it; keeps objects in WORK
# Files named level-*.c are compiled with the instruction sets of that level; the library looks at the CPU before it calls them.
# All other files run on any CPU of the architecture. CC names another compiler; what it compiles for is asked of it. SHOAL_CROSS_CC
# names more compilers, such as aarch64-linux-gnu-gcc: their libraries are built beside, so that one jar serves several platforms.
# SHOAL_TARGETS does the same with zig, for targets such as x86_64-windows-gnu and aarch64-macos.
# SHOAL_LEVELS=own leaves out the levels beyond AVX2 that this processor lacks, which take up to three quarters of the time.
# SHOAL_KERNELS names a folder of <os>-<arch> folders that other machines built from the same sources; they are copied to OUT.
set -u
here=$(cd "$(dirname "$0")" && pwd)
out=$1
work=$2
cc=${CC:-cc}
zig_target=${SHOAL_ZIG_TARGET:-}
case $zig_target in *-macos) zig_target=$zig_target.12.0 ;; esac # zig would ask for a recent macOS.

compile() {
  if [ -n "$zig_target" ]; then zig cc -target "$zig_target" -g0 "$@"; else "$cc" "$@"; fi
}

version() { # zig cc --version would leave an empty a.o behind.
  if [ -n "$zig_target" ]; then zig version; else "$cc" --version; fi
}

skip() {
  if [ -n "${SHOAL_CROSS:-}" ]; then
    echo "native kernels are not built with $cc${zig_target:+ for $zig_target}: $1."
  else
    echo "native kernels are not built: $1. Everything works without them, more slowly."
    rm -rf "$out"
  fi
  exit 0
}

others() { # one after another, each with objects of its own
  [ -z "${SHOAL_CROSS:-}" ] || return 0
  [ -z "${SHOAL_KERNELS:-}" ] || cp -R "$SHOAL_KERNELS"/. "$out"
  for other in ${SHOAL_CROSS_CC:-}; do
    CC=$other SHOAL_CROSS=yes sh "$here/build.sh" "$out" "$work/$(basename "$other")"
  done
  for other in ${SHOAL_TARGETS:-}; do
    CC=zig SHOAL_CROSS=yes SHOAL_ZIG_TARGET=$other sh "$here/build.sh" "$out" "$work/$other"
  done
}

command -v "$cc" >/dev/null 2>&1 || skip "there is no C compiler ($cc)"

machine=${zig_target:-$("$cc" -dumpmachine 2>/dev/null)} || machine=$(uname -m)-$(uname -s) # such as x86_64-linux-gnu, arm64-apple-darwin23.1
case $machine in
  *linux* | *Linux*) os=linux library=libshoal.so ;;
  *darwin* | *Darwin* | *macos*) os=macos library=libshoal.dylib ;;
  x86_64-*windows-gnu) os=windows library=shoal.dll ;; # Clang only: MinGW's GCC misaligns AVX registers on the stack.
  *) skip "$machine is not among the systems they are built for" ;;
esac
case $machine in
  x86_64-* | amd64-*) arch=x86_64 ;;
  aarch64-* | arm64-*) arch=aarch64 ;;
  *) skip "$machine is not among the architectures they are built for" ;;
esac
target=$out/$os-$arch/$library

standard=gnu23 # Before GCC 14 and Clang 18, as in Debian 12's cross compiler, C23 had its draft's name.
compile -std=$standard -E -x c /dev/null >/dev/null 2>&1 || standard=gnu2x
# No contraction: a product and a sum are one rounding only where the source says fma.
flags="-std=$standard ${OPTIMISE:--O3} -fPIC -fvisibility=hidden -ffp-contract=off -fno-math-errno -Wall -Wextra -Werror=implicit-function-declaration"
stamp=$(cat "$here"/*.c "$here"/*.h "$here"/*.sh "$here"/../kernels/codebooks.h | cksum; version 2>/dev/null | head -n 1)
if [ "$(cat "$work/stamp" 2>/dev/null)" != "$stamp" ]; then
  # Libraries of older sources must not reach the jar.
  if [ -z "${SHOAL_CROSS:-}" ]; then rm -rf "$out"; else rm -rf "${target%/*}"; fi
  rm -f "$work"/*.o "$work"/*.log "$work"/stamp
fi
mkdir -p "$work" "$(dirname "$target")" || skip "$work can't be written"

is_wanted() { # LEVEL
  [ "${SHOAL_LEVELS:-}" = own ] && [ -z "${SHOAL_CROSS:-}" ] && macros=$(compile -march=native -dM -E -x c /dev/null 2>/dev/null) || return 0
  case $1:$macros in
    avxvnni:*__AVXVNNI__* | avx512vnni:*__AVX512VNNI__*) ;;
    avxvnni:* | avx512vnni:*) return 1 ;;
  esac
}

level() { # NAME SOURCE FLAGS…: one level, at the same time as the others; a compiler that doesn't know its flags leaves it out
  name=$1 source=$2
  shift 2
  if [ ! -f "$work/level-$name.log" ]; then # It has not been compiled from these sources yet.
    is_wanted "$name" || return 0
    rm -f "$work/stamp"
    compile $flags "$@" -DLEVEL="$name" -c "$here/$source" -o "$work/level-$name.o" 2>"$work/level-$name.log" &
  fi
  levels="$levels $name"
}
levels='' hashing=''
case $os-$arch in
  macos-x86_64) # No Mac has AVX-VNNI, and macOS hides AVX-512 from XCR0.
    level avx2 level-avx2.c -mavx2 -mfma -mf16c
    ;;
  *-x86_64)
    level avx2 level-avx2.c -mavx2 -mfma -mf16c
    level avxvnni level-avx2.c -mavx2 -mfma -mf16c -mavxvnni
    level avx512vnni level-avx512.c -mavx2 -mfma -mf16c -mavx512f -mavx512bw -mavx512dq -mavx512vl -mavx512vnni \
      -mprefer-vector-width=512
    ;;
  *-aarch64)
    arm=-march=armv8.2-a hashing=-march=armv8-a+crypto
    [ -z "$zig_target" ] || arm=-mcpu=baseline+v8_2a hashing=-mcpu=baseline+sha2
    level neon level-neon.c $arm+dotprod
    level i8mm level-neon.c $arm+dotprod+i8mm
    ;;
esac
wait
if [ -f "$target" ] && [ -f "$work/stamp" ]; then
  others
  exit 0
fi
set -- # The arguments collect the objects, whose paths may hold spaces.
defines=
for name in $levels; do
  if [ -f "$work/level-$name.o" ]; then
    set -- "$@" "$work/level-$name.o"
    defines="$defines -DHAVE_$name"
  else
    echo "native kernels of level $name are not built: $(grep -m 1 error "$work/level-$name.log")"
  fi
done
for source in "$here"/*.c; do
  case $source in */level-* | */hash.c | */methods.c) continue ;; esac
  object=$work/$(basename "$source" .c).o
  compile $flags $defines -c "$source" -o "$object" 2>"$work/log" || skip "$(head -n 1 "$work/log")"
  set -- "$@" "$object"
done
base=${library%.*}base.${library##*.}
# They are linked in WORK, since a linker for Windows leaves more files beside them.
compile $flags -shared -o "$work/$library" "$@" 2>"$work/log" || skip "$(head -n 1 "$work/log")"
compile $flags $hashing -c "$here/hash.c" -o "$work/hash.o" 2>"$work/log" || skip "$(head -n 1 "$work/log")"
compile $flags -shared -o "$work/$base" "$work/hash.o" "$here/methods.c" 2>"$work/log" || skip "$(head -n 1 "$work/log")"
mv "$work/$library" "$work/$base" "${target%/*}"
printf '%s\n' "$stamp" >"$work/stamp"
others
