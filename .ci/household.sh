#!/usr/bin/env bash
# household.sh [SEED…]: lets a careless household use the package that ./shoal package has made, for a minute and a half a seed. It needs root.
set -eu
cd "$(dirname "$0")/.."
program=$PWD/target/package/shoal/bin/shoal
[ -x "$program" ] || { echo "household: there is no package. Make it with: ./shoal package --quick" >&2; exit 1; }
JAVA_HOME=$(./shoal java-home)
export JAVA_HOME MAVEN_OPTS="${MAVEN_OPTS:-} --sun-misc-unsafe-memory-access=allow"
status=0
for seed in "${@:-1}"; do
  # Under nice, Shoal does not give way to the other checks that run on this machine.
  nice -n 1 mvn -B -q -Dstyle.color=never -pl verticles/app -am -Dfailsafe.failIfNoSpecifiedTests=false -Dit.test=HouseholdIT \
    -Dshoal.test.excluded=none -Dshoal.test.lane="household-$seed" -Dshoal.program="$program" -Dshoal.seed="$seed" \
    -Dmaven.main.skip -Dmaven.antrun.skip -Dmaven.resources.skip test-compile failsafe:integration-test failsafe:verify || status=1
done
exit $status
