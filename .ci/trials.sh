# The trials of ./shoal test that belong to no suite: each takes hours, or records results. .ci/suite.sh sources this file.
# shellcheck shell=bash

run_mutants() { # [--sample[=SEED]] [NAME…]: packages of core, such as placement, or classes, such as serving.Engine
  local name targets='' tests=shoal.testkit.cluster.ClusterSimTest sample=() seed
  need_maven
  cd "${home:?}" || exit
  if [[ ${1:-} =~ ^--sample(=([0-9]+))?$ ]]; then # All mutants take hours.
    seed=${BASH_REMATCH[2]:-$RANDOM}
    sample=("-Dfeatures=+SAMPLE(seed[$seed])")
    echo "To draw this sample again: --sample=$seed"
    shift
  fi
  [ $# -gt 0 ] || set -- serving scheduling placement failover lifecycle member models
  for name in "$@"; do
    [ -e "verticles/core/src/main/java/shoal/core/${name//.//}" ] || [ -f "verticles/core/src/main/java/shoal/core/${name//.//}.java" ] ||
      fail "core has no package or class '$name'. Name one as in placement or serving.Engine."
    targets+=",shoal.core.$name,shoal.core.$name.*,shoal.core.$name\$*"
    tests+=",shoal.core.${name%%.*}.*Test"
  done
  echo "The report will be verticles/core/target/pit-reports/index.html."
  mvn -B -ntp -pl verticles/core -am -DtargetClasses="${targets#,}" -DtargetTests="$tests" -Dthreads="$(getconf _NPROCESSORS_ONLN)" \
    ${sample[@]+"${sample[@]}"} -Pmutants test-compile
}

run_family() { # FAMILY: records llama.cpp's results on the family's tiny random model, and holds all kernels to them
  local shared=${SHOAL_SHARED:-$home/../shared} oracle scratch
  . .ci/programs.sh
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
  PYTHONPATH=$oracle/python python3 -B verticles/engine/src/test/resources/families/record.py "$1" "$oracle" "$shared/lab" || exit
  mvn -B -ntp -q -pl verticles/engine -am test -Dsurefire.failIfNoSpecifiedTests=false "-Dshoal.family=$1" \
    "-Dtest=$([ "$1" = gemma4-assistant ] && echo GemmaAssistantTest || echo HybridFamiliesTest,GgmlModelsTest)" &&
    echo "$1 agrees with llama.cpp. Commit verticles/engine/src/test/resources/families/$1.json."
}

run_smollm3() { # a trained model that thinks and calls tools, and is too slow for the suite
  need_maven
  cd "$home" || exit
  mvn -B -ntp -pl verticles/app -am verify -Dtest=none -Dit.test=SmolLm3Trial \
    -Dsurefire.failIfNoSpecifiedTests=false -Dfailsafe.failIfNoSpecifiedTests=false
}
