# Reads .ci/groups.txt, and finds each group's tests by their tags. Source it at the top of the checkout.
# shellcheck shell=bash

deep_groups() { sed -n '/^\[promise\]/d; s/^\[\(.*\)\].*/\1/p' .ci/groups.txt; }

field() { # GROUP KEY: a line for each of the group's lines with that key
  awk -v group="[$1]" -v key="$2" '{ sub(/\r$/, "") } /^\[/ { here = $1 == group } here && $1 == key { sub(/^[a-z]+ +/, ""); print }' .ci/groups.txt
}

test_sources() { grep -r --include='*Test.java' --include='*IT.java' "$@" {.,verticles}/*/src/test/java; } # GREP_ARGUMENT…

quick_sources() { # those with a test that has no other size
  # shellcheck disable=SC2046
  awk 'FNR == 1 { tests[FILENAME] = 0 }
    /^ *@(Test|ParameterizedTest|RepeatedTest|TestFactory)([^A-Za-z]|$)/ { tests[FILENAME]++ }
    /^ *@Tag[(]"(promise|deep)"/ { sized[FILENAME]++ }
    END { for (file in tests) if (!sized[file] || tests[file] > sized[file]) print file }' $(test_sources -LE '^@Tag\("(promise|deep)"') </dev/null
}

sources_of() { test_sources -lF "@Tag(\"$1\")"; } # GROUP

is_touched() ( # GROUP REVISION: by a commit since, an edit or a new file. A group also guards its own tests and scripts.
  paths="$(field "$1" guards) $(sources_of "$1") $(field "$1" runs | cut -d ' ' -f 1)"
  set -f # The patterns are git's, in which * also matches a slash.
  [ -n "$(git diff --name-only "$2" -- $paths; git ls-files --others --exclude-standard -- $paths)" ]
)
