#!/bin/sh
# This is bin/shoal of a package. The runtime, the jar and the AOT caches are in ../lib.
self=$0
while [ -L "$self" ]; do # /usr/bin/shoal is a link.
  link=$(readlink "$self")
  case $link in
    /*) self=$link ;;
    *) self=$(dirname "$self")/$link ;;
  esac
done
case $self in */*) ;; *) self=./$self ;; esac
lib=$(CDPATH='' cd -P -- "${self%/*}/../lib" 2>/dev/null && pwd -P)
if [ ! -f "$lib/shoal.jar" ]; then
  echo "shoal: $self has no ../lib beside it. Keep the unpacked folder together, and put a link to bin/shoal on the PATH." >&2
  exit 1
fi
# Without a locale, as in a container, or with one that ssh has brought and the system lacks, Java knows no letter beyond ASCII.
case $(locale charmap 2>&1) in
  *' '* | ANSI_X3.4-1968 | US-ASCII) export LC_ALL=C.UTF-8 ;;
esac
. "$lib/start.sh"
java=$lib/runtime/bin/java
[ -d "$lib/runtime" ] || java=${JAVA_HOME:+$JAVA_HOME/bin/}java # An install from another platform has only the jar.
start "$java" "$lib" "$@"
