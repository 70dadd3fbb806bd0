#!/usr/bin/env bash
# The script of pack.sh's folder. It runs ./shoal bench card with the pack's Java, and leaves the report and all logs in ./card-report.
#   race.sh LLAMA_FOLDER [OPTION…]      LLAMA_FOLDER has llama-server; race.sh --help names the options
set -uo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
export JAVA_HOME=$here/runtime
[[ ${1:--} != -* ]] || exec "$here/shoal" bench card --help

# A build writes these for a faster start. They are several times as large as the pack.
# shellcheck source=/dev/null
. "$here/write-caches.sh"
[ -f "$here/shoal.args" ] || write_caches "$JAVA_HOME/bin/java" "$here"

# Shoal's own kernels need NVRTC, which a toolkit or pip leaves where the loader does not look.
for library in /usr/local/cuda*/lib64/lib{nvrtc,cublas}.so.1[123] /usr{,/local}/lib/python3*/*-packages/nvidia/*/lib/lib{nvrtc,cublas}.so.1[123]; do
  [ ! -f "$library" ] || export LD_LIBRARY_PATH=${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}${library%/*}
done

mkdir -p card-report
"$here/shoal" bench card --llama "$1" --logs card-report --report card-report/report.json "${@:2}" | tee card-report/report.txt
