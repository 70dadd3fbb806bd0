#!/usr/bin/env bash
# machines.sh OWNER [MEMBER]: tries up, join and run as a user would, with these two shoal programs on loopback.
# It runs on Linux, in macOS's bash 3 and in Git Bash.
set -euo pipefail
absolute() { case $1 in /*) echo "$1" ;; *) echo "$PWD/$1" ;; esac; }
owner=$(absolute "${1:?name the shoal program to try}")
member=$(absolute "${2:-$1}")
scratch=$(mktemp -d)
mkdir "$scratch/my models"
cp "$(dirname "$0")/../verticles/src/main/resources/models/stories-q8_0.gguf" "$scratch/my models/stories.gguf"
cd "$scratch"

kitchen() { "$owner" "$@" --store kitchen </dev/null; }
attic() { "$member" "$@" --store attic </dev/null; }

finish() {
  if [ $? != 0 ]; then
    tail -n 40 ./*.log >&2
    attic down || true
    kitchen down || true
  fi
  cd / && rm -rf "$scratch"
}
trap finish EXIT

fail() { echo "machines: FAILED: $1" >&2; exit 1; }

await() { # WHAT PATTERN COMMAND…: repeats the command until its output matches
  local until=$((SECONDS + 180))
  until "${@:3}" >said.log 2>&1 && grep -Eq "$2" said.log; do
    [ $SECONDS -lt $until ] && ! grep -q '^shoal: ' kitchen.log attic.log || fail "$1"
    sleep 1
  done
  echo "machines: $1"
}

api() { curl -sS --max-time 120 --noproxy '*' "$(grep -Eo -m 1 'http://127[0-9.:]+' kitchen.log)$1" "${@:2}"; }

logprobs() {
  api /v1/completions -H 'Content-Type: application/json' -d '{"prompt":"Once upon a time","max_tokens":32,"temperature":0,"logprobs":1}' |
    grep -o '"token_logprobs":[^]]*'
}

options=(--listen-addr 127.0.0.1 --set compute.device=cpu) # A GPU would give other bits.
options+=(--set compute.givesWay=false) # Under Wine a machine takes the other one for its user's program.
printf %s '{{ bos_token }}{% for m in messages %}{{ m.content }}{% endfor %}' >chat.jinja
touch kitchen.log attic.log
kitchen up "my models/stories.gguf" --name kitchen "${options[@]}" --no-port-mapping --chat-template chat.jinja \
  --set coordinator.nodes=2 >kitchen.log 2>&1 &
await "up invites" 'join sh1-' cat kitchen.log
attic join "$(grep -Eo -m 1 'sh1-[a-z0-9-]+' kitchen.log)" --name attic "${options[@]}" >attic.log 2>&1 &
await "the member gets layers" 'attic \(layers' cat kitchen.log
await "the member is up" 'page and API' cat attic.log
await "it computes them" 'attic +serving +layers' attic status
await "both have native kernels" '"native".*"native"' api /v1/shoal/nodes
await "the API answers" '[0-9]' logprobs
together=$(cat said.log)
await "run answers on the owner" '"content":"[^"]' kitchen run stories.gguf 'Once upon a time' --tokens 8 --json
await "run answers on the member" '"content":"[^"]' attic run stories.gguf 'Once upon a time' --tokens 8 --json
await "ls reads the store beside the member" 'stories.gguf' attic ls
await "down ends the member" 'runs here no more' attic down
await "the owner answers alone" '[0-9]' logprobs
[ "$(cat said.log)" = "$together" ] || fail "the two machines gave other bits: $together"
await "down ends the owner" 'runs here no more' kitchen down
wait
