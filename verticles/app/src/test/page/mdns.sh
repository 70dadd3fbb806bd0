#!/bin/sh
# Runs a command that resolves .local names as a Linux desktop does, by Avahi and nss-mdns. It needs root, and a network namespace of its
# own. The mounts and the daemon end with the command.
#   mdns.sh AVAHI FOLDER COMMAND…   AVAHI holds Debian's unpacked packages, and FOLDER gets the daemon's files
set -eu
[ $$ = 1 ] || exec unshare --mount --pid --fork --kill-child --mount-proc sh "$0" "$@"
avahi=$1 folder=$2
shift 2
mkdir -p "$folder"
echo 'hosts: files mdns4_minimal' >"$folder/nsswitch.conf"
{ cat /etc/passwd && echo 'avahi:x:0:0::/:/bin/false'; } >"$folder/passwd"
{ cat /etc/group && echo 'avahi:x:0:'; } >"$folder/group"
for file in nsswitch.conf passwd group; do mount --bind "$folder/$file" "/etc/$file"; done
mount -t tmpfs run /run
printf '[server]\nenable-dbus=no\nuse-ipv6=no\n[publish]\ndisable-publishing=yes\n' >"$folder/avahi.conf"
LD_LIBRARY_PATH=$(find "$avahi" -type d -name '*-linux-gnu*' | paste -sd:)
export LD_LIBRARY_PATH
"$avahi/usr/sbin/avahi-daemon" --daemonize --no-drop-root --no-chroot --no-rlimits --file "$folder/avahi.conf"
"$@"
