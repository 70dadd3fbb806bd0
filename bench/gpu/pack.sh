#!/usr/bin/env bash
# Packs ./shoal bench card for a Linux machine that has neither Java nor a network: a trimmed runtime, the jars, and race.sh to run there.
#   bench/gpu/pack.sh [FOLDER]      default: bench/target/gpu-pack; FOLDER.tar.xz stands beside it
set -euo pipefail
home=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
folder=${1:-$home/bench/target/gpu-pack}
fail() { printf 'pack.sh: %s\n' "$*" >&2; exit 1; }

[ "$(uname -s)" = Linux ] || fail "it packs this machine's Java, and race.sh is for Linux."
for tool in zip xz; do command -v $tool >/dev/null || fail "needs $tool."; done
[ ! -e "$folder" ] || [ -f "$folder/race.sh" ] || fail "$folder is there, and is no earlier pack."
jdk=$("$home/shoal" java-home)
# A build has only the kernels of its own processor, unless it is told otherwise.
export SHOAL_LEVELS=${SHOAL_LEVELS:-all}
"$home/shoal" bench card --help >/dev/null
platform=linux-$(uname -m)
classes=$home/native-bridge/target/classes
[ "$SHOAL_LEVELS" = own ] || sh "$home/native-bridge/src/main/c/build.sh" "$classes/native" "$home/native-bridge/target/c" >&2

rm -rf "$folder" "$folder.tar.xz"
mkdir -p "$folder"/{bench/target,config/package}
cp "$home/shoal" "$home/bench/gpu/race.sh" "$folder"
cp "$home/config/package/start.sh" "$folder/config/package"
sed -n '/^write_caches()/,/^}/p' "$home/config/build/build.sh" >"$folder/write-caches.sh"

modules=java.base,java.naming,java.net.http,java.sql,jdk.httpserver,jdk.incubator.vector,jdk.jfr,jdk.management,jdk.net,jdk.unsupported
"$jdk/bin/jlink" --add-modules $modules --compress zip-0 --strip-java-debug-attributes --no-header-files --no-man-pages \
  --output "$folder/runtime" >/dev/null 2>&1 || fail "jlink could not make a runtime of $jdk. Set JAVA_HOME to a full JDK 25."
! command -v strip >/dev/null || find "$folder/runtime/lib" -name '*.so' -exec strip --strip-unneeded {} +

# One machine that answers through HTTP needs no browser, documents or clustered bus, and nothing of another system.
"$jdk/bin/java" -cp "$home/shoal.jar" shoal.verticles.cli.PlatformJar "$folder/shoal.jar" "$platform"
[ "$SHOAL_LEVELS" = own ] || "$jdk/bin/jar" --update --no-compress --file "$folder/shoal.jar" -C "$classes" "native/$platform"
other=$([ "$platform" = linux-x86_64 ] && echo aarch_64 || echo x86_64)
zip -qd "$folder/shoal.jar" '*webrtc-java*' 'page/lib/*' 'models/stories-moe*' org/{apache/{pdfbox,fontbox},jsoup,bouncycastle/pqc}/'*' \
  com/hazelcast/{internal,client,jet,shaded,map,sql,cache,query,collection}/'*' 'hazelcast-*' 'io/prometheus/metrics/shaded/*' 'META-INF/maven/*' \
  'META-INF/native/*'{osx,windows,"$other"}'*'
cp "$home/bench/target/bench.jar" "$folder/bench/target"
zip -qd "$folder/bench/target/bench.jar" 'org/apache/*' 'joptsimple/*' '*/jmh_generated/*'

tar -C "$(dirname "$folder")" -cf - "$(basename "$folder")" | xz -T0 >"$folder.tar.xz"
printf '%s.tar.xz has %d MB. Unpack it on the machine, and run: %s/race.sh LLAMA_FOLDER\n' \
  "$folder" $(($(stat -c %s "$folder.tar.xz") / 1000000)) "$(basename "$folder")"
