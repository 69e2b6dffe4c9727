"""Hosts in network namespaces, joined by a relay that delays and drops packets. It needs root.

    with Network(hosts=3, delay_us=1000, loss=0.001) as network, ClusterOnHosts(binary, network.hosts) as cluster: …

The calling thread, and all that it starts, becomes one more host until the block ends. No route leads outside. The
namespaces have no names, so they end with their processes. TCP sees the losses, and retransmits.
"""
# SPDX-License-Identifier: Apache-2.0
import ctypes
import fcntl
import os
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Iterator, Sequence

from cluster import Cluster, Node, free_port

CLONE_NEWNET, TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x40000000, 0x400454CA, 0x1, 0x1000
OWN_NAMESPACE = "/proc/thread-self/ns/net"
LIBC = ctypes.CDLL(None, use_errno=True)
NEEDS = "network namespaces need root and /dev/net/tun"


def is_possible() -> bool:
    return os.access("/dev/net/tun", os.W_OK) and subprocess.run(["unshare", "--net", "true"]).returncode == 0


def skip_unless_possible() -> None:
    if not is_possible():
        print(f"skipped: {NEEDS}")
        sys.exit(77)


def checked(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextmanager
def namespace_restored() -> Iterator[None]:
    with open(OWN_NAMESPACE) as before:
        try:
            yield
        finally:
            checked(LIBC.setns(before.fileno(), CLONE_NEWNET))


class Host:
    def __init__(self, number: int) -> None:
        self.ip = f"192.0.2.{number}"
        with namespace_restored():
            checked(LIBC.unshare(CLONE_NEWNET))
            self.namespace = os.open(OWN_NAMESPACE, os.O_RDONLY)
            self.device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            fcntl.ioctl(self.device, TUNSETIFF, struct.pack("16sH22x", b"eth0", IFF_TUN | IFF_NO_PI))
        self.configure("link set lo up\nlink set eth0 mtu 9000 txqueuelen 10000 up")
        self.connect()

    @contextmanager
    def entered(self) -> Iterator[None]:
        """The sockets and processes that this thread creates in the block are on this host."""
        with namespace_restored():
            checked(LIBC.setns(self.namespace, CLONE_NEWNET))
            yield

    def configure(self, commands: str) -> None:
        with self.entered():
            subprocess.run(["ip", "-batch", "-"], input=commands + "\n", text=True, check=True)

    def connect(self) -> None:
        self.configure(f"address replace {self.ip}/24 dev eth0")

    def disconnect(self) -> None:
        """Packets for it vanish: no connection is refused or reset."""
        self.configure("address flush dev eth0")


class Network(ExitStack):
    def __init__(self, hosts: int, delay_us: int, loss: float = 0) -> None:
        """Each packet is delayed, so a round trip takes twice `delay_us`."""
        super().__init__()
        self.own, *self.hosts = everyone = [Host(number) for number in range(1, hosts + 2)]
        devices = [host.device for host in everyone]
        for descriptor in devices + [host.namespace for host in everyone]:
            self.callback(os.close, descriptor)
        program = Path(self.enter_context(tempfile.TemporaryDirectory()), "packet_relay")
        source = Path(__file__).with_name("packet_relay.c")
        subprocess.run(["cc", "-O2", "-D_GNU_SOURCE", "-o", program, source], check=True)
        self.relay = self.enter_context(subprocess.Popen(list(map(str, [program, delay_us, loss, *devices])), bufsize=0,
                                                         pass_fds=devices, stdin=subprocess.PIPE,
                                                         stdout=subprocess.PIPE))
        os.setpriority(os.PRIO_PROCESS, self.relay.pid, -10)  # a wire does not wait for a core
        self.enter_context(self.own.entered())

    def packets(self) -> tuple[int, int]:
        """How many were carried, and how many dropped."""
        assert self.relay.stdin and self.relay.stdout
        self.relay.stdin.write(b"?")
        carried, dropped = map(int, self.relay.stdout.readline().split())
        return carried, dropped

    def round_trip_ms(self) -> float:
        """The median time that a host takes to refuse a connection."""
        def once() -> float:
            with socket.socket() as probe:
                began = time.perf_counter()
                probe.connect_ex((self.hosts[0].ip, 1))
                return 1000 * (time.perf_counter() - began)

        return statistics.median(once() for _ in range(51))


class NodeOnHost(Node):
    machine: Host

    def start(self) -> None:
        is_new = not self.directory.exists()
        with self.machine.entered():
            super().start()
        if is_new and "--join" not in self.options:
            self.found_cluster()


class ClusterOnHosts(Cluster):
    """A node on each host, without TLS."""

    def __init__(self, binary: str | Path, hosts: Sequence[Host], options: Sequence[str] = ()) -> None:
        super().__init__(binary, len(hosts), ["--insecure", *options], aged=False)
        self.hosts = hosts

    def new_node(self, address: str | None = None) -> Node:
        host = self.hosts[len(self.nodes)]
        plain = super().new_node(address or f"{host.ip}:{free_port()}")
        self.nodes[-1] = node = NodeOnHost(plain.binary, plain.directory, plain.options, plain.address)
        node.machine, node.settings = host, plain.settings
        return node
