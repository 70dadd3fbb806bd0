#!/bin/sh
# Stands in for the program whose name it is called by, and refuses the options that only GNU's has. mac-shell.sh sets the program's path.
name=${0##*/}
for word; do
  case $name:$word in
    *:-- | nice:[!-]* | env:[!-]* | xargs:[!-]*) break ;; # The other words are not its options.
    grep:--include=* | grep:--line-buffered) ;;
    *:--* | sed:-i | sed:-[rsz]* | grep:-P* | grep:-[a-zA-Z]P* | cp:-[Ttu] | mv:-[Ttu] | ln:-*[rT] | readlink:-[em] | mktemp:-p | touch:-d | \
      date:-d | env:-C | install:-D | xargs:-d | find:-printf | find:-regextype | find:-executable | find:-readable)
      echo "$name $*" | tee -a '@REFUSED@' >&2
      exit 64
      ;;
  esac
done
[ "$name" != sed ] || set -- --posix "$@"
exec '@PROGRAM@' "$@"
