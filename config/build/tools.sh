# Installs the tools that a build lacks. ./shoal sources this file for need_tools, and lends it home, own_tools, say, fail and find_jdk.
# The tools are jdk, maven, cc, npm, xz, zig and pip. This file must run in macOS's bash 3.
# shellcheck shell=bash

declined=${home:?}/.shoal/declined # The optional tools that the user has said no to, one a line.
zig_version=0.17.1

is_windows() { [[ $OSTYPE = msys* || $OSTYPE = cygwin* ]]; }

find_installed() { # puts the folders into the PATH that the managers install to. winget tells them only to a new terminal.
  local folder
  for folder in "${own_tools:?}"/{bin,"zig-$zig_version/ziglang"} "${PROGRAMFILES:-}/nodejs" "${LOCALAPPDATA:-}"/Microsoft/WinGet/Packages/zig.zig_*/zig-*; do
    [ -d "$folder" ] || continue
    ! is_windows || folder=$(cygpath -u "$folder")
    [[ :$PATH: = *":$folder:"* ]] || PATH=$folder:$PATH
  done
}

has_tool() {
  case $1 in
    jdk) find_jdk javac ;;
    maven) command -v mvn >/dev/null ;;
    # A compiler may lack the C library's headers, and macOS has a cc that only offers to install one. On Windows only zig's will do.
    cc) if is_windows; then has_tool zig; else "${CC:-cc}" -E -x c - <<<'#include <string.h>' >/dev/null 2>&1; fi ;;
    pip) python3 -m pip --version >/dev/null 2>&1 ;;
    *) command -v "$1" >/dev/null ;;
  esac
}

loss() { # TOOL: what a build without it lacks. It fails for a tool that is required.
  case $1 in
    cc) echo "without a C compiler there are no native kernels: models run slower." ;;
    npm) echo "without npm, the page cannot keep a model on a device." ;;
    *) return 1 ;;
  esac
}

names() { # TOOL…: as in "JDK 25, Maven and npm"
  while [ $# -gt 0 ]; do
    case $1 in
      jdk) printf 'JDK 25' ;;
      maven) printf Maven ;;
      cc) printf 'a C compiler' ;;
      *) printf %s "$1" ;;
    esac
    shift
    case $# in 0) ;; 1) printf ' and ' ;; *) printf ', ' ;; esac
  done
}

way_to() { # TOOL: where no package manager has it
  case $1:$OSTYPE in
    jdk:*) echo "Get JDK 25 from https://adoptium.net, or set JAVA_HOME to one." ;;
    maven:*) echo "Get Maven 3.10 from https://maven.apache.org, and put its mvn into the PATH." ;;
    cc:darwin*) echo "Get a C compiler with: xcode-select --install" ;;
    zig:* | cc:msys* | cc:cygwin*) echo "Get zig from https://ziglang.org/download, and put it into the PATH." ;;
    pip:*) echo "Get pip for Python 3, or else zig from https://ziglang.org/download." ;;
    cc:*) echo "Get GCC or Clang for your system, and put it into the PATH as cc." ;;
    npm:*) echo "Get npm with Node.js, from https://nodejs.org." ;;
    xz:*) echo "Get xz from https://tukaani.org/xz." ;;
  esac
}

apt_has() { LC_ALL=C apt-cache policy "$1" 2>/dev/null | grep -q '^ *Candidate: [0-9]'; } # PACKAGE

# A new system has no lists of packages before its first update, which needs root.
apt_has_lists() { LC_ALL=C apt-cache policy 2>/dev/null | grep -q ' Packages$'; }

packages_of() { # MANAGER TOOL: fails if that manager lacks the tool
  case $1:$2 in
    apt-get:jdk)
      if apt_has openjdk-25-jdk-headless || ! apt_has_lists; then
        echo openjdk-25-jdk-headless
      else
        apt_has temurin-25-jdk && echo temurin-25-jdk
      fi
      ;;
    apt-get:maven) { apt_has maven || ! apt_has_lists; } && echo maven ;;
    apt-get:cc) echo gcc libc6-dev ;;
    apt-get:xz) echo xz-utils ;;
    apt-get:pip) echo python3-pip ;;
    pip:zig) echo "ziglang==$zig_version" ;;
    winget:jdk) echo EclipseAdoptium.Temurin.25.JDK ;;
    winget:cc | winget:zig) echo zig.zig ;;
    winget:npm) echo OpenJS.NodeJS.LTS ;;
    apt-get:zig | pip:* | winget:*) return 1 ;;
    dnf:jdk) dnf -q list java-25-openjdk-devel >/dev/null 2>&1 </dev/null && echo java-25-openjdk-devel ;;
    pacman:jdk) echo jdk25-openjdk ;;
    dnf:cc | pacman:cc) echo gcc ;;
    brew:jdk) echo openjdk@25 ;;
    brew:cc) return 1 ;; # Its gcc needs the system's compiler.
    brew:npm) echo node ;;
    micromamba:jdk) echo openjdk=25 ;;
    micromamba:cc) [[ $OSTYPE = linux* ]] && echo gcc ;;
    micromamba:npm) echo nodejs ;;
    *) echo "$2" ;;
  esac
}

