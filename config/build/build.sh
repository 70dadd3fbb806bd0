# Builds shoal.jar, and shows its steps. ./shoal sources this file, and lends it home, jar, say, fail, stale and find_jdk.
# shellcheck shell=bash

# shellcheck source=config/build/tools.sh
. "${home:?}/config/build/tools.sh"
# shellcheck source=config/build/kernels.sh
. "$home/config/build/kernels.sh"
build_log=$home/target/build.log
maven_version=3.10.3

need_maven() { # [TOOL…]: further ones
  need_tools jdk maven "$@"
  find_jdk javac
  export SHOAL_LEVELS=${SHOAL_LEVELS:-own} # The kernels for other processors would double the time of a build.
  export JAVA_HOME MAVEN_OPTS="${MAVEN_OPTS:-} --sun-misc-unsafe-memory-access=allow" # Maven's own libraries would warn
  if [[ $(mvn -B --version 2>/dev/null) = *'Apache Maven 3.'[0-9].* ]]; then use_own_maven; fi
}

# Most package managers have a Maven before 3.10. That one fetches the newer, so the user's mirrors and proxies apply.
use_own_maven() {
  local own=$home/.shoal/apache-maven-$maven_version
  if [ ! -d "$own" ]; then
    say "fetching Maven $maven_version into .shoal, since yours is older …"
    (cd "$home" && mvn -B -q -N -Dstyle.color=never dependency:unpack "-Dartifact=org.apache.maven:apache-maven:$maven_version:tar.gz:bin" \
      -Dmdep.overWriteReleases -DoutputDirectory=.shoal/unpacked) >&2 </dev/null && mv "$home/.shoal/unpacked/${own##*/}" "$own" ||
      fail "could not fetch Maven $maven_version. $(way_to maven)"
  fi
  PATH=$own/bin:$PATH
}

tell_step() { printf '  %d:%02d  %s\n' $(((SECONDS - ${began:-0}) / 60)) $(((SECONDS - ${began:-0}) % 60)) "$*" >&2; }

tell_maven() { # reads Maven's log as it comes
  local line module='' downloads=0
  while IFS= read -r line; do
    case $line in
      '[INFO] Building Shoal '*) module=${line#*Shoal } module=${module#for } module=${module%% [0-9]*} ;;
      '[INFO] Compiling '*test-classes*) tell_step "compiling the tests of $module" ;;
      '[INFO] Compiling '*) tell_step "compiling $module" ;;
      '[INFO] Downloaded from '*) [ $((downloads++ % 400)) != 0 ] || tell_step "downloading libraries" ;;
      '[INFO] --- '*:shade*) tell_step "packing the jar of $module" ;;
      *'[exec] shoal: '*) ! has_tool npm || say "${line#*shoal: }" ;;
    esac
  done
}

run_maven() { # ARGUMENT…
  (cd "$home" && mvn -B -Dstyle.color=never -Daether.connector.resumeDownloads=false "$@") 2>&1 </dev/null |
    tee -a "$build_log" | tell_maven
  [ "${PIPESTATUS[0]}" != 0 ] || return 0
  { grep -aE '^\[(ERROR|WARNING)\] .*\.java|^\[ERROR\] ' "$build_log" || tail "$build_log"; } | head -n 30 >&2
  return 1
}

# compile_and_pack PHASE MAVEN_OPTION…: PHASE is compile or test-compile. The C compiler works beside javac, which uses one core.
compile_and_pack() (
  mkdir -p "$home/target" || exit
  : >"$build_log"
  set -m # The compilers get a process group, so that they end with a build that fails or is interrupted.
  if has_tool cc; then
    tell_step "compiling the native kernels, beside the next steps"
    compile_kernels
  fi </dev/null &
  compiler=$!
  set +m
  trap 'kill -- -$compiler 2>/dev/null' EXIT
  run_maven -Dmaven.antrun.skip "$@" || exit
  ! kill -0 $compiler 2>/dev/null || tell_step "waiting for the native kernels"
  wait $compiler
  run_maven -Dmaven.main.skip -Dmaven.test.skip -Denforcer.skip "${@:2}" package
)

build() { # [PHASE MAVEN_OPTION…]: call need_maven first
  local began=$SECONDS before=''
  stale || [ "${jar:?}" -nt "$home/shoal.args" ] || [ "$jar" -ot "$home/shoal.args" ] || before=$(cksum <"$jar")
  [ $# -gt 0 ] || set -- compile -pl verticles/app -am
  say "building shoal.jar …"
  compile_and_pack "$@" || fail "the build failed; target/build.log has all its messages."
  if [ "$1" = test-compile ] && [ -n "$before" ] && [ "$before" = "$(cksum <"$jar")" ]; then
    touch -r "$home/shoal.args" "$jar" # Only tests have changed, and the jar keeps its caches.
  else
    touch "$jar" # Maven leaves the jar as it was if nothing in it is new.
    tell_step "writing the AOT caches, which shorten each start"
    write_caches "$JAVA_HOME/bin/java" "$home"
  fi
  renew_other_kernels
  tell_step "built"
}

# write_caches JAVA FOLDER: writes AOT caches and flags beside the jar in that folder. They only shorten the start.
write_caches() {
  local java=$1 folder=$2 cache
  rm -rf "$folder"/shoal{,-roles,-machine,-web}.{aot,args} "$folder/.shoal/native"
  for cache in shoal.aot:rehearse shoal-roles.aot:rehearse-roles shoal-machine.aot:rehearse-machine; do
    # Cached adapters are machine code for this processor, which JDK 25 would run on any other (JDK-8388703).
    "$java" "-XX:AOTCacheOutput=$folder/${cache%:*}" -XX:+UnlockDiagnosticVMOptions -XX:-AOTAdapterCaching \
      -jar "$folder/shoal.jar" "${cache#*:}" >/dev/null 2>&1 </dev/null &
  done
  wait
  "$java" -cp "$folder/shoal.jar" shoal.verticles.cli.StartFiles >/dev/null || true
}
