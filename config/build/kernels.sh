# Compiles the native kernels: this system's into the jar, and those of others into shoal-kernels beside it, so that a running Shoal can hand
# them on. config/build/build.sh sources this file.
# shellcheck shell=bash

other_kernels=${home:?}/shoal-kernels
kernel_script=$home/native-bridge/src/main/c/build.sh

compile_kernels() (
  ! is_windows || export CC=zig SHOAL_ZIG_TARGET=x86_64-windows-gnu
  sh "$kernel_script" "$home"/native-bridge/target/{classes/native,c} >&2
)

zig_target() { # SYSTEM
  case $1 in
    windows | windows-x86_64) echo x86_64-windows-gnu ;;
    macos | macos-aarch64) echo aarch64-macos ;;
    macos-x86_64) echo x86_64-macos ;;
    linux | linux-x86_64) echo x86_64-linux-gnu.2.17 ;; # The oldest C library that JDK 25 runs on.
    linux-aarch64) echo aarch64-linux-gnu.2.17 ;;
    *) return 1 ;;
  esac
}

cross_compile() { # SYSTEM
  local target said
  target=$(zig_target "$1") || return
  said=$(CC=zig SHOAL_CROSS=yes SHOAL_ZIG_TARGET=$target sh "$kernel_script" "$other_kernels" "$home/target/cross/$target")
  [ -z "$said" ] || { say "$said" && return 1; } # That script never fails, and speaks only of what it leaves out.
}

# Shoal takes only the files that have the jar's time, since others may be of other sources.
date_kernels() { [ ! -f "${jar:?}" ] || find "$other_kernels" -type f -exec touch -r "$jar" {} +; }

compile_others() { # SYSTEM…: these, and those that were built before
  local system
  for system in "$@" "$other_kernels"/*-*; do
    ! zig_target "${system##*/}" >/dev/null || cross_compile "${system##*/}" || return
  done
  date_kernels
}

renew_other_kernels() {
  [ -d "$other_kernels" ] || return 0
  tell_step "renewing the native kernels of other systems"
  has_tool zig && compile_others || say "other systems get no native kernels from this build. To try again: ./shoal kernels SYSTEM"
}

build_kernels() { # SYSTEM…
  local system
  for system in "${@:-}"; do
    zig_target "$system" >/dev/null || fail "kernels takes windows, macos, linux, macos-x86_64 or linux-aarch64${system:+; not '$system'}."
  done
  if [ -f "$jar" ] && stale; then rebuild; fi
  find_installed
  # Debian 13 and Ubuntu 24.04 have no zig, and its makers publish it for pip.
  if ! has_tool zig && command -v apt-get >/dev/null; then need_tools pip zig; else need_tools zig; fi
  say "compiling the native kernels for $*, which takes some minutes …"
  compile_others "$@" || exit
  say "they are in shoal-kernels. shoal invite --install and shoal upgrade hand them on."
}