install_command() { # MANAGER: the words before the packages. It fails if this user cannot use that manager.
  local sudo=''
  if [ "$1" = pip ]; then [[ $offered = *pip* ]] || has_tool pip; else command -v "$1" >/dev/null; fi || return
  case $1 in
    brew) echo "brew install" ;;
    winget) echo "winget install --exact --source winget" ;;
    pip) printf 'python3 -m pip install -q --only-binary :all: --target %q\n' "$own_tools/zig-$zig_version" ;;
    micromamba) printf 'micromamba %s -y -q -p %q -c conda-forge\n' "$([ -d "${own_tools:?}/conda-meta" ] && echo install || echo create)" "$own_tools" ;;
    *)
      [ "${SHOAL_INSTALL:-}" != user ] || return
      [ "$(id -u)" = 0 ] || { command -v sudo >/dev/null && sudo='sudo '; } || return
      case $1 in
        apt-get) echo "${sudo}apt-get update"$'\n'"${sudo}apt-get install -y --no-install-recommends" ;;
        dnf) echo "${sudo}dnf install -y" ;;
        pacman) echo "${sudo}pacman -S --needed --noconfirm" ;;
      esac
      ;;
  esac
}

plan_install() { # TOOL…: sets commands, and sorts the tools into offered and unoffered. Each comes from the first manager that has it.
  local manager tool start packages found rest
  commands='' offered='' unoffered=$*
  for manager in apt-get dnf pacman brew winget pip micromamba; do
    [ -n "$unoffered" ] && [[ $manager != pip || $unoffered = *zig* ]] || continue
    start=$(install_command $manager) || continue
    packages='' rest=''
    for tool in $unoffered; do
      if found=$(packages_of $manager "$tool"); then packages+=" $found" offered+=" $tool"; else rest+=" $tool"; fi
    done
    unoffered=$rest
    [ -z "$packages" ] || commands+=$start$packages$'\n'
  done
}

missing() { local tool; for tool in "$@"; do has_tool "$tool" || echo "$tool"; done; }
required() { local tool; for tool in "$@"; do loss "$tool" >/dev/null || echo "$tool"; done; }
optional() { local tool; for tool in "$@"; do ! loss "$tool" >/dev/null || echo "$tool"; done; }

show_commands() { # breaks long lines as a shell would take them
  local line word shown
  while read -r line; do
    shown=' '
    for word in $line; do
      if [ $((${#shown} + ${#word})) -gt 76 ] && [[ $shown != *\\ ]]; then printf '%s \\\n' "$shown" && shown='     '; fi
      shown+=" $word"
    done
    printf '%s\n' "$shown"
  done <<<"${commands%$'\n'}" >&2
}

# shellcheck disable=SC2046
ask_to_install() { # sets answer to yes, required or no
  local choices='[Y/n]'
  if [ ! -t 0 ]; then
    say "there is no terminal to ask on. SHOAL_INSTALL=yes agrees."
    answer=no
    return
  fi
  [ -z "$(required $offered)" ] || [ -z "$(optional $offered)" ] || choices="[Y/n, or r for only what is required: $(names $(required $offered))]"
  while [ -z "$answer" ]; do
    read -r -p "Install? $choices " answer || { answer=no && echo >&2; }
    case $answer in
      '' | [yY] | [yY]es) answer=yes ;;
      [rR] | required) answer=required ;;
      [nN] | [nN]o) answer=no ;;
      *) answer='' ;;
    esac
  done
  # Who refuses all has stopped the build, and has not chosen one without the optional tools.
  if [ $answer = required ] || { [ $answer = no ] && [ -z "$(required $offered)" ]; }; then
    mkdir -p "${declined%/*}" && optional $offered >>"$declined"
  fi
}

# shellcheck disable=SC2046
offer_tools() { # TOOL…
  local commands offered unoffered tool tried answer=${SHOAL_INSTALL:-}
  plan_install "$@"
  if [ -n "$offered" ]; then
    say "the build lacks $(names $offered). To install:"
    show_commands
    [ -n "$answer" ] || ask_to_install
    [ "$answer" != required ] || set -- $(required "$@")
  fi
  if [ -n "$offered" ] && [ "$answer" != no ]; then
    plan_install "$@"
    tried=$commands
    if ! eval "$commands" >&2 </dev/null; then
      plan_install $(missing "$@") # apt has its lists by now, and may have found that it lacks a tool.
      if [ "$commands" = "$tried" ]; then
        say "the installation failed; its messages stand above."
        [[ $commands != sudo* ]] || say "SHOAL_INSTALL=user needs no root, but micromamba or Homebrew."
      elif [ -n "$commands" ]; then
        say "that has failed. Repeat your command to be offered this instead:"
        show_commands
      fi
    fi
    find_installed
    hash -r
  fi
  for tool in $unoffered; do
    say "no package manager that you can use here has $(names "$tool")."$'\n'"  $(way_to "$tool")"
  done
}

# shellcheck disable=SC2046
need_tools() { # TOOL…: ends the script unless the required ones are there afterwards
  local tool wanted='' lacking
  case ${SHOAL_INSTALL:-} in
    '' | yes | user | required | no) ;;
    *) fail "SHOAL_INSTALL is '$SHOAL_INSTALL'; it takes yes, user, required or no." ;;
  esac
  find_installed
  for tool in $(missing "$@"); do
    if [ -n "${SHOAL_INSTALL:-}" ] || ! grep -qsx "$tool" "$declined"; then wanted+=" $tool"; fi
  done
  [ -z "$wanted" ] || offer_tools $wanted
  lacking=$(missing "$@")
  [ -z "$(required $lacking)" ] || fail "cannot go on without $(names $(required $lacking))."
  for tool in $lacking; do say "$(loss "$tool")"; done
}
