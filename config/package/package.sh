# ./shoal package sources this file for make_packages, and lends it home, jar, say, fail, stale, need_jdk, and the functions of config/build.
# shellcheck shell=bash

here=${home:?}/config/package
dist=$home/target/dist
work=$home/target/package
classes=$home/native-bridge/target/classes
# shellcheck source=config/package/template.sh
. "$here/template.sh"

# jdeps --print-module-deps --ignore-missing-deps --multi-release 25 shoal.jar names these.
modules=java.base,java.compiler,java.desktop,java.naming,java.net.http,java.scripting,java.sql
modules+=,jdk.httpserver,jdk.incubator.vector,jdk.jfr,jdk.management,jdk.net,jdk.unsupported
modules+=,jdk.charsets # Attached text files come in the encodings of all regions.

find_platform() { # sets os and arch
  case $(uname -s) in
    Linux) os=linux ;;
    Darwin) os=macos ;;
    MINGW* | MSYS*) os=windows ;;
    *) fail "packages are made on Linux, macOS and Windows (in Git Bash), not on $(uname -s)." ;;
  esac
  case $(uname -m) in
    x86_64 | amd64) arch=x86_64 ;;
    aarch64 | arm64) arch=aarch64 ;;
    *) fail "packages are made on x86-64 and arm64, not on $(uname -m)." ;;
  esac
}

make_runtime() { # FOLDER
  "$JAVA_HOME/bin/jlink" --add-modules "$modules" --add-options=-Dshoal.installed=true --compress zip-0 \
    --strip-java-debug-attributes --no-header-files --no-man-pages --output "$1" >"$work/jlink.log" 2>&1 ||
    fail "jlink could not make a runtime of $JAVA_HOME: $(grep -m 1 Error "$work/jlink.log") Set JAVA_HOME to a full JDK 25, such as Temurin."
}

add_kernels() { # JAR OPTION…: a build has only the kernels of its own processor, and a package goes to other machines
  [ -z "$compiling" ] || [ ! -d "$classes/native/$os-$arch" ] || "$JAVA_HOME/bin/jar" --update --file "$@" -C "$classes" "native/$os-$arch"
}

add_other_kernels() { # FOLDER: of a jar
  [ -n "$(find "${other_kernels:?}" -type f 2>/dev/null)" ] || return 0
  [ -z "$(find "$other_kernels" -type f -exec test {} -ot "${jar:?}" \; -print)" ] || return 0 # They are of an earlier build.
  cp -R "$other_kernels" "$1"
  other_kernels=$1/shoal-kernels jar=$1/shoal.jar date_kernels
}

