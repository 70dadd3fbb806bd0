#!/usr/bin/env bash
# mac-shell.sh [BASH]: runs the demo, the lanes of the tests and the install line with only the programs and options that macOS has.
# Without a bash 3.2, an older bash than Debian's loses what 3.2 lacks. It needs root, and .ci/install.sh old-bash original-awk libarchive-tools.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $$ = 1 ] || exec unshare --net --mount-proc --pid --fork --kill-child .ci/mac-shell.sh "$@"
. .ci/programs.sh
. .ci/groups.sh
ip link set lo up
JAVA_HOME=$(./shoal java-home)
scratch=$(mktemp -d)
trap 'kill -9 -1 2>/dev/null || true; rm -rf "$scratch"' EXIT
mkdir "$scratch"/{bin,home}

fail() { echo "mac-shell: FAILED: $*" >&2; exit 1; }

# No setting of a later bash refuses its syntax.
! grep -nE '\$\{[A-Za-z_]+(\[.\])?(,|\^|@[QEPAa])|\[-[0-9]+\]|(declare|local) -[Agnlu]|&>>|\|&|;;?&|\[\[ -v |\$\{?BASHPID|coproc|wait -n|\{[a-z]+\}[<>]' \
  shoal config/build/*.sh config/package/*.sh .ci/{suite,lanes,groups,trials,programs,machines,unit}.sh || fail "bash 3.2 does not know that."

for name in basename cat chmod cksum cp cut date dirname env find grep head id install ln ls mkdir mktemp mv nice readlink rm rmdir sed sleep \
  sort tail tee touch tr uname wc xargs; do
  sed "s|@PROGRAM@|$(type -P $name)|; s|@REFUSED@|$scratch/refused|; s|\| tee |\| $(type -P tee) |" .ci/mac-shell/strict.sh >"$scratch/bin/$name"
done
echo 'enable -n mapfile readarray compopt 2>/dev/null; BASH_COMPAT=3.2' >"$scratch/bash-3.2"
printf '#!/bin/sh\nBASH_ENV=${BASH_ENV:-%s} exec %s "$@"\n' "$scratch/bash-3.2" "${1:-$old_bash/bin/bash}" >"$scratch/bin/bash"
chmod +x "$scratch"/bin/*
for name in as cc expr getconf git ld locale mvn node npm script sh shasum which; do ln -s "$(type -P $name)" "$scratch/bin"; done
ln -s "$(type -P original-awk)" "$scratch/bin/awk" # These two are the very programs of macOS.
ln -s "$(type -P bsdtar)" "$scratch/bin/tar"

mac() { PATH=$scratch/bin JAVA_HOME=$JAVA_HOME "$scratch/bin/bash" -c "$1" </dev/null || fail "$1"; }

mac './shoal demo --kill'
[ "$(mac '. .ci/groups.sh; quick_sources' | sort)" = "$(quick_sources | sort)" ] || fail "other quick tests are found."
# These tests run the scripts too, and take their programs from the PATH.
mac '. ./shoal java-home && load_build && . .ci/suite.sh && need_maven && open_logs mac-shell-lanes && began=0 &&
  { run_classes "$(quick_sources | grep -E "/(Script|SuiteScript|Tools)Test")"; summarise "The tests of the scripts" $?; }'
desk="--store $scratch/desk"
mac "./shoal up -d $desk --listen-addr 127.0.0.1 --no-port-mapping --no-invitation"
HOME=$scratch/home mac "$(./shoal invite --install $desk) --name attic --listen-addr 127.0.0.1"
[ ! -e "$scratch/refused" ] || fail "macOS lacks these options:"$'\n'"$(cat "$scratch/refused")"
