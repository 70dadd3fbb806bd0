#!/usr/bin/env bash
# Makes the packages, and uses them in a clean Debian root that has no Java and no network, as another user. It needs root.
#   packages.sh                 the .deb, with the README's commands
#   packages.sh --archive       the archive, the image, and the rest of the .deb
#   packages.sh --release       a release's jar
#   packages.sh --compression   a release's smallest files
set -euo pipefail
cd "$(dirname "$0")/.."
. .ci/programs.sh
dist=$PWD/target/dist
scratch=$(mktemp -d)
chmod 755 "$scratch"
trap 'rm -rf --one-file-system "$scratch"' EXIT
root=$scratch/root

fail() { printf 'packages: %s\n' "$*" >&2; exit 1; }

offline() { unshare --net --mount --pid --fork --kill-child sh -c 'ip link set lo up && exec "$@"' sh "$@"; }

inside() { # USER SCRIPT: runs a bash script in the clean root, which has no /sys and so no setting for huge pages
  offline unshare --mount-proc="$root/proc" chroot --userspec="$1:$1" "$root" \
    env -i -C /tmp PATH=/usr/sbin:/usr/bin HOME="/home/$1" bash -euo pipefail -c "$2" </dev/null
}

expect() { # WHAT PATTERN COMMAND…: the command must succeed, and its output must match
  local said
  said=$("${@:3}" 2>&1) || fail "$1: exit code $?"$'\n'"$said"
  [[ $said =~ $2 ]] || fail "$1: the output does not match '$2'"$'\n'"$said"
  echo "ok: $1"
}

told_story='Once upon a time.*one process gives exactly the same'
# The role ends with its standard input, which closes when the script does.
until_ready='until_ready() { coproc role { shoal "$@" --events --exit-with-stdin; }; grep -q ready <&"${role[0]}"; }'
# With AOTMode=on, a JVM ends if it cannot use its AOT cache.
strict='JAVA_TOOL_OPTIONS=-XX:AOTMode=on'

make_base_image() {
  # No registry need answer: the image's base is the same clean root, made from Debian's packages.
  export CONTAINERS_STORAGE_CONF=$scratch/storage.conf BUILDAH_ISOLATION=chroot SHOAL_BASE_IMAGE=localhost/debian
  printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/images"\nrunroot = "%s/run"\n' "$scratch" "$scratch" >"$CONTAINERS_STORAGE_CONF"
  base=$(buildah from scratch)
  buildah copy --quiet "$base" "$root" /
  buildah commit --quiet --rm "$base" $SHOAL_BASE_IMAGE >/dev/null
}

