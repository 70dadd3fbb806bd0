#!/usr/bin/env bash
# newcomer.sh [COMMAND…]: an ordinary user clones the last commit in a Debian 13 that has only git and sudo, and runs ./shoal demo --kill
# and the install line, or else these commands. It needs root, and .ci/install.sh bare-root.
set -euo pipefail
cd "$(dirname "$0")/.."
. .ci/programs.sh
root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
tar -xf "$bare_root" --numeric-owner -C "$root"
chmod 755 "$root"

# The new system reaches the network as this one does.
cp /etc/{hosts,resolv.conf} "$root/etc"
cp -RL /usr/local/share/ca-certificates "$root/usr/local/share"
chroot "$root" update-ca-certificates >/dev/null
mapfile -t network < <(env | grep -iE '^((https?|no)_proxy|HF_HUB_\w+|HF_ENDPOINT)=')

chroot "$root" useradd --create-home --shell /bin/bash newcomer
echo 'newcomer ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/newcomer"
# The clone is made as Git for Windows would make it.
git -c advice.detachedHead=false clone -q --config core.autocrlf=true --depth 1 "file://$PWD" "$root/home/newcomer/shoal"
chroot "$root" chown -R newcomer: /home/newcomer

[ $# -gt 0 ] || set -- 'SHOAL_INSTALL=yes ./shoal demo --kill' './shoal doctor | grep "has the native kernels and wllama"' \
  './shoal up -d --store ~/desk --listen-addr 127.0.0.1 --port 0 --no-port-mapping --no-invitation' \
  'sh -c "$(./shoal invite --install --store ~/desk) --listen-addr 127.0.0.1 --port 0 --name attic"'
unshare --mount --pid --fork --kill-child --mount-proc="$root/proc" \
  sh -c 'mount --rbind /dev "$0/dev" && mount --rbind /sys "$0/sys" && exec chroot --userspec=newcomer:newcomer "$0" "$@"' "$root" \
  env -i -C /home/newcomer/shoal PATH=/usr/bin HOME=/home/newcomer "TERM=${TERM:-dumb}" "${network[@]}" \
  NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt bash -e -c "$(printf '%s\n' "$@" exit)"
