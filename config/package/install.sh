# Installs the inviting machine's Shoal for this user, and joins its swarm. The line of shoal invite --install has fetched this script,
# checked its hash, and runs it with: HOST/PORT as $0, then TOKEN HASH INVITATION [OPTION OF JOIN…]. A bare Debian has no curl, and a Mac bash 3.
# shellcheck shell=bash

set -eu
address=$0 token=$1 invitation=$3
shift 3
versions=$HOME/.local/lib/shoal
folder=$versions/@FOLDER@
link=$HOME/.local/bin/shoal
files='@FILES@'

fail() {
  echo "shoal: $*" >&2
  exit 1
}

fetch() ( # PATH SIZE
  exec 3<>"/dev/tcp/$address"
  printf 'GET /%s/%s HTTP/1.0\r\n\r\n' "$token" "$1" >&3
  while read -r -t 30 line <&3 && [ "$line" != $'\r' ]; do :; done
  : >"$part/$1"
  [ "$2" -gt 0 ] || exit 0
  head -c "$2" <&3 >"$part/$1" &
  reader=$!
  trap 'kill $reader 2>/dev/null' EXIT
  # A machine that has lost its power closes no connection.
  (
    had=''
    while sleep 30 && has=$(wc -c <"$part/$1") && [ "$has" != "$had" ]; do had=$has; done
    kill $reader
  ) >/dev/null 2>&1 3<&- &
  wait $reader
  kill $!
)

install() {
  local hash size mode portable path is_alike=false
  [ "$(uname -sm)" != '@PLATFORM@' ] || is_alike=true
  mkdir -p "$versions"
  part=$(mktemp -d "$versions/.install.XXXXXX")
  trap 'rm -rf "$part"' EXIT
  while read -r hash size mode portable path; do
    $is_alike || $portable || continue
    [ "$size" -lt 20000000 ] || echo "fetching ${path##*/} ($((size / 1000000)) MB) from ${address%/*} …"
    mkdir -p "$part/${path%/*}"
    fetch "$path" "$size" 2>/dev/null || true
    [[ $({ sha256sum || shasum -a 256; } 2>/dev/null <"$part/$path") = "$hash"* ]] ||
      fail "$path has arrived damaged or in part, so nothing is installed. Check the network and the disk, and run the line again."
    chmod "$mode" "$part/$path"
    TZ=UTC0 touch -t @BUILT@ "$part/$path" # The AOT caches hold only for a jar of this time.
  done <<<"$files"
  # The runtime may need another C library.
  LC_ALL=C.UTF-8 "$part/lib/runtime/bin/java" -version >/dev/null 2>&1 || rm -rf "$part/lib/runtime" "$part"/lib/*.aot "$part"/lib/*.args
  mv "$part" "$folder"
}

tell_missing_libraries() { # A distribution's Java decodes pictures with the system's libraries.
  local lacking
  lacking=$(ldd "$folder"/lib/runtime/lib/lib{javajpeg,lcms}.so 2>/dev/null | sed -En 's/.*(lib(jpeg|lcms2)[^ ]*) => not found/\1/p')
  [ -z "$lacking" ] || echo "This machine cannot read pictures until you install the system's ${lacking//$'\n'/ and }."
}

offer_path() {
  # shellcheck disable=SC2016
  local profile=$HOME/.profile line='export PATH="$HOME/.local/bin:$PATH"' answer=no
  [[ :$PATH: != *":${link%/*}:"* ]] || return 0
  case ${SHELL:-}:$OSTYPE in
    */zsh:*) profile=${ZDOTDIR:-$HOME}/.zshrc ;;
    */bash:darwin*) [ -e "$profile" ] && [ ! -e "$HOME/.bash_profile" ] || profile=$HOME/.bash_profile ;;
    */bash:*) profile=$HOME/.bashrc ;;
    */fish:*) profile=$HOME/.config/fish/config.fish ;;
  esac
  if ! grep -qsxF "$line" "$profile"; then
    [ ! -t 0 ] || read -r -p "Put shoal on your PATH, by a line in ~${profile#"$HOME"}? [Y/n] " answer || answer=no
    case $answer in
      '' | [yY] | [yY]es) mkdir -p "${profile%/*}" && printf '\n%s\n' "$line" >>"$profile" ;;
      *) echo "Call it as ~/.local/bin/shoal, or put that folder on your PATH." && return ;;
    esac
  fi
  echo "A new terminal knows the command shoal. For this one: $line"
}

[[ $OSTYPE != msys* && $OSTYPE != cygwin* ]] || fail "on Windows, paste the other line of shoal invite --install into PowerShell."
[ -L "$link" ] || [ ! -e "$link" ] || fail "$link is there already. Join with it: shoal join $invitation -d"
[ -d "$folder" ] || install
mkdir -p "${link%/*}"
ln -sf "$folder/bin/shoal" "$link"
echo "Shoal is installed as $link."
tell_missing_libraries
"$link" --version >/dev/null 2>&1 ||
  fail "the inviting machine's Java (@PLATFORM@) does not run here, so only the jar was taken. Install Java 25 or later, such as Temurin from adoptium.net, and run: $link join $invitation -d"
"$link" join "$invitation" --background "$@" 3<&-
offer_path
