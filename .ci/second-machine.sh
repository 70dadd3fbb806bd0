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
trap 'kill -9 -1 2>/dev/null || true; umount "$root/proc"; rm -rf --one-file-system "$scratch"' EXIT
cd "$scratch"
mkdir root
tar -xf "$clean_root" --numeric-owner -C root
mount -t proc proc root/proc

as() { chroot --userspec="$1:$1" "$root" env -i -C /tmp PATH="/home/$1/.local/bin:/usr/sbin:/usr/bin" HOME="/home/$1" sh -c "$2"; }
desk() { "${program:-$clone/shoal}" "$@" --store "$scratch/desk"; }
line() { desk invite --install --uses 1 | grep -o "bash -c .*"; }
installed() { readlink root/home/ann/.local/bin/shoal; }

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

as root '! command -v java && ! command -v curl && useradd --create-home ann && useradd --create-home ben'
options=(--background --no-invitation --name desk --listen-addr 127.0.0.1 --no-port-mapping --set coordinator.nodes=2 --set coordinator.groups=never)
desk up "$model" "${options[@]}"
typed="$(line) --name attic --listen-addr 127.0.0.1"

check "nothing runs unless the hash is right" 1 'did not arrive intact' as ann "$(sed -E 's/ [0-9a-f]{8}([0-9a-f]{56}) / 00000000\1 /' <<<"$typed")"
[ ! -e root/home/ann/.local ]
as ben 'mkdir -p ~/.local/bin && echo "echo Darwin arm64" >~/.local/bin/uname && chmod +x ~/.local/bin/uname'
check "another system gets the jar" 1 'only the jar was taken. Install Java 25' as ben "$typed"
as ben 'ls ~/.local/lib/shoal/*/lib/shoal.jar && rm -r ~/.local'
check "the line installs and joins" 0 'Shoal is installed.*joined' as ann "$typed"
check "a used line gets nothing" 1 'Ask for a new line' as ben "$typed"
check "the same version is no upgrade" 0 'No administrator has a newer' as ann 'shoal upgrade'

old=$(installed)
cp -a "root${old%/bin/shoal}" newer
echo newer | zip -qz newer/lib/shoal.jar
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
echo Nonsense >newer/lib/runtime/lib/libnio.so
check "a damaged upgrade changes nothing" 1 'libnio.so has arrived damaged' as ann 'shoal upgrade'
[ "$(installed)" = "$old" ]
echo Non >newer/lib/runtime/lib/libnio.so
check "a download that is cut short installs nothing" 1 'damaged or in part' as ben "$(line) --listen-addr 127.0.0.1"
[ -z "$(find root/home/ben/.local ! -type d)" ]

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
