#!/usr/bin/env bash
# Builds and runs the example against the library: first as this checkout installs it, then as a clone of its last commit does.
# Usage: check.sh [MODEL QUESTION WORDS]   The answer must hold WORDS. JAVA_HOME must name a JDK 25.
set -euo pipefail
shopt -s nullglob

example=$(cd "$(dirname "$0")" && pwd)
checkout=$(cd "$example/../../.." && pwd)
model=${1:-$checkout/verticles/src/main/resources/models/stories-q8_0.gguf}
question=${2:-Tell me a story.}
words=${3:-Once upon a time}
[[ $model == /* || $model == *://* ]] || model=$PWD/$model

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

fail() {
  echo "check.sh: $1" >&2
  exit 1
}

# Makes a Maven repository without Shoal. It links to all else in the user's, so that nothing is downloaded twice.
new_repository() {
  local own=$HOME/.m2/repository folder entry
  repository=$scratch/$1
  mkdir -p "$repository/io/github/shoal-llm"
  for folder in . io io/github; do
    for entry in "$own/$folder"/*; do
      [ -e "$repository/$folder/${entry##*/}" ] || ln -s "$entry" "$repository/$folder/"
    done
  done
}

maven() { # FOLDER ARGUMENT…
  (cd "$1" && MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" mvn -B -q -Dstyle.color=never -Dmaven.repo.local="$repository" "${@:2}")
}

ask() { # NAME: runs a copy of the example, which can find nothing of the checkout but what is installed
  local answer project=$scratch/example-$1
  mkdir "$project"
  cp -R "$example/pom.xml" "$example/src" "$project"
  answer=$(maven "$project" compile exec:exec -Dmodel="$model" -Dquestion="$question") || fail "the example failed: $answer"
  echo "From the $1: $answer"
  [[ $answer == *"$words"* ]] || fail "the answer lacks '$words'."
}

new_repository installed
maven "$checkout" -pl verticles/library -am -Dmaven.test.skip install
ask repository

# The clone is built as on a machine without a C compiler. That saves minutes, and tries the kernels in Java.
new_repository cloned
git -c advice.detachedHead=false clone -q --depth 1 "file://$checkout" "$scratch/clone"
maven "$scratch/clone" -pl verticles/library -am -Dmaven.test.skip -Dmaven.antrun.skip install
ask clone
