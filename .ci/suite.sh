# ./shoal test and ./shoal lint. The script sources this file, and lends it home, jar, fail, need_maven and build.
# docs/internals/TESTING.md explains the three sizes of tests. This file must run in macOS's bash 3.
# shellcheck shell=bash

cd "${home:?}" || exit
. .ci/programs.sh
. .ci/lanes.sh
. .ci/groups.sh
. .ci/trials.sh

# These need the optimising compiler and have no peer to wait for.
compute_tests='^shoal/(codec|bridge|core|engine|testkit/(sim|cluster|dht|swarm)|bench)/'
# This one counts what is allocated under the compiler's usual thresholds.
allocation_tests='/StageAllocationTest$'
# The other unit tests often wait for a peer, so they get two lanes. These modules have about half of their time.
network_modules='/(peers|files|torrents)/src/'
# Whole machines mostly wait for each other's timeouts, so their stories get a lane of their own.
stories='StoryTest$'
# These download nothing, so they can run beside the other end-to-end tests, in a network of their own.
offline_tests='/(NatIT|SlowLinkIT|ServingCommandIT|GroupBenchIT|HomeCommandIT|RecentFamiliesIT|JoinIT|SurroundingsIT|FailoverIT|DemoIT|RecoveryIT|SelfHealingIT|GuestsIT|WakeIT|SwarmIT|GroupsIT|ApiIT|StandbyIT|SeveralModelsIT|StartIT|KilledTransferIT|EarlierMachinesIT)$'
# These run after all other lanes: one divides its work by measured speeds, and the other keeps both cores busy.
lone_tests='/(ParallelPrefillIT|UpgradeIT)$'
# At its usual thresholds C2 takes a third of the compute lane's time. The vector code keeps those, since it must be tested as C2 compiles it.
late_c2='-XX:Tier4InvocationThreshold=100000 -XX:Tier4MinInvocationThreshold=12000 -XX:Tier4CompileThreshold=300000 -XX:Tier4BackEdgeThreshold=800000'
late_c2+=" -Xms1g -XX:CompileCommand=quiet $(printf -- '-XX:CompileCommand=CompileThresholdScaling,shoal.bridge.%s.*::*,0.05 ' kernel.vector hash)"

usage() {
  cat <<'END'
./shoal test                  unit tests, simulations, stories, and the demo with a kill
./shoal test --promises       an end-to-end test of each promise of the README
./shoal test --deep [GROUP…]  these deep groups, or all
    --since REVISION          only the groups that guard a file changed since
    --seed NUMBER|fixed       this seed, or the fixed ones, and no new one
    --list                    names the groups, and runs none
./shoal test --full           all three sizes, with the fixed seeds
./shoal test --exhaustive     the same, with new seeds in the deep groups
./shoal test --mutants [--sample[=SEED]] [NAME…]   plants bugs in core
./shoal test --family NAME    compares an architecture with llama.cpp
./shoal test --smollm3        thinking and tool calls with a model of 3B
END
}

run_lint() {
  need_maven
  open_logs lint
  rm -rf {.,verticles}/*/target/maven-status # Maven would not compile, and so not analyse, what it has built before.
  lane format 0 spotless:check
  lane analysis 0 -Pchecks -Dspotless.check.skip -Dmaven.antrun.skip compile
  await_lanes
}

build_tests() { # once for all runs of the same sources. A folder's time tells of a deleted file.
  local built=target/suite/built
  need_maven cc npm
  export no_proxy=localhost,127.0.0.1,::1,${no_proxy:-${NO_PROXY:-}} # A proxy cannot reach the servers of the tests.
  if [ ! -f $built ] || stale || [ "${jar:?}" -nt $built ] ||
    [ -n "$(find {.,verticles}/*/{pom.xml,src/main,src/test/{java,resources},target/{classes,test-classes}} -newer $built -print -quit 2>/dev/null)" ]; then
    build test-compile
    mkdir -p target/suite
    touch -c "${bench_jar:?}"
    touch $built
  fi
}

