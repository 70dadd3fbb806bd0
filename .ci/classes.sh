#!/usr/bin/env bash
# classes.sh COMMIT: fails if a program that was written for the public classes of that release would break. It needs a built checkout,
# and .ci/install.sh release:COMMIT.
set -eu
cd "$(dirname "$0")/.."
. .ci/programs.sh
release=$programs/release-${1:?name a release by its commit}
modules=.
for module in codec native-bridge verticles/library; do
  [ -d "$release/$module" ] || continue
  cp "$release/$module"/target/shoal-*[0-9].jar "$release/shoal-${module##*/}.jar"
  modules+=,$module
done
. ./shoal java-home >/dev/null
load_build
need_maven
mvn -B -q -Dstyle.color=never "-Dshoal.released=$release" -pl "$modules" jar:jar japicmp:cmp
echo "ok: the public classes of $1 are all there"
