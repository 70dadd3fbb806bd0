#!/usr/bin/env bash
# gpu-offer.sh [MODEL]: an ordinary user of a Debian 13 without ggml goes from shoal run to an answer through Vulkan. The GPU is lavapipe,
# behind the files of an AMD card. It needs root, and .ci/install.sh vulkan-root browser linters.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $$ = 1 ] || exec unshare --mount-proc --pid --fork --kill-child .ci/gpu-offer.sh "$@"
. .ci/programs.sh
jdk=$(./shoal java-home)
root=$(mktemp -d)
trap 'kill -9 -1 2>/dev/null || true; umount -l "$root"/{proc,dev,opt}; rm -rf --one-file-system "$root"' EXIT
tar -xf "$vulkan_root" --numeric-owner -C "$root"
chmod 755 "$root"
mount -t proc proc "$root/proc"
mount --bind -o ro "$jdk" "$root/opt"
mount -t tmpfs tmpfs "$root/dev"
cp -a /dev/{null,zero,random,urandom,tty,fd,stdin,stdout,stderr} "$root/dev"
mkdir -p "$root"/dev/{pts,dri} "$root/sys/class/drm/renderD128/device"
mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
touch "$root/dev/dri/renderD128"
echo 0x1002 >"$root/sys/class/drm/renderD128/device/vendor"
cp /etc/{hosts,resolv.conf} "$root/etc"
cp shoal shoal.jar "$root/usr/local/bin"
cp "${1:-verticles/src/main/resources/models/stories-q8_0.gguf}" "$root/model.gguf"
chroot "$root" useradd --create-home ann
echo 'ann ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/ann"

# lavapipe.properties says why ggml needs these on lavapipe.
lavapipe=(VK_LOADER_DRIVERS_SELECT='*lvp*' GGML_VK_VISIBLE_DEVICES=0 GGML_VK_DISABLE_F16=1 GGML_VK_DISABLE_COOPMAT=1 GGML_VK_DISABLE_COOPMAT2=1)
ann() { chroot --userspec=ann:ann "$root" env -i -C /tmp PATH=/usr/local/bin:/usr/bin HOME=/home/ann JAVA_HOME=/opt TERM=dumb "${lavapipe[@]}" sh -c "$1"; }
typing() { ann "echo $1 | script -qec '$2' /dev/null"; } # ANSWER COMMAND
sources() { cat "$root"/etc/apt/sources.list "$root"/etc/apt/sources.list.d/* 2>/dev/null || true; }
process() { grep -o '"pid":[0-9]*' "$root/home/ann/.shoal/up/started.json"; }

check() { # WHAT EXIT_CODE PATTERN COMMAND…
  local said code=0
  said=$("${@:4}" 2>&1 </dev/null) || code=$?
  printf '== %s\n%s\n' "$1" "$(tail -n 12 <<<"$said")"
  [[ $code = "$2" && ${said//[$'\r\n']/ } =~ $3 ]] || { echo "FAILED: $1: exit code $code, and '$3' was expected" >&2; exit 1; }
}

run='shoal run /model.gguf "Once upon a time" --tokens 12'
before=$(sources)
ann 'shoal config set quic.host 127.0.0.1 && shoal config set api.port 0' >/dev/null # The root shares this machine's network, for apt.
check "up offers ggml, and takes a no" 0 'AMD GPU is idle.*apt-get install.*will not ask again.*page and API' typing n 'shoal up -d --no-invitation --no-port-mapping'
started=$(process)
check "it asks only once" 0 '[0-9] tokens' typing y "$run --verbose"
[ "$(sources)" = "$before" ]
check "status says that the GPU is idle" 0 'its AMD GPU is idle. Run there: shoal gpu' ann 'shoal status'
check "nothing is installed without a yes" 1 'no terminal to ask on' ann 'shoal gpu'

echo 'Acquire::http::Proxy "http://127.0.0.1:9"; Acquire::Retries "0";' >"$root/etc/apt/apt.conf.d/99offline"
rm "$root/home/ann/.shoal/up/ggml-offered"
check "the page offers it too, and tells of a failed download" 0 'apt-get install.*package manager has failed' \
  node verticles/app/src/test/page/gpu-offer.js "$(ann 'shoal invite --page')"
[ "$(sources)" = "$before" ]
rm "$root/etc/apt/apt.conf.d/99offline" "$root/home/ann/.shoal/up/ggml-offered"

check "run installs it, and the GPU is tried" 0 'ggml is installed.*slower than the CPU' typing y "$run"
ann 'shoal config set device vulkan:0'
check "the answer comes through Vulkan" 0 '"content":"[^"]' ann "$run --json"
check "status names the device" 0 '^[^!]*on vulkan:0' ann 'shoal status'
[ "$(process)" = "$started" ]
