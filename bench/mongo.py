#!/usr/bin/python3
"""Inserts, finds and updates through MongoDB's protocol: three Cairn nodes beside a three-member MongoDB replica set.

Writes are retryable, as drivers send them, and wait for the journals of a majority. Reads are MongoDB's default ones
from the primary, and Cairn's linearizable ones. The systems run one after the other. MongoDB's clients all use the
primary, and Cairn's are spread over its nodes, as a driver does with each. Messages are encoded once, as a driver would
take more processor time than the servers.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import itertools
import os
import random
import select
import socket
import struct
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import bson

sys.path[:0] = [str(Path(__file__).resolve().parent.parent / "tests" / folder) for folder in ("lib", "mongo")]
from cluster import Cluster  # noqa: E402
from mongod import connect, replica_set  # noqa: E402

KEY, NUMBER = bson.Int64(0x1111111111111111), bson.Int64(0x2222222222222222)  # replaced in each message
WRITE = {"txnNumber": NUMBER, "writeConcern": {"w": "majority", "j": True}}
FIELDS = {"name": "a customer's name", "text": "x" * 200, "visits": 0, "tags": ["new", "retail"]}
# Each has the command, and what a right reply contains.
WORKLOADS: dict[str, tuple[dict[str, Any], bytes]] = {
    "find by _id": ({"find": "people", "filter": {"_id": KEY}, "limit": 1, "singleBatch": True}, b"retail"),
    "indexed find": ({"find": "people", "filter": {"account": KEY}}, b"retail"),
    "update": ({"update": "people", "updates": [{"q": {"_id": KEY}, "u": {"$inc": {"visits": 1}}}], **WRITE},
               b"nModified\0\1\0\0\0"),
    "insert": ({"insert": "people", "documents": [{"_id": KEY, "account": KEY, **FIELDS}], **WRITE},
               b"\x10n\0\1\0\0\0"),
}


class Client:
    def __init__(self, port: int, command: dict[str, Any]) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        body = bson.encode({**command, "lsid": {"id": bson.Binary(os.urandom(16), 4)}, "$db": "bench"})
        self.message = struct.pack("<iiiiIB", 21 + len(body), 1, 0, 2013, 0, 0) + body
        self.number = 0

    def send(self, key: int) -> None:
        self.number += 1
        self.socket.sendall(self.message.replace(b"\x11" * 8, key.to_bytes(8, "little"))
                            .replace(b"\x22" * 8, self.number.to_bytes(8, "little")))

    def receive(self, expected: bytes) -> None:
        reply = self.socket.recv(4096)
        while reply and len(reply) < max(int.from_bytes(reply[:4], "little"), 4):
            reply += self.socket.recv(4096)
        if expected not in reply or b"errmsg" in reply:
            sys.exit(f"a request failed: {bson.decode(reply[21:]) if reply else 'the connection was closed'}")


def processor_seconds(pids: list[int]) -> float:
    fields = [Path(f"/proc/{pid}/stat").read_text().rsplit(")")[-1].split() for pid in pids]
    return sum(int(row[11]) + int(row[12]) for row in fields) / os.sysconf("SC_CLK_TCK")


def run(workload: str, ports: list[int], pids: list[int], options: argparse.Namespace) -> tuple[float, float]:
    """Returns requests a second, and the servers' processor time for each in microseconds."""
    command, expected = WORKLOADS[workload]
    keys: Iterator[int] = itertools.cycle(random.Random(1).sample(range(options.documents), options.documents))
    if workload == "insert":
        keys = itertools.count(options.documents)
    clients = {}
    with select.epoll() as poll:
        for number in range(options.clients):
            client = Client(ports[number % len(ports)], command)
            clients[client.socket.fileno()] = client
            poll.register(client.socket, select.EPOLLIN)
        began, used, answered = time.monotonic(), processor_seconds(pids), 0
        for client in clients.values():
            client.send(next(keys))
        while clients:
            goes_on = time.monotonic() < began + options.seconds
            for descriptor, _ in poll.poll():
                clients[descriptor].receive(expected)
                answered += 1
                if goes_on:
                    clients[descriptor].send(next(keys))
                else:
                    clients.pop(descriptor).socket.close()
    return answered / (time.monotonic() - began), (processor_seconds(pids) - used) / answered * 1e6


@contextmanager
def cairn(options: argparse.Namespace) -> Iterator[tuple[list[int], list[int]]]:
    with Cluster(options.cairn, 3, options.serve.split()) as cluster:
        yield [node.port for node in cluster.nodes], [node.process.pid for node in cluster.nodes if node.process]


@contextmanager
def mongodb(options: argparse.Namespace) -> Iterator[tuple[list[int], list[int]]]:
    with replica_set(3, "--wiredTigerCacheSizeGB", "0.5") as servers:
        yield [servers[0][0]], [pid for _, pid in servers]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cairn")
    parser.add_argument("--seconds", type=float, default=15, help="of each workload")
    parser.add_argument("--clients", type=int, default=64)
    parser.add_argument("--documents", type=int, default=100_000)
    parser.add_argument("--workloads", nargs="+", choices=list(WORKLOADS), default=list(WORKLOADS))
    parser.add_argument("--serve", default="", help="options of Cairn's nodes")
    parser.add_argument("--alone", action="store_true", help="leaves MongoDB out")
    options = parser.parse_args()
    theirs: dict[str, float] = {}
    for name, system in [("MongoDB", mongodb), ("Cairn", cairn)][options.alone:]:
        with system(options) as (ports, pids), connect(ports[0], w=3) as client:
            client.bench.people.create_index("account")
            for first in range(0, options.documents, 1000):
                keys = [bson.Int64(key) for key in range(first, min(first + 1000, options.documents))]
                client.bench.people.insert_many([{"_id": key, "account": key, **FIELDS} for key in keys])
            for workload in options.workloads:
                rate, microseconds = run(workload, ports, pids, options)
                ratio = f"  {rate / theirs[workload]:.2f} times MongoDB" if workload in theirs else ""
                theirs[workload] = rate
                print(f"{name:8}{workload:14}{rate:9,.0f}/s {microseconds:7.0f} µs of server CPU{ratio}", flush=True)


if __name__ == "__main__":
    main()
