#!/usr/bin/env bash
# Installs what .ci/run needs and is missing: Debian's packages, and pinned programs into ~/.cache/shoal-ci. It needs root.
set -eu
cd "$(dirname "$0")/.."
. .ci/programs.sh
command -v micromamba >/dev/null || { echo "micromamba is missing. Install it from conda-forge, into the PATH." >&2; exit 1; }

if ! command -v mvn >/dev/null 2>&1; then
  apt-get update -qq && apt-get install -y -qq maven
fi
if ! ls -d /usr/lib/jvm/*25* >/dev/null 2>&1 && ! java -version 2>&1 | grep -q 'version "25'; then
  apt-get update -qq && (apt-get install -y -qq temurin-25-jdk || apt-get install -y -qq openjdk-25-jdk-headless)
fi
# A test is skipped where its program is missing, which is a failure here. PoCL and Oclgrind run the OpenCL kernels, QEMU and Bochs those of other CPUs.
missing=()
for package in g++ ocl-icd-libopencl1 pocl-opencl-icd gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user \
  openssh-server python3-libtorrent nginx-light aria2 rsync shellcheck chromium miniupnpd-nftables nftables iproute2 \
  conntrack curl python3-venv transmission-cli coturn buildah mmdebstrap xz-utils unzip python3-pil webp libjpeg-turbo-progs \
  systemd bochs bochs-term bochsbios vgabios oclgrind firefox-esr webkit2gtk-driver xvfb \
  chromium-headless-shell libnss3-tools libcap2 libdbus-1-3 libexpat1; do
  dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'ok installed' || missing+=("$package")
done
if [ ${#missing[@]} -gt 0 ]; then
  apt-get update -qq
  # The tests start the servers that they need. coturn's package would start its own, on every address.
  if [ ! -e /usr/sbin/policy-rc.d ]; then
    trap 'rm -f /usr/sbin/policy-rc.d' EXIT
    printf '#!/bin/sh\nexit 101\n' | install -m 755 /dev/stdin /usr/sbin/policy-rc.d
    own_policy=true
  fi
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
  if [[ " ${missing[*]} " = *" coturn "* ]]; then update-rc.d coturn disable; fi
  if ${own_policy:-false}; then rm /usr/sbin/policy-rc.d && trap - EXIT; fi
fi
command -v go >/dev/null || (apt-get update -qq && apt-get install -y -qq golang-go) # It downloads Ollama's types.
command -v npm >/dev/null || (apt-get update -qq && apt-get install -y -qq npm)
python3 -m pip --version >/dev/null 2>&1 || (apt-get update -qq && apt-get install -y -qq python3-pip)
# Avahi is only unpacked: installed, it would start a daemon here and change how this machine resolves names.
if [ ! -d "$programs/avahi" ]; then
  debs=$(mktemp -d)
  (cd "$debs" && apt-get update -qq && apt-get download -qq avahi-daemon libavahi-core7 libavahi-common3 libdaemon0 libnss-mdns)
  for deb in "$debs"/*.deb; do dpkg -x "$deb" "$debs/avahi"; done
  mkdir -p "$programs" && mv "$debs/avahi" "$programs" && rm -r "$debs"
fi
if [ ! -f "$clean_root" ]; then # .ci/packages.sh installs Shoal into it.
  mmdebstrap --quiet --format=tar --variant=essential --include=passwd "$(. /etc/os-release && echo "$VERSION_CODENAME")" "$clean_root.$$"
  mv "$clean_root.$$" "$clean_root"
fi

conda() { # FOLDER PROGRAM PACKAGE
  [ -x "$1/bin/$2" ] || micromamba create -y -q -p "$1" -c conda-forge "$3"
}

wheels() { # FOLDER REQUIREMENT…
  [ ! -d "$1" ] || return 0
  python3 -m pip install --quiet --only-binary :all: --target "$1.$$" "${@:2}"
  mv "$1.$$" "$1"
}

(cd verticles/app/src/test/page && npm install --no-save --no-audit --no-fund --loglevel=error)
(cd verticles/browser/test && npm install --no-save --no-audit --no-fund --loglevel=error)
conda "$programs/node-22.22.3" node nodejs=22.22.3 # webtorrent needs Node 22.
conda "$programs/aria2-1.37.0" aria2c aria2=1.37.0 # Debian's 1.36 misreads hybrid torrents.
conda "$programs/ollama-0.24.0" ollama 'ollama=0.24.0=cpu*'
conda "$actionlint" actionlint "actionlint=$actionlint_version"
.ci/ggml.sh
wheels "$nvidia" "nvidia-cuda-nvcc==$nvcc_version" "nvidia-cuda-nvrtc==$nvrtc_version"
wheels "$ruff" "ruff==$ruff_version"
