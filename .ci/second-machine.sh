#!/usr/bin/env bash
# second-machine.sh [MODEL]: a clean Debian root without Java joins by the line of invite --install, and upgrades during answers. It needs root.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $$ = 1 ] || exec unshare --net --mount-proc --pid --fork --kill-child .ci/second-machine.sh "$@"
. .ci/programs.sh
ip link set lo up
clone=$PWD
model=${1:-$clone/verticles/src/main/resources/models/stories-q8_0.gguf}
scratch=$(mktemp -d)
root=$scratch/root
trap 'kill -9 -1 2>/dev/null || true; umount -l "$root"/{proc,tmp,dev}; rm -rf --one-file-system "$scratch"' EXIT
cd "$scratch"
mkdir root
tar -xf "$clean_root" --numeric-owner -C root
mount -t proc proc root/proc
mount --rbind --make-rslave /dev root/dev
mount -t tmpfs -o noexec tmpfs root/tmp

as() { # USER COMMAND: as by ssh from a Mac, whose locale the root lacks
  chroot --userspec="$1:$1" "$root" env -i -C /tmp PATH="/home/Büro/$1/.local/bin:/usr/sbin:/usr/bin" HOME="/home/Büro/$1" LC_CTYPE=UTF-8 sh -c "$2"
}
desk() { "${program:-$clone/shoal}" "$@" --store "$scratch/desk"; }
line() { desk invite --install --uses 1 2>/dev/null | grep -o "bash -c .*"; }
installed() { readlink root/home/Büro/ann/.local/bin/shoal; }