test_lane() { # NAME NICENESS CLASSES MAVEN_ARGUMENT…: starts none if there is no class
  [ -n "$3" ] || return 0
  # The jar goals find each jar up to date; they let the modules resolve each other without a second build.
  # With --fail-never a module whose tests fail does not keep those above it from running theirs.
  # Surefire deletes its temporary folder when it is done, also while another lane starts a JVM from there.
  lane "$1" "$2" --fail-never "-DtempDir=surefire-${logs##*/}-$1" "-Dshoal.test.reports=$home/$logs/$1" \
    "-Dtest=${3//$'\n'/,}" "-Dit.test=${3//$'\n'/,}" \
    -pl '!.,!verticles' jar:jar jar:test-jar@test-fixtures "${@:4}"
}

tell_progress() { # until all lanes have ended
  local one told=$SECONDS
  for one in ${lanes[@]+"${lanes[@]}"}; do
    while kill -0 "$one" 2>/dev/null; do
      sleep 0.5
      [ $SECONDS -ge $((told + 60)) ] || continue
      told=$SECONDS
      tell_step "$(cat "$logs"/*.times | grep -c .) of $(grep -c . "$logs/classes.txt") test classes have run"
    done
  done
}

class_names() { sed -E 's|.*/src/test/java/(.*)\.java|\1|'; }

# run_classes SOURCES MAVEN_OPTION…: tests with heartbeats and timeouts get the processors first, and those that only compute fill the gaps.
run_classes() {
  local all units network swarms whole offline='' forks=2 status=0
  all=$(class_names <<<"$1" | tee "$logs/classes.txt")
  units=$(grep 'Test$' <<<"$all")
  network=$(grep -E "$network_modules" <<<"$1" | class_names)
  swarms=$(grep -vE "$network_modules|IT.java" <<<"$1" | class_names | grep -vE "$compute_tests|$allocation_tests|$stories")
  shift
  whole=$(grep 'IT$' <<<"$all" | grep -vE "$lone_tests")
  if unshare --net ip link set lo up 2>/dev/null; then
    offline=$(grep -E "$offline_tests" <<<"$whole")
    whole=$(grep -vE "$offline_tests" <<<"$whole")
  fi
  [ -z "$whole$offline" ] || forks=1 # A second JVM compiles the same code again, which pays only on an idle core.
  test_lane network 0 "$network" "$@" -Dshoal.test.jit=-XX:TieredStopAtLevel=1 surefire:test
  test_lane swarms 0 "$swarms" "$@" -Dshoal.test.jit=-XX:TieredStopAtLevel=1 surefire:test
  # Under nice, Shoal does not give way to the other tests.
  test_lane stories 1 "$(grep -E "$stories" <<<"$units")" "$@" -Dshoal.test.forks=2 -Dshoal.test.jit=-XX:TieredStopAtLevel=1 surefire:test
  test_lane compute 19 "$(grep -E "$compute_tests" <<<"$units")" "$@" -Dshoal.test.forks=$forks -Dshoal.test.jit="$late_c2" surefire:test
  test_lane allocation 19 "$(grep -E "$allocation_tests" <<<"$units")" "$@" surefire:test
  set -- "$@" failsafe:integration-test failsafe:verify
  test_lane end-to-end 1 "$whole" "$@"
  export SHOAL_TEST_JDK=$JAVA_HOME
  test_lane offline 1 "$offline" "$@" "-Djvm=$home/.ci/offline/bin/java"
  tell_progress
  await_lanes || status=1
  test_lane alone 0 "$(grep -E "$lone_tests" <<<"$all")" "$@"
  await_lanes && return $status
}

