#!/bin/sh
# offline.sh COMMAND…: runs a command in a network that has no way out, and ends all that it started when it ends.
# WebRTC gathers no candidate on loopback, and a tab gathers none without a default route. So the network has
# the address 10.88.0.1, on a cable whose other end leads nowhere.
exec unshare --map-root-user --net --pid --mount-proc --kill-child sh -ec '
  PATH=$PATH:/usr/sbin:/sbin
  ip link set lo up
  ip link add here type veth peer name nowhere
  ip address add 10.88.0.1/24 dev here
  # An address of IPv6 would come a second later, and Chromium ends all requests when the network changes.
  for end in here nowhere; do ip link set "$end" addrgenmode none 2>/dev/null || true; done
  ip link set here up
  ip link set nowhere up
  ip route add default via 10.88.0.2
  "$@"' offline "$@"
