"""A load generator for MongoDB's protocol. It encodes its messages once."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import os
import random
import select
import socket
import struct
import time
from collections.abc import Iterator
from typing import Any

import bson
from figures import Sample
from mongod import connect
from rounds import Failed, Stopwatch, System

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


def requests(system: System, workload: str, keys: Iterator[int], count: int, seconds: int,
             rests: bool = True) -> Sample:
    """By `count` clients, which are spread over the system's ports."""
    command, expected = WORKLOADS[workload]
    clients, answered = {}, 0
    with select.epoll() as poll:
        for number in range(count):
            client = Client(system.ports[number % len(system.ports)], command)
            clients[client.socket.fileno()] = client
            poll.register(client.socket, select.EPOLLIN)
        with Stopwatch(system, rests) as watch:
            end = time.monotonic() + seconds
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


def updates(system: System) -> int:
    """How many the documents have had."""
    with connect(system.port) as client:
        return int(next(client.bench.people.aggregate([{"$group": {"_id": 0, "all": {"$sum": "$visits"}}}]))["all"])
