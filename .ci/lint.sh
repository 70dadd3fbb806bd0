#!/usr/bin/env bash
# Lints all code, and checks the Helm chart. It needs .ci/install.sh linters.
set -eu
cd "$(dirname "$0")/.."
. .ci/programs.sh

git ls-files -z '*.sh' shoal .ci/run .ci/offline 'config/package/deb/p*' | xargs -0 shellcheck --external-sources --severity=warning
"$actionlint/bin/actionlint"
(cd verticles && PATH=$PWD/app/src/test/page/node_modules/.bin:$PATH && biome ci --error-on-warnings && tsc -p app/src/test/page && tsc -p browser/test && node app/src/test/page/browsers.js)
"$ruff/bin/ruff" check --no-cache --config .ci/ruff.toml .ci ./*/src verticles/*/src config/helm
"$ruff/bin/ruff" format --no-cache --check --config .ci/ruff.toml .ci ./*/src verticles/*/src config/helm
config/helm/check.sh

copy=$(mktemp -d) # Tests may use the checkout's classes meanwhile.
trap 'rm -rf "$copy"' EXIT
git ls-files -z --cached --others --exclude-standard | tar -cf - --null --ignore-failed-read -T - | tar -xf - -C "$copy"
"$copy/shoal" lint
