# Runs Maven several times side by side, and notes what each test class costs. .ci/suite.sh sources this file.
# shellcheck shell=bash

lanes=()
passed_files=()

open_logs() { # NAME: of the folder that the next lanes write to
  logs=target/suite/$1
  rm -rf "$logs"
  mkdir -p "$logs"
  trap stop_lanes EXIT
}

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
  local line before=0 now ended='Time elapsed: ([0-9]+)[0-9.]* s.* -- in shoal\.(.*)'
  grep -a --line-buffered -e ' -- in shoal' | while read -r line; do
    [[ $line =~ $ended ]] || continue
    now=$(used "$1")
    printf '%5d %5d %s\n' $(((now - before) / 100)) "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}"
    before=$now
  done || true
}

# lane NAME NICENESS ARGUMENTS…: runs Maven in the background, with its output in a log of its own.
lane() {
  local name=$1 niceness=$2
  shift 2
  set -m # The lane gets a process group, so that stop_lanes reaches the JVMs that it starts.
  (
    set -o pipefail
    began=$SECONDS verdict=passed group=$(exec sh -c 'echo $PPID') # bash 3 has no BASHPID.
    # Lanes may download one library at the same time, so they must not share a partial file.
    nice -n "$niceness" mvn -B -ntp -Dstyle.color=never -Daether.connector.resumeDownloads=false \
      -Dsurefire.failIfNoSpecifiedTests=false -Dfailsafe.failIfNoSpecifiedTests=false "$@" 2>&1 |
      tee "$logs/$name.log" | meter "$group" >"$logs/$name.times" || verdict=FAILED
    # --fail-never exits with 0. Maven and Surefire each tell a failure, so a new wording of one hides none.
    if grep -aqE '^\[[A-Z]+\] (BUILD FAILURE|Tests run:.*<<< )' "$logs/$name.log"; then verdict=FAILED; fi
    report=''
    [ $verdict = passed ] || report=$(failures "$logs/$name.log")
    until mkdir "$logs/printing" 2>/dev/null; do sleep 0.1; done # Lanes that end together would mix their lines.
    printf '%s%s %s in %d s (%s.log)\n' "${report:+$report$'\n'}" "$name" $verdict $((SECONDS - began)) "$logs/$name"
    rmdir "$logs/printing"
    [ $verdict != passed ] || : >"$logs/$name.passed"
  ) </dev/null &
  set +m
  lanes+=($!)
  passed_files+=("$logs/$name.passed")
}

await_lanes() { # fails if any lane did
  local one status=0
  for one in ${lanes[@]+"${lanes[@]}"}; do
    wait "$one" 2>/dev/null || true # Bash may have forgotten a lane that ended long ago.
  done
  for one in ${passed_files[@]+"${passed_files[@]}"}; do
    [ -e "$one" ] || status=1
  done
  lanes=()
  passed_files=()
  return $status
}

stop_lanes() {
  local one
  for one in ${lanes[@]+"${lanes[@]}"}; do
    kill -- "-$one" 2>/dev/null
  done
}