package() { # OPTION…
  ./shoal package "$@"
  expect "the checksums are right" 'deb: OK' env -C "$dist" sha256sum --check SHA256SUMS
  expect "the formula names the archive's checksum" "$(sha256sum <"$dist"/*.tar.xz | cut -d ' ' -f 1)" cat "$dist/shoal.rb"
  cp "$dist"/*.deb "$root/shoal.deb"
  expect "deb: install" 'Setting up shoal' inside root 'dpkg --install /shoal.deb'
}

try_archive() {
  mkdir "$root/opt/my programs"
  tar -xf "$dist"/*.tar.xz -C "$root/opt/my programs"
  ln -s "/opt/my programs/shoal/bin/shoal" "$root/usr/bin/unpacked"
  expect "archive: demo" "$told_story" inside ann "$strict unpacked demo --tokens 24 && [ ! -e ~/.shoal ]"
  expect "archive: nothing but the version is printed" '^shoal [0-9][^ ]*$' inside ann 'unpacked --version'
  expect "archive: the AOT caches load with a terabyte of memory" 'files, 0 bytes.*"tokens"' inside ann \
    "export $strict' -XX:MaxRAM=1t -Xms64m'; unpacked ls; unpacked generate --prompt 'Once upon' --tokens 1 --json"
  offline unshare --mount-proc .ci/machines.sh "$root/opt/my programs/shoal/bin/shoal"
  if [ "$(uname -m)" = x86_64 ]; then
    lib="$root/opt/my programs/shoal/lib"
    for cache in shoal shoal-roles shoal-machine; do
      expect "archive: $cache.aot runs on a processor without AVX" '^(WARNING.*)?shoal [0-9]' env -C "$scratch" \
        qemu-x86_64 -cpu Nehalem "$lib/runtime/bin/java" "@$lib/${cache/machine/roles}.args" -XX:AOTMode=on "-XX:AOTCache=$lib/$cache.aot" \
        -Dshoal.relaunched=true -cp "$lib/shoal.jar" shoal.verticles.cli.Relaunch --version
    done
  fi
}

try_deb() {
  expect "deb: demo" "$told_story" inside ann "$strict shoal demo --tokens 24"
  expect "deb: shoal alone says what to type" 'shoal demo.*shoal up ' inside ann shoal
  expect "deb: generate needs no model" 'stories.*, a little' inside ann 'shoal generate --prompt "Once upon a time" --temperature 0 --tokens 8'
  expect "deb: completion" '^generate$' inside ann \
    'set +eu; . /usr/share/bash-completion/completions/shoal; COMP_WORDS=(shoal gen) COMP_CWORD=1 COMP_LINE="shoal gen"; _complete_shoal 2>/dev/null; echo "${COMPREPLY[*]}"'
  expect "deb: a built-in profile has its store in the home directory" 'identity.pem' inside ann \
    "$until_ready"'; mkdir -p work/shards && cd work && until_ready rendezvous --config rendezvous && [ ! -e models_cache ] && ls ~/.shoal/rendezvous'
  expect "deb: an existing models_cache goes on being used" 'in /tmp/old/models_cache' inside ann \
    'mkdir -p old/models_cache && cd old && shoal ls'
  expect "deb: the service's user can run the service's profile" 'identity.pem' inside shoal \
    "$until_ready"'; until_ready rendezvous --config /etc/shoal/rendezvous.json && ls /var/lib/shoal/rendezvous'
  expect "deb: an upgrade keeps the configuration" '"kitchen"' inside root \
    'sed -i "s/\"shoal\"/\"kitchen\"/" /etc/shoal/node.json && dpkg --install /shoal.deb && cat /etc/shoal/node.json'
  expect "deb: a purge leaves only the store" 'identity.pem' inside root \
    'dpkg --purge shoal && [ ! -e /usr/lib/shoal ] && [ ! -e /etc/shoal ] && ls /var/lib/shoal/rendezvous'
}

try_generate() {
  expect "deb: generate" ', a little' inside ann "$strict shoal generate --prompt 'Once upon a time' --temperature 0 --tokens 8"
}

try_image() {
  buildah rmi --all --force >/dev/null
  container=$(buildah from --quiet oci-archive:"$(echo "$dist"/*.oci.tar)")
  expect "image: entry point" '^\[shoal\]$' buildah inspect --format '{{.OCIv1.Config.Entrypoint}}' "$container"
  expect "image: demo" "^65532.*$told_story" offline unshare --mount-proc buildah run --env "$strict" "$container" -- \
    sh -c "id -u && ! command -v java && shoal demo --tokens 24"
}

mkdir "$root"
tar -xf "$clean_root" --numeric-owner -C "$root"
[ $# = 0 ] || make_base_image
inside root '! command -v java && useradd --create-home ann' || fail "the clean root is not as expected"
case ${1:-} in
  '')
    package --as-built
    expect "deb: doctor writes its report" '"node_can_run" : true' inside ann 'shoal doctor --report report.json && cat report.json'
    offline unshare --mount-proc .ci/machines.sh "$root/usr/bin/shoal"
    ;;
  --archive)
    package --release --quick --as-built
    try_archive
    try_deb
    try_image
    ;;
  --release)
    package --release --quick
    expect "the jar has kernels for x86-64 and arm64" ' 2 files' unzip -l "$dist"/*.jar 'native/linux-*/libshoal.so'
    try_generate
    ;;
  --compression)
    package --release --as-built
    expect "the archive is whole" shoal/bin/shoal tar -tf "$dist"/*.tar.xz
    try_generate
    ;;
  *) fail "it takes --archive, --release or --compression, not '$1'" ;;
esac