summarise() { # NAME STATUS: writes what each test class cost, dearest first, and returns the status
  { echo '  CPU clock seconds of each class'; sort -rn "$logs"/*.times 2>/dev/null; } >"$logs/times.txt"
  cat "$logs"/*.log 2>/dev/null | awk -F '[:,] ' -v logs="$logs" '/Tests run:.*Skipped: [0-9]+$/ { ran += $2 - $8; skipped += $8 }
    END {
      if (ran) print ran " tests ran; " logs "/times.txt has the time of each class."
      if (skipped) print skipped " were skipped, for lack of test data, a program or root."
    }'
  printf '%s: %s in %d min %d s.\n' "$1" "$([ "$2" = 0 ] && echo passed || echo FAILED)" $(((SECONDS - began) / 60)) $(((SECONDS - began) % 60))
  return "$2"
}

run_quick() {
  local began=0
  open_logs quick
  say "running the quick tests …"
  run_classes "$(quick_sources)" && grep -q . "$logs/classes.txt"
  summarise "The quick tests" $?
}

run_commands() { # GROUP KEY
  local command status=0
  while read -r command; do
    $command </dev/null || { status=1 && say "$command FAILED"; }
  done <<<"$(field "$1" "$2")"
  return $status
}

run_group() { # NAME MAVEN_OPTION…: installs what it needs, and lets no test be skipped
  local began=$SECONDS status=0
  open_logs "$1"
  say "$1: $(field "$1" about)"
  # shellcheck disable=SC2046
  .ci/install.sh $(field "$1" needs) && run_commands "$1" first || { summarise "$1" 1; return; }
  run_classes "$(sources_of "$1")" "-Dgroups=$1" -Dshoal.test.excluded=none "${@:2}" && python3 .ci/skips.py "$logs" || status=1
  run_commands "$1" runs || status=1
  summarise "$1" $status
}

run_promises() { run_group promise -Dshoal.promise=true; }

run_deep() { # [GROUP…] [--since REVISION] [--seed NUMBER|fixed] [--list]
  local groups='' since='' seed=$((RANDOM * 32768 + RANDOM)) lists=false failed='' group
  while [ $# -gt 0 ]; do
    case $1 in
      --since=* | --seed=*) set -- '' "${1%%=*}" "${1#*=}" "${@:2}" ;;
      --since)
        since=$(git rev-parse -q --verify "${2:-}^{commit}") || fail "--since takes a commit of this clone, such as HEAD~3; not '${2:-}'."
        shift
        ;;
      --seed)
        [[ ${2:-} =~ ^(fixed|0|[1-9][0-9]{0,17})$ ]] || fail "--seed takes the number that a deep run has printed, or fixed; not '${2:-}'."
        seed=$2
        shift
        ;;
      --list) lists=true ;;
      *)
        deep_groups | grep -Fqx -e "$1" || fail "there is no deep group '$1'. See: ./shoal test --deep --list"
        groups+=" $1"
        ;;
    esac
    shift
  done
  groups=$(for group in ${groups:-$(deep_groups)}; do if [ -z "$since" ] || is_touched "$group" "$since"; then echo "$group"; fi; done)
  [ -n "$groups" ] || { say "no deep group guards a file that has changed."; return; }
  if $lists; then
    for group in $groups; do printf '%-16s %s\n' "$group" "$(field "$group" about)"; done
    return
  fi
  export SHOAL_NVRTC=${SHOAL_NVRTC:-$nvidia/nvidia/cu13/lib/libnvrtc.so.13}
  [ "$seed" = fixed ] || { set -- "-Dshoal.seed=$seed" && say "the seed of this run is $seed."; }
  for group in $groups; do
    build_tests # The group before may have compiled something.
    run_group "$group" -Dshoal.deep=true "$@" || failed+=" $group"
  done
  [ -z "$failed" ] || fail "repeat what failed with: ./shoal test --deep$failed --seed $seed"
}

run_all() { # OPTION…: of the deep groups
  local status=0
  build_tests
  run_quick || status=1
  run_promises || status=1
  run_deep "$@"
  return $status
}

run_tests() {
  case $#:${1:-} in
    0:) build_tests && run_quick ;;
    1:--promises) build_tests && run_promises ;;
    *:--deep) run_deep "${@:2}" ;;
    1:--full) run_all --seed fixed ;;
    1:--exhaustive) run_all ;;
    *:--mutants) run_mutants "${@:2}" ;;
    1:--smollm3) run_smollm3 ;;
    2:--family) run_family "$2" ;;
    1:--help | 1:-h) usage ;;
    *) fail "test does not take '$*'. It takes:"$'\n'"$(usage)" ;;
  esac
}
