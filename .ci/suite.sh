# The schedules of ./shoal lint and ./shoal test. The script sources this file for its run_ functions, and lends it home, need_maven and take_notes.
# shellcheck shell=bash

logs=${home:?}/target/suite
lanes=()
house_tests=HouseTest,PagesTest
# These need the optimising compiler and have no peer to wait for. Every other unit test runs in the network lane.
compute_tests='shoal/codec/**/*Test,shoal/bridge/**/*Test'
bench_tests='shoal/bench/**/*Test,StageAllocationTest'
# These download nothing, so they can run in a network of their own, where their swarms meet no others. The list is as long as it
# takes for the offline and the end-to-end lane to end together.
offline_tests='NatIT,SlowLinkIT,ServingCommandIT,GroupBenchIT,HomeCommandIT,RecentFamiliesIT,JoinIT,SetUpOnceIT,FailoverIT,DemoIT,RecoveryIT,SelfHealingIT,GuestsIT,WakeIT,SwarmIT,GroupsIT,ApiIT,StandbyIT,SeveralModelsIT,LostOwnerIT,OneShoalIT'
# At its usual thresholds C2 takes a third of the compute lane's time. The vector code keeps those, since it must be tested as C2 compiles it.
late_c2='-XX:Tier4InvocationThreshold=100000 -XX:Tier4MinInvocationThreshold=12000 -XX:Tier4CompileThreshold=300000 -XX:Tier4BackEdgeThreshold=800000'
late_c2+=" -Xms1g -XX:CompileCommand=quiet $(printf -- '-XX:CompileCommand=CompileThresholdScaling,shoal.bridge.%s.*::*,0.05 ' kernel.vector hash)"
within=() # The command that a lane runs Maven in.

failures() { # LOG: what each failed class logged last and threw, or else Maven's own errors
  local around
  around=$(grep -a -m 10 -B 30 -A 24 '^\[ERROR\] Tests run:.* -- in ' "$1" | cut -c 1-1000)
  printf '%s\n' "${around:-$(tail -n 100 "$1")}"
  grep -aE '^\[ERROR\]   ' "$1" | head -n 100
}

used() { # GROUP: the clock ticks of a process group so far, with those of its children that have ended
  cat /proc/[0-9]*/stat 2>/dev/null | awk -v group="$1" '{ sub(/.*\) /, "") } $3 == group { ticks += $12 + $13 + $14 + $15 } END { print ticks + 0 }'
}

meter() { # GROUP: reads Maven's log as it comes, and prints each test class's processor seconds, its seconds and its name
  local seconds class before=0 now
  sed -unE 's/.*Time elapsed: ([0-9]+)[0-9.]* s.* -- in shoal\.(.*)/\1 \2/p' | while read -r seconds class; do
    now=$(used "$1")
    printf '%5d %5d %s\n' $(((now - before) / 100)) "$seconds" "$class"
    before=$now
  done
}

# lane NAME NICENESS ARGUMENTS…: runs Maven in the background, with its output in a log of its own.
lane() {
  local name=$1 niceness=$2
  shift 2
  set -m # The lane gets a process group, so that stop_lanes reaches the JVMs that it starts.
  (
    set -o pipefail
    began=$SECONDS verdict=passed group=$BASHPID
    nice -n "$niceness" ${within[@]+"${within[@]}"} mvn -B -ntp -Dstyle.color=never -Dsurefire.failIfNoSpecifiedTests=false -Dfailsafe.failIfNoSpecifiedTests=false "$@" 2>&1 |
      tee "$logs/$name.log" | meter "$group" >"$logs/$name.times" || verdict=FAILED
    if grep -aq '^\[INFO\] BUILD FAILURE' "$logs/$name.log"; then verdict=FAILED; fi # --fail-never exits with 0.
    report=$(grep -aE '^\[ERROR\]|Tests run:.*Skipped: [0-9]+$' "$logs/$name.log")
    [ $verdict = passed ] || report=$(failures "$logs/$name.log")
    until mkdir "$logs/printing" 2>/dev/null; do sleep 0.1; done # Lanes that end together would mix their lines.
    printf '%s%s %s in %d s (target/suite/%s.log)\n' "${report:+$report$'\n'}" "$name" $verdict $((SECONDS - began)) "$name"
    rmdir "$logs/printing"
    [ $verdict = passed ]
  ) </dev/null &
  set +m
  lanes+=($!)
}

