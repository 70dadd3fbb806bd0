# Starts shoal.jar with the flags and AOT caches that lie beside it. ./shoal and an installed shoal both source this file.
# Relaunch.java makes the same choices for java -jar, at the price of a first JVM.
# shellcheck shell=dash disable=SC3013,SC3028

of_jar() { # says whether file $1 was made of this very jar: the build gives it the jar's time
  [ -e "$folder/$1" ] && [ ! "$folder/$1" -nt "$folder/shoal.jar" ] && [ ! "$folder/$1" -ot "$folder/shoal.jar" ]
}

start() { # JAVA FOLDER ARGUMENT…
  local java="$1" folder="$2" name=shoal cache light pages=''
  shift 2
  case ${OSTYPE:-} in # Windows's Java inherits no further descriptor, and needs Relaunch for its arguments and its console.
    msys* | cygwin*) exec "$java" -jar "$(cygpath -m "$folder/shoal.jar")" "$@" ;;
  esac
  of_jar shoal.args || exec "$java" -jar "$folder/shoal.jar" "$@"
  read -r _ light <"$folder/shoal.args"
  case " $light " in
    *" ${1:---help} "*) ;;
    *) name=shoal-roles ;;
  esac
  case ${1:-} in
    up | serve | join) cache=shoal-machine.aot ;;
    *) cache=$name.aot ;;
  esac
  set -- -Dshoal.relaunched=true -cp "$folder/shoal.jar" shoal.verticles.cli.Relaunch "$@"
  case "$name $*" in
    "shoal "*://* | "shoal "*[wW][sS]=* | "shoal "*.torrent* | "shoal "*[bB][tT][iI][hH]* | "shoal "*--public* | "shoal "*"--peer "* | \
      "shoal "*"Relaunch seed "* | "shoal "*"Relaunch torrent "* | "shoal "*"Relaunch tracker "*)
      of_jar shoal-web.args && set -- "@$folder/shoal-web.args" "$@" ;; # TLS and SHA-1 need the optimising compiler.
  esac
  of_jar .shoal/native && set -- "-Djava.library.path=$folder/.shoal/native" "$@"
  of_jar $cache && set -- "-XX:AOTCache=$folder/$cache" -Xlog:aot=off -Xlog:cds=off "$@"
  # Standard error comes back once the JVM has warned that the Vector API is an incubator module.
  [ $name = shoal ] || exec "$java" "@$folder/$name.args" -Dshoal.stderr=9 "$@" 9>&2 2>/dev/null
  # A JVM that asks for huge pages in vain warns on standard output, so the machine that runs Shoal decides.
  { read -r pages </sys/kernel/mm/transparent_hugepage/enabled; } 2>/dev/null
  case $pages in
    *'[always]'* | *'[madvise]'*) set -- -XX:+UseTransparentHugePages "$@" ;;
  esac
  exec "$java" "@$folder/$name.args" "$@"
}
