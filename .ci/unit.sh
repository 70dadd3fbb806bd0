#!/usr/bin/env bash
# unit.sh [MAVEN_OPTION…]: runs the product's quick unit tests in one Maven, on any system.
set -euo pipefail
cd "$(dirname "$0")/.."
mkdir -p target
. ./shoal java-home >/dev/null
load_build
need_maven
# A failure in one module must not hide those of the modules above it.
mvn -B -ntp -Dmaven.test.failure.ignore -Dsurefire.failIfNoSpecifiedTests=false -pl verticles/app -am "$@" test |
  tee target/unit.log
! grep -aE '^\[ERROR\] (Tests run:|.*forked (VM|process))' target/unit.log
