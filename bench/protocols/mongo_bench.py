"""Inserts, finds and updates through MongoDB's protocol, beside a replica set of three members.

Writes are retryable, as drivers send them, and wait for the journals of a majority. Reads are MongoDB's default ones
from the primary, and Cairn's linearizable ones. MongoDB's clients all use the primary, and Cairn's are spread over its
three nodes, as a driver does with each. Messages are encoded once, as a driver would take more processor time than the
servers. --seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-pymongo
import argparse
import itertools
import os
import random
import select
import socket
import struct
import time
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import bson
from figures import Sample, Work
from mongod import connect, replica_set
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import cairn, conda_programs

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
            raise Failed(f"a request failed: {bson.decode(reply[21:]) if reply else 'the connection was closed'}")


def requests(system: System, workload: str, keys: Iterator[int], options: argparse.Namespace) -> Sample:
    command, expected = WORKLOADS[workload]
    clients, answered = {}, 0
    with select.epoll() as poll:
        for number in range(options.clients):
            client = Client(system.ports[number % len(system.ports)], command)
            clients[client.socket.fileno()] = client
            poll.register(client.socket, select.EPOLLIN)
        with Stopwatch(system) as watch:
            end = time.monotonic() + options.seconds
            for client in clients.values():
                client.send(next(keys))
            while clients:
                goes_on = time.monotonic() < end
                for descriptor, _ in poll.poll():
                    clients[descriptor].receive(expected)
                    answered += 1
                    if goes_on:
                        clients[descriptor].send(next(keys))
                    else:
                        clients.pop(descriptor).socket.close()
    return watch.rate(answered)


def keys_of(workload: str, documents: int) -> Iterator[int]:
    if workload == "insert":
        return itertools.count(documents)
    return itertools.cycle(random.Random(1).sample(range(documents), documents))


def fill(system: System, documents: int) -> None:
    with connect(system.port, w=3) as client:
        client.bench.people.create_index("account")
        for first in range(0, documents, 1000):
            keys = [bson.Int64(key) for key in range(first, min(first + 1000, documents))]
            client.bench.people.insert_many([{"_id": key, "account": key, **FIELDS} for key in keys])


def main() -> None:
    parser = arguments(__doc__, rounds=4, seconds=2, clients=64, documents=30_000)
    parser.add_argument("--workloads", nargs="+", choices=list(WORKLOADS), default=list(WORKLOADS))
    parser.add_argument("--serve", default="", help="options of Cairn's nodes")
    parser.add_argument("--alone", action="store_true", help="leaves MongoDB out")
    options = parser.parse_args()
    with Run(options, "alone" * options.alone) as run, ExitStack() as stack:
        systems: list[System] = [stack.enter_context(cairn(3, options.serve.split()))]
        if not options.alone:
            if "CAIRN_MONGOD" not in os.environ:
                os.environ["CAIRN_MONGOD"] = str(conda_programs("mongodb", "mongodb=8") / "mongod")
            members = stack.enter_context(replica_set(3, "--wiredTigerCacheSizeGB", "0.5"))
            systems.append(System("MongoDB", [members[0][0]], lambda: [pid for _, pid in members]))
            with connect(members[0][0]) as client:
                run.note(f"Version: MongoDB {client.server_info()['version']}.")
        for system in systems:
            fill(system, options.documents)
        for workload in options.workloads:
            keys = {system.name: keys_of(workload, options.documents) for system in systems}
            run.compare(Work(workload.capitalize(), target=2 if workload == "insert" else 1), systems,
                        lambda system: requests(system, workload, keys[system.name], options))


if __name__ == "__main__":
    main()
