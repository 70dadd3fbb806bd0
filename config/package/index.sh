#!/usr/bin/env bash
# index.sh FOLDER VERSION: writes SHA256SUMS, the Homebrew formula and the winget manifests for the packages in a folder.
# A release runs it once more over the packages of all platforms. SHOAL_RELEASE_URL says where users will download them.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$1"
version=$2
# shellcheck source=config/package/template.sh
. "$here/template.sh"
downloads=${SHOAL_RELEASE_URL:-$homepage/releases/download/v$version}

sha256() { # FILE
  if command -v sha256sum >/dev/null; then sha256sum <"$1"; else shasum -a 256 <"$1"; fi | cut -d ' ' -f 1
}

homebrew_archives() { # prints a block for each system that has an archive
  local os cpu archive blocks
  for os in macos linux; do
    blocks=$(for cpu in arm:aarch64 intel:x86_64; do
      archive=shoal-$version-$os-${cpu#*:}.tar.xz
      [ ! -f "$archive" ] ||
        printf '    on_%s do\n      url "%s"\n      sha256 "%s"\n    end\n' "${cpu%:*}" "$downloads/$archive" "$(sha256 "$archive")"
    done)
    [ -z "$blocks" ] || printf '  on_%s do\n%s\n  end\n\n' $os "$blocks"
  done
}

rm -f shoal.rb Shoal.Shoal*.yaml
for file in shoal[-_]"$version"[-_.]*; do
  printf '%s  %s\n' "$(sha256 "$file")" "$file"
done >SHA256SUMS

archives=$(homebrew_archives)
[ -z "$archives" ] || fill "$here/shoal.rb.in" VERSION "$version" HOMEPAGE "$homepage" ARCHIVES "$archives" >shoal.rb

zip=shoal-$version-windows-x86_64.zip
if [ -f "$zip" ]; then
  for manifest in "$here"/winget/*.yaml; do
    fill "$manifest" VERSION "$version" HOMEPAGE "$homepage" URL "$downloads/$zip" \
      SHA256 "$(sha256 "$zip" | tr a-f A-F)" >"${manifest##*/}"
  done
fi