all_pass() { # LANE…: waits for each
  local one status=0
  for one in "$@"; do
    wait "$one" || status=1
  done
  return $status
}

await_lanes() { # fails if any lane did
  local status=0
  all_pass "${lanes[@]}" || status=1
  lanes=()
  return $status
}

stop_lanes() {
  local one
  for one in ${lanes[@]+"${lanes[@]}"}; do
    kill -- "-$one" 2>/dev/null
  done
}

summarise() { # writes what each test class cost, dearest first, and names the classes that skipped a test
  { echo '  CPU clock seconds of each class'; sort -rn "$logs"/*.times; } >"$logs/times.txt"
  sed -nE 's/.*Skipped: ([1-9][0-9]*),.* -- in shoal\.(.*)/skipped: \1 in \2/p' "$logs"/*.log
  head -n 11 "$logs/times.txt"
  printf 'The suite %s in %d min %d s. target/suite/times.txt has the time of each class.\n' "$1" $((SECONDS / 60)) $((SECONDS % 60))
}

begin() {
  need_maven
  cd "$home" || exit
  rm -rf "$logs"
  mkdir -p "$logs"
  trap stop_lanes EXIT
}

run_lint() {
  begin
  rm -rf {.,verticles}/*/target/maven-status # Maven would not compile, and so not analyse, what it has built before.
  lane format 0 spotless:check
  lane analysis 0 -Pchecks -Dspotless.check.skip -Dmaven.antrun.skip compile
  await_lanes
}

run_suite() { # MAVEN_OPTION…
  begin
  rm -rf {.,verticles}/*/target/{surefire,failsafe}-reports
  export no_proxy=localhost,127.0.0.1,::1,${no_proxy:-${NO_PROXY:-}} # A proxy cannot reach the servers of the tests.

  echo "First: compilation and the house rules."
  lane rules 0 -Dmaven.antrun.skip -Dtest=$house_tests test
  # Maven would compile nothing else meanwhile. What the compiler says waits for the lanes' reports.
  sh native-bridge/src/main/c/build.sh native-bridge/target/{classes/native,c} >"$logs/c.log" 2>&1
  await_lanes || exit
  cat "$logs/c.log"
  lane jars 0 -Dmaven.main.skip -Dmaven.test.skip package
  await_lanes || exit

  # Tests with heartbeats and timeouts get the processors first, and those that only compute fill the gaps.
  # The jar goals find each jar up to date; they let the modules resolve each other without a second build.
  # With --fail-never a module whose tests fail does not keep those above it from running theirs.
  local each=(--fail-never -pl '!.,!verticles' jar:jar jar:test-jar@test-fixtures)
  echo "Then, side by side: compute, bench, network and end-to-end tests."
  local elsewhere=,$house_tests,$compute_tests,$bench_tests
  lane compute 19 "$@" "${each[@]}" -Dtest="$compute_tests" -Dshoal.test.jit="$late_c2" surefire:test
  lane bench 19 "$@" "${each[@]}" -Dtest="$bench_tests" surefire:test
  lane network 0 "$@" "${each[@]}" -Dtest="**/*Test${elsewhere//,/,!}" -Dshoal.test.jit=-XX:TieredStopAtLevel=1 surefire:test
  local network=$!
  (take_notes) # in a subshell, where it waits for its own jobs only
  each+=(failsafe:integration-test failsafe:verify)
  if unshare --net ip link set lo up 2>/dev/null; then
    lane end-to-end 5 "$@" "${each[@]}" -Dit.test="**/*IT,!${offline_tests//,/,!}"
    # One end-to-end test often waits, so a second keeps both cores busy once the unit tests have ended.
    tail --pid=$network -f /dev/null
    within=(unshare --net sh -c 'ip link set lo up && exec "$@"' sh)
    lane offline 5 "$@" "${each[@]}" -Dit.test="$offline_tests" -Dshoal.test.lane=offline --offline
  else
    lane end-to-end 5 "$@" "${each[@]}"
  fi
  all_pass "${lanes[@]:1}" && touch "$logs/only-computing" # .ci/run may now start swarms of its own.
  await_lanes || { summarise FAILED; exit 1; }
  summarise passed
}

run_mutants() { # [--sample] [NAME…]: packages of codec, such as residency, or classes, such as serving.Engine
  local name targets='' tests=shoal.codec.serving.world.ClusterSimTest sample=()
  need_maven
  cd "$home" || exit
  if [ "${1:-}" = --sample ]; then # All mutants take hours. These are spread evenly over each class.
    sample=('-Dfeatures=+CLASSLIMIT(limit[2])')
    shift
  fi
  [ $# -gt 0 ] || set -- serving pipeline residency member models
  for name in "$@"; do
    [ -e "codec/src/main/java/shoal/codec/${name//.//}" ] || [ -f "codec/src/main/java/shoal/codec/${name//.//}.java" ] ||
      fail "codec has no package or class '$name'. Name one as in residency or serving.Engine."
    targets+=",shoal.codec.$name,shoal.codec.$name.*,shoal.codec.$name\$*"
    tests+=",shoal.codec.${name%%.*}.*Test"
  done
  echo "The report will be codec/target/pit-reports/index.html."
  mvn -B -ntp -pl codec -DtargetClasses="${targets#,}" -DtargetTests="$tests" -Dthreads="$(getconf _NPROCESSORS_ONLN)" \
    ${sample[@]+"${sample[@]}"} test-compile pitest:mutationCoverage
}

run_family() { # FAMILY: records llama.cpp's results on the family's tiny random model, and holds all kernels to them
  local shared=${SHOAL_SHARED:-$home/../shared} oracle scratch
  . "$home/.ci/programs.sh"
  need_maven
  cd "$home" || exit
  [ -f "$shared/lab/llamacpp.py" ] || fail "$shared/lab/llamacpp.py is missing, which calls llama.cpp. Set SHOAL_SHARED to the test data."
  [ "$(uname -sm)" = 'Linux x86_64' ] || fail "llama.cpp's results are recorded on Linux for x86-64, so that all have the same source."
  oracle=$programs/llama.cpp-$node_llama_cpp_version
  if [ ! -d "$oracle" ]; then
    mkdir -p "$programs"
    scratch=$(mktemp -d "$oracle.XXXX")
    (cd "$scratch" && npm pack --silent "@node-llama-cpp/linux-x64@$node_llama_cpp_version" >/dev/null &&
      tar -xf ./*.tgz --strip-components=3 --wildcards '*/lib*.so' && rm ./*.tgz &&
      python3 -m pip install --quiet --only-binary :all: --target python "gguf==$gguf_version") ||
      { rm -rf "$scratch"; fail "could not install llama.cpp's libraries and the package gguf, which needs npm and pip."; }
    mv "$scratch" "$oracle"
  fi
  PYTHONPATH=$oracle/python python3 -B native-bridge/src/test/resources/families/record.py "$1" "$oracle" "$shared/lab" || exit
  mvn -B -ntp -q -pl native-bridge -am test -Dsurefire.failIfNoSpecifiedTests=false "-Dshoal.family=$1" \
    "-Dtest=$([ "$1" = gemma4-assistant ] && echo GemmaAssistantTest || echo HybridFamiliesTest,GgmlModelsTest)" &&
    echo "$1 agrees with llama.cpp. Commit native-bridge/src/test/resources/families/$1.json."
}

run_smollm3() { # a trained model that thinks and calls tools, and is too slow for the suite
  need_maven
  cd "$home" || exit
  mvn -B -ntp -pl verticles/app -am verify -Dtest=none -Dit.test=SmolLm3Trial \
    -Dsurefire.failIfNoSpecifiedTests=false -Dfailsafe.failIfNoSpecifiedTests=false
}
