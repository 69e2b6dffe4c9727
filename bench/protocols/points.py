"""Point reads and writes through a protocol, beside the same through SQL's prepared statements.

Both get the same rows and the same load: one request at a time on each of 64 connections, spread over three nodes.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import random
import socket
import struct
from dataclasses import dataclass
from typing import Callable, Protocol, Sequence

from cluster import Node
from figures import CPU_MICROSECONDS, Pair, Sample, Work
from rounds import Run, Stopwatch, System
from servers import Cairn

SETTINGS = ("--shards", "1", "--partitions", "4")
CONNECTIONS, KEYS = 64, 10_000
TEXT = "x" * 100
TABLE = "CREATE TABLE IF NOT EXISTS items (id text PRIMARY KEY, hits bigint, body text)"
STATEMENTS = {
    "put": "INSERT INTO items VALUES ($1, 0, $2) ON CONFLICT (id) DO UPDATE SET hits = 0, body = $2",
    "get": "SELECT * FROM items WHERE id = $1",
    "update": "UPDATE items SET hits = hits + 1 WHERE id = $1",
}
NAMES = {"put": "Insert that may overwrite", "get": "Consistent read of one row", "update": "Update"}


class Client(Protocol):
    def send(self, work: str, key: str) -> None: ...
    def receive(self) -> None: ...


class SqlClient:
    def __init__(self, node: Node) -> None:
        self.socket = socket.create_connection((node.host, node.port))
        self.reader = self.socket.makefile("rb")
        self.exchange(self.message(b"", struct.pack("!I", 3 << 16) + b"user\0bench\0database\0cairn\0\0"))
        self.exchange(self.message(b"Q", f"{TABLE}\0".encode()))
        for name, text in STATEMENTS.items():
            self.exchange(self.message(b"P", f"{name}\0{text}\0\0\0".encode()) + self.message(b"S", b""))

    @staticmethod
    def message(kind: bytes, body: bytes) -> bytes:
        return kind + struct.pack("!I", len(body) + 4) + body

    def exchange(self, messages: bytes) -> None:
        self.socket.sendall(messages)
        self.receive()

    def send(self, work: str, key: str) -> None:
        values = [key, TEXT] if work == "put" else [key]
        bind = f"\0{work}\0".encode() + struct.pack("!HH", 0, len(values))
        bind += b"".join(struct.pack("!I", len(value)) + value.encode() for value in values) + b"\0\0"
        self.socket.sendall(self.message(b"B", bind) + self.message(b"E", bytes(5)) + self.message(b"S", b""))

    def receive(self) -> None:
        kind = b""
        while kind != b"Z":
            kind, length = struct.unpack("!cI", self.reader.read(5))
            body = self.reader.read(length - 4)
            assert kind != b"E", body


@dataclass
class Connected(System):
    clients: Sequence[Client] = ()


def connected(name: str, ours: Cairn, connect: Callable[[Node], Client]) -> Connected:
    return Connected(name, ours.ports, ours.pids, [connect(ours.cluster.nodes[at % 3]) for at in range(CONNECTIONS)])


def request(system: Connected, work: str, keys: list[str]) -> Sample:
    with Stopwatch(system) as watch:
        for first in range(0, len(keys), CONNECTIONS):
            share = list(zip(system.clients, keys[first:first + CONNECTIONS]))
            for client, key in share:
                client.send(work, key)
            for client, _ in share:
                client.receive()
    return watch.cost(len(keys))


def compare(run: Run, options: argparse.Namespace, systems: Sequence[Connected]) -> None:
    """Each beside the last."""
    keys = [f"key-{number}" for number in range(min(KEYS, options.requests))]
    pairs = tuple(Pair(system.name, systems[-1].name) for system in systems[:-1])
    for system in systems:
        request(system, "put", keys)
    for work, name in NAMES.items():
        run.compare(Work(name, CPU_MICROSECONDS, pairs=pairs), systems,
                    lambda system: request(system, work, random.choices(keys, k=options.requests)))