make_folder() { # writes $work/shoal, which every package holds
  local top=$work/shoal lib runtime
  mkdir -p "$work/jar"
  "$JAVA_HOME/bin/java" -cp "${jar:?}" shoal.verticles.cli.PlatformJar "$work/jar/shoal.jar" "$os-$arch"
  if [ $os = windows ]; then # winget installs only an .exe, and jpackage makes one.
    lib=$top/app runtime=$top/runtime
    make_runtime "$work/runtime"
    "$JAVA_HOME/bin/jpackage" --type app-image --name shoal --app-version "${version%%-*}" --win-console \
      --runtime-image "$work/runtime" --input "$work/jar" --main-jar shoal.jar --dest "$work"
  else
    lib=$top/lib runtime=$top/lib/runtime
    mkdir -p "$top/bin" "$lib"
    make_runtime "$runtime"
    install -m 755 "$here/launcher.sh" "$top/bin/shoal"
    [ -z "$compiling" ] || wait "$compiling"
    add_kernels "$work/jar/shoal.jar" --no-compress
    cp "$here/start.sh" "$work/jar/shoal.jar" "$lib"
  fi
  rm -rf "$work/jar" "$work/runtime"
  # The AOT caches are tied to the jar's time, and a zip file keeps no more than even seconds of it.
  touch -t "$(date +%Y%m%d%H%M)" "$lib/shoal.jar"
  add_other_kernels "$lib"
  say "writing its AOT caches …"
  write_caches "$runtime/bin/java" "$lib"
  for cache in shoal.aot shoal-roles.aot shoal-machine.aot; do
    [ -f "$lib/$cache" ] || fail "the runtime wrote no $cache. See why with: $runtime/bin/java -jar $lib/shoal.jar doctor"
  done
  mkdir -p "$top/share/config"
  "$runtime/bin/java" -jar "$lib/shoal.jar" completion >"$top/share/completion.bash"
  cp "$home"/config/*.json "$top/share/config"
  cp "$home/LICENSE" "$home/README.md" "$top/share"
  (cd "$home" && find docs -name '*.md' -o -name '*.png' | tar -cf - -T -) | tar -xf - -C "$top/share"
  chmod -R u+w,go=rX "$top"
}

make_archive() {
  local archive=$dist/shoal-$version-$os-$arch
  if [ $os = windows ]; then
    "$JAVA_HOME/bin/jar" --create --no-manifest --file "$archive.zip" -C "$work" shoal
  else
    local owner=(--owner=0 --group=0)
    [ $os = linux ] || owner=(--uid 0 --gid 0 --no-mac-metadata)
    tar -cf - "${owner[@]}" -C "$work" shoal | xz -T0 "-$level" >"$archive.tar.xz"
  fi
}

make_deb() {
  local root=$work/deb architecture role
  architecture=$(dpkg --print-architecture)
  mkdir -p "$root"/{DEBIAN,etc/shoal,usr/bin,usr/lib/{shoal,sysctl.d,systemd/system},usr/share/{bash-completion/completions,doc/shoal,shoal}}
  cp -a "$work"/shoal/{bin,lib} "$root/usr/lib/shoal" # tar reads these meanwhile, and would take a hard link for a change.
  ln -s ../lib/shoal/bin/shoal "$root/usr/bin/shoal"
  cp -R "$work"/shoal/share/{README.md,docs} "$root/usr/share/doc/shoal"
  cp "$home/LICENSE" "$root/usr/share/doc/shoal/copyright"
  cp "$work/shoal/share/completion.bash" "$root/usr/share/bash-completion/completions/shoal"
  cp "$home/config/schema.json" "$root/usr/share/shoal"
  cp "$here/deb/50-shoal.conf" "$root/usr/lib/sysctl.d"
  fill "$here/deb/shoal.service" ROLE node >"$root/usr/lib/systemd/system/shoal.service"
  fill "$here/deb/shoal.service" ROLE %i >"$root/usr/lib/systemd/system/shoal@.service"
  for role in node rendezvous coordinator; do # With full paths, a profile means the same to the service and to shoal ls --config.
    sed -e 's|"schema.json"|"/usr/share/shoal/schema.json"|' -e 's|"models_cache|"/var/lib/shoal|' \
      -e 's|"shards"|"/var/lib/shoal/seeds"|' "$home/config/$role.json" >"$root/etc/shoal/$role.json"
    echo "/etc/shoal/$role.json" >>"$root/DEBIAN/conffiles"
  done
  install -m 755 "$here"/deb/{postinst,prerm,postrm} "$root/DEBIAN"
  fill "$here/deb/control" VERSION "${version/-/\~}" ARCHITECTURE "$architecture" HOMEPAGE "${homepage:?}" \
    KILOBYTES "$(du -sk "$root/usr" | cut -f 1)" >"$root/DEBIAN/control"
  (cd "$root" && find usr -type f -exec md5sum {} + >DEBIAN/md5sums)
  # With SOURCE_DATE_EPOCH, dpkg-deb would change the jar's time.
  env -u SOURCE_DATE_EPOCH dpkg-deb --root-owner-group "${deb_compression[@]}" --build "$root" "$dist/shoal_${version}_$architecture.deb" >/dev/null
  rm -rf "$root"
}

make_image() {
  local base=${SHOAL_BASE_IMAGE:-debian:13-slim}
  buildah build --build-arg "BASE=$base" --build-arg "VERSION=$version" --tag "shoal:$version" \
    --file "$here/Dockerfile" "$work" >"$work.log" 2>&1 &&
    buildah push "shoal:$version" "oci-archive:$dist/shoal-$version-$os-$arch.oci.tar:shoal:$version" >>"$work.log" 2>&1 && return
  say "buildah made no image on $base; target/package.log says why. Where no registry answers, set SHOAL_BASE_IMAGE to a local Debian image."
  return 1
}

add_other_platforms() { # to the next build's native kernels, where their compilers are
  [ $os = linux ] || return 0
  [ $arch != x86_64 ] || ! command -v aarch64-linux-gnu-gcc >/dev/null || export SHOAL_CROSS_CC=${SHOAL_CROSS_CC-aarch64-linux-gnu-gcc}
  ! command -v zig >/dev/null || export SHOAL_TARGETS=${SHOAL_TARGETS-x86_64-windows-gnu aarch64-macos x86_64-macos}
}

make_packages() { # [--release] [--quick] [--as-built]
  local os arch version cache option is_release=false is_quick=false is_built=false packer=xz compiling='' archiving status=0
  local level=0 deb_compression=(-Zgzip -z1)
  for option in "$@"; do
    case $option in
      --release) is_release=true ;;
      --quick) is_quick=true ;;
      --as-built) is_built=true ;;
      *) fail "package takes --release, for the image and the smallest files; --quick, which leaves those larger; and --as-built, which packs shoal.jar as it is; not '$option'." ;;
    esac
  done
  find_platform
  [ $os != windows ] || packer=''
  ! $is_release || $is_quick || level=6 deb_compression=(-Zxz -z6)
  [ -z "${SHOAL_KERNELS:-}" ] || [ -d "$SHOAL_KERNELS" ] || fail "SHOAL_KERNELS is '$SHOAL_KERNELS', which is no folder."
  [ -z "${SHOAL_KERNELS:-}" ] || SHOAL_KERNELS=$(cd "$SHOAL_KERNELS" && pwd)
  ! $is_release || add_other_platforms
  if [ $os = windows ]; then # Maven runs no shell script there, and packs what it finds.
    local native=$classes/native
    [ -z "${SHOAL_KERNELS:-}" ] || { mkdir -p "$native" && cp -R "$SHOAL_KERNELS"/. "$native"; }
  fi
  if ! $is_built && { stale || [ $os = windows ] || [ -n "${SHOAL_KERNELS:-}${SHOAL_CROSS_CC:-}${SHOAL_TARGETS:-}" ]; }; then
    need_maven cc npm $packer
    build
  else
    [ -f "$jar" ] || fail "there is no shoal.jar to pack. Leave out --as-built."
    need_tools jdk $packer
    need_jdk jlink
  fi
  set -eo pipefail
  umask 022
  version=$("$JAVA_HOME/bin/java" -jar "$jar" --version | tr -d '\r')
  version=${version#shoal }
  rm -rf "$dist" "$work"
  mkdir -p "$dist" "$work"
  trap 'rm -rf "$dist"' EXIT # An interrupted run must leave no package that looks whole.
  cp "$jar" "$dist/shoal-$version.jar"
  if ! $is_built && [ $os != windows ] && has_tool cc; then
    say "compiling the native kernels for other processors …"
    SHOAL_LEVELS=all compile_kernels &
    compiling=$!
  fi
  say "making the runtime …"
  make_folder
  say "packing the archive …"
  make_archive &
  archiving=$!
  add_kernels "$dist/shoal-$version.jar"
  if [ $os = linux ]; then
    if command -v dpkg-deb >/dev/null; then say "packing the .deb …" && make_deb; else say "no .deb is made, because dpkg-deb is missing."; fi
  fi
  wait $archiving
  if [ $os = linux ] && { $is_release || [ -n "${SHOAL_BASE_IMAGE:-}" ]; }; then
    if command -v buildah >/dev/null; then
      say "building the image …"
      make_image || status=1
    else
      say "no image is made, because buildah is missing. Install it with: apt-get install buildah"
    fi
  fi
  bash "$here/index.sh" "$dist" "$version"
  trap - EXIT
  (cd "$home" && du -m target/dist/* | awk '{ printf "%5d MiB  %s\n", $1, $2 }')
  return $status
}
