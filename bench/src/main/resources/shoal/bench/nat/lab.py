"""Homes behind routers and a public host, in network namespaces that reach nothing outside.

Usage: lab.py NAME DELAY_MS KIND...

Namespace NAME-pub has the public host 203.0.113.1. Home number i is NAME-hI, behind the router NAME-rI of the i-th
kind. All homes use 192.168.1.10. The script prints "ready", obeys lines on its standard input, and removes the lab and
what still runs in it when the input ends:

  forget I      the router forgets all mappings, and takes outer ports from a new range
  narrow I N    the router silently drops packets above N bytes
"""

import collections
import ctypes
import fcntl
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import time

HOME = "192.168.1.10"
KEEP_OUT = "ct state established,related accept; iif wan drop"


def run(*command, text=None):
    done = subprocess.run(command, input=text or "", capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{' '.join(command)}: {done.stderr.strip()}")


def ip(space, *lines):
    run("ip", "-n", space, "-batch", "-", text="\n".join(lines) + "\n")


def inside(space, action):
    """Sockets and devices stay in the namespace in which they were opened."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/self/ns/net") as own, open(f"/run/netns/{space}") as other:
        if libc.setns(other.fileno(), 0) != 0:
            raise OSError(ctypes.get_errno(), "setns")
        try:
            return action()
        finally:
            libc.setns(own.fileno(), 0)


def forward():
    for key, value in (("ip_forward", 1), ("conf/all/rp_filter", 0), ("conf/default/rp_filter", 0)):
        with open(f"/proc/sys/net/ipv4/{key}", "w") as file:
            file.write(str(value))


def flush_conntrack():
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 12) as link:  # NETLINK_NETFILTER
        # IPCTNL_MSG_CT_DELETE without attributes, as a request that is acknowledged
        link.send(struct.pack("=IHHIIBBH", 20, 0x102, 5, 1, 0, socket.AF_INET, 0, 0))
        error = struct.unpack_from("=i", link.recv(4096), 16)[0]
        if error != 0:
            raise OSError(-error, "the kernel does not flush its conntrack table")


def open_tun():
    tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tun, 0x400454CA, struct.pack("16sH", b"far", 0x1001))  # TUNSETIFF with IFF_TUN and IFF_NO_PI
    return tun


def rules(kind, era):
    # The port that an open router forwards is fixed, so it survives when the router forgets.
    first = 10000 + era % 40 * 500
    ports = f" to :{first}-{first + 499}" if era and kind != "open" else ""
    flags = " fully-random" if kind == "symmetric" else ""
    come = f"iif wan udp dport 1024-65535 dnat to {HOME}" if kind == "open" else ""
    through = {"open": "", "shut": f"meta l4proto udp drop; {KEEP_OUT}"}.get(kind, KEEP_OUT)
    return f"""
        table ip lab
        delete table ip lab
        table ip lab {{
          chain come {{ type nat hook prerouting priority -100; {come}; }}
          chain out {{
            type nat hook postrouting priority 100
            oif wan meta l4proto {{ tcp, udp }} masquerade{ports}{flags}
          }}
          chain local {{ type filter hook input priority 0; {"" if kind == "careless" else KEEP_OUT}; }}
          chain through {{ type filter hook forward priority 0; {through}; }}
        }}
    """


class Lab:
    def __init__(self, name, kinds):
        self.name = name
        self.kinds = kinds
        self.eras = [0] * len(kinds)
        self.spaces = []

    def add(self, suffix):
        space = f"{self.name}-{suffix}"
        run("ip", "netns", "add", space)
        self.spaces.append(space)
        inside(space, forward)
        ip(space, "link set lo up")
        return space

    def build(self):
        """Every packet that crosses the public net goes through a TUN device once, since many kernels lack netem."""
        net = self.add("net")
        tun = inside(net, open_tun)
        ip(net, "link set far up txqueuelen 10000", "route add default dev far table 7")
        self.attach(net, self.add("pub"), 0)
        for i, kind in enumerate(self.kinds):
            router, home = self.add(f"r{i}"), self.add(f"h{i}")
            self.attach(net, router, i + 1)
            ip(router, f"link add lan type veth peer name eth0 netns {home}")
            ip(router, "addr add 192.168.1.1/24 dev lan", "link set lan up")
            ip(home, f"addr add {HOME}/24 dev eth0", "link set eth0 up", "route add default via 192.168.1.1")
            self.nft(i, rules(kind, 0))
        return tun

    def attach(self, net, space, number):
        own, gateway, port = f"203.0.113.{4 * number + 1}", f"203.0.113.{4 * number + 2}", f"p{number}"
        ip(net, f"link add {port} type veth peer name wan netns {space}", f"addr add {gateway}/30 dev {port}")
        ip(net, f"link set {port} up", f"rule add iif {port} table 7")
        ip(space, f"addr add {own}/30 dev wan", "link set wan up", f"route add default via {gateway}")

    def nft(self, home, text):
        run("ip", "netns", "exec", f"{self.name}-r{home}", "nft", "-f", "-", text=text)

    def obey(self, word, home, *more):
        home = int(home)
        if word == "forget":
            self.eras[home] += 1
            self.nft(home, rules(self.kinds[home], self.eras[home]))
            inside(f"{self.name}-r{home}", flush_conntrack)
        elif word == "narrow":
            chain = f"type filter hook forward priority -1; ip length > {int(more[0])} drop;"
            self.nft(home, f"table ip narrow {{ chain through {{ {chain} }}; }}")
        else:
            sys.exit(f"no such command: {word}")

    def remove(self):
        for space in self.spaces:
            pids = subprocess.run(["ip", "netns", "pids", space], capture_output=True, text=True, check=False).stdout
            for pid in pids.split():
                try:
                    os.kill(int(pid), signal.SIGKILL)
                except ProcessLookupError:
                    pass
            subprocess.run(["ip", "netns", "del", space], check=False)


def delay(tun, seconds, parent):
    queue = collections.deque()
    while os.getppid() == parent:
        wait = max(0.0, queue[0][0] - time.monotonic()) if queue else 1.0
        if select.select([tun], [], [], wait)[0]:
            try:
                for _ in range(64):
                    queue.append((time.monotonic() + seconds, os.read(tun, 2048)))
            except BlockingIOError:
                pass
        while queue and queue[0][0] <= time.monotonic():
            os.write(tun, queue.popleft()[1])


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    lab = Lab(sys.argv[1], sys.argv[3:])
    child = None
    try:
        tun, parent = lab.build(), os.getpid()
        child = os.fork()
        if child == 0:
            try:
                os.nice(-10)  # the public net does not wait for this machine's processors
            except OSError:
                pass
            try:
                delay(tun, float(sys.argv[2]) / 1000, parent)
            finally:
                os._exit(0)
        print("ready", flush=True)
        for line in sys.stdin:
            lab.obey(*line.split())
            print("done", flush=True)
    except OSError as failure:
        sys.exit(str(failure))
    finally:
        if child:
            os.kill(child, signal.SIGKILL)
        lab.remove()


if __name__ == "__main__":
    main()