check() { # WHAT EXIT_CODE PATTERN COMMAND…
  local said code=0
  said=$("${@:4}" 2>&1 </dev/null) || code=$?
  printf '== %s\n%s\n' "$1" "$said"
  [[ $code = "$2" && ${said//$'\n'/ } =~ $3 ]] || { echo "FAILED: $1: exit code $code, and '$3' was expected" >&2; exit 1; }
}

answer() {
  curl -sSf --max-time 240 --noproxy '*' http://127.0.0.1:8080/v1/completions -H 'Content-Type: application/json' \
    -d '{"prompt":"Once upon a time","max_tokens":400,"temperature":0,"ignore_eos":true}' | grep -Po '"text":"(\\.|[^"])*"'
}

await_layers() {
  local until=$((SECONDS + 120))
  until answer >first.txt && [[ $(desk status) =~ attic\ +serving\ +layers ]]; do
    [ $SECONDS -lt $until ] || check "the member computes" 0 'attic +serving +layers' desk status
  done
}

runs_what_is_linked() { grep -qs "$(dirname "$(dirname "$(installed)")")/lib/shoal[.]jar" /proc/*/cmdline && as ann 'shoal status' >/dev/null; }

kill_upgrade() ( # WHAT COMMAND…: kills all of the terminal's processes once the command succeeds, and waits for what is left of the upgrade
  set -m
  as ann 'shoal upgrade' >upgrade.txt 2>&1 </dev/null &
  until "${@:2}"; do kill -0 $! || check "$1" 0 'that it gets so far' cat upgrade.txt; done
  kill -9 -- -$!
  while pgrep -f finish-upgrade >/dev/null; do sleep 0.2; done
  check "$1" 0 '' runs_what_is_linked
)

renew() { echo "$1" | zip -qz newer/lib/shoal.jar; }

as root '! command -v java && ! command -v curl && mkdir /home/Büro && useradd -m -b /home/Büro ann && useradd -m -b /home/Büro ben'
options=(--background --no-invitation --name desk --listen-addr 127.0.0.1 --no-port-mapping --set coordinator.nodes=2 --set coordinator.groups=never)
desk up "$model" "${options[@]}"
typed="$(line) --name attic --listen-addr 127.0.0.1"

check "nothing runs unless the hash is right" 1 'did not arrive intact' as ann "$(sed -E 's/ [0-9a-f]{8}([0-9a-f]{56}) / 00000000\1 /' <<<"$typed")"
[ ! -e root/home/Büro/ann/.local ]
as ben 'mkdir -p ~/.local/bin && echo "echo Darwin arm64" >~/.local/bin/uname && chmod +x ~/.local/bin/uname'
check "another system gets the jar" 1 'only the jar was taken. Install Java 25' as ben "$typed"
as ben 'ls ~/.local/lib/shoal/*/lib/shoal.jar && rm -r ~/.local'
echo "$typed" >root/tmp/line
check "the line installs, joins, and offers the PATH" 0 'Shoal is installed.*joined.*on your PATH.*A new terminal' \
  as ann 'echo y | PATH=/usr/bin SHELL=/bin/bash script -qec "sh line" /dev/null'
check "a new terminal knows it" 0 'shoal [0-9]' as ann 'PATH=/usr/bin bash -ic "shoal --version"'
check "a used line gets nothing" 1 'Ask for a new line' as ben "$typed"
check "the same version is no upgrade" 0 'No administrator has a newer' as ann 'shoal upgrade'

old=$(installed)
cp -a "root${old%/bin/shoal}" newer
renew newer
rm newer/lib/*.aot
desk down
check "without an administrator, upgrade says so" 1 'Switch one on' as ann 'shoal upgrade'
check "and so does invite" 1 'run it on desk' as ann 'shoal invite --install'
program=newer/bin/shoal desk up "${options[@]}"
await_layers
[ "$(installed)" = "$old" ]

# The desk has read its runtime by now, so these changes strike only those who fetch it.
mv newer/lib/runtime/lib/libnio.so .
echo nonsense >newer/lib/runtime/lib/libnio.so
check "a version that does not start is left" 1 'did not start, so this machine runs' as ann 'shoal upgrade'
kill_upgrade "so it is without the terminal" grep -q 'going back' upgrade.txt
check "the log tells of it" 0 'upgrade: Shoal .* did not start' as ann 'shoal logs | grep upgrade:'
echo Nonsense >newer/lib/runtime/lib/libnio.so
check "a damaged upgrade changes nothing" 1 'libnio.so has arrived damaged' as ann 'shoal upgrade'
[ "$(installed)" = "$old" ]
echo Non >newer/lib/runtime/lib/libnio.so
check "a download that is cut short installs nothing" 1 'damaged or in part' as ben "$(line) --listen-addr 127.0.0.1"
[ -z "$(find root/home/Büro/ben/.local ! -type d)" ]

mv libnio.so newer/lib/runtime/lib
touch newer/lib/shoal.jar
await_layers
while [ ! -e upgraded ]; do answer; done >answers.txt &
check "the member upgrades during answers" 0 'This machine runs Shoal .* now' as ann 'shoal upgrade'
touch upgraded
wait $!
uniq answers.txt | cmp - first.txt
new=$(installed)
cmp "root${new%/bin/shoal}/lib/shoal.jar" newer/lib/shoal.jar
check "the older command keeps the upgrade" 0 joined as ann "$old restart"
await_layers
grep -qs "${new%/bin/shoal}/lib/shoal[.]jar" /proc/*/cmdline
echo "All $(wc -l <answers.txt) answers during the upgrade were whole."

renew download
kill_upgrade "an upgrade is killed in its download" test -d root/home/Büro/ann/.local/lib/shoal/.upgrade/lib
kill_upgrade "and as it starts its last part" pgrep -f finish-upgrade
for step in 'handing over' 'It runs in the background'; do
  renew "$step"
  old=$(installed)
  kill_upgrade "and at: $step" grep -q "$step" upgrade.txt
  [ "$(installed)" != "$old" ]
done

unzip -q newer/lib/shoal.jar 'native/*'
zip -qd newer/lib/shoal.jar 'native/*'
check "an upgrade takes no kernels away" 1 'no native kernels for linux.*shoal kernels' as ann 'shoal upgrade'
check "a new machine installs without them" 0 joined as ben "$(line) --name cellar --listen-addr 127.0.0.1"
check "status names it" 0 '! cellar: it has no native kernels' desk status
rm -rf newer/lib/shoal-kernels
mv native newer/lib/shoal-kernels
chown -R --reference newer/lib/shoal.jar newer/lib/shoal-kernels
find newer/lib/shoal-kernels -type f -exec touch -r newer/lib/shoal.jar {} +
check "upgrade brings them once they are built" 0 'This machine runs Shoal .* now' as ben 'shoal upgrade'
check "and they are used" 0 '^$' as ben 'shoal status | grep "native kernels"; true'
