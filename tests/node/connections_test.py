#!/usr/bin/python3
"""The front ends that share wire/connection.c bound what a client makes them hold, and outlive clients that vanish."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import socket
import struct
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import bson

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import PATIENCE_SECONDS, Cluster, wait_until  # noqa: E402

MIB = 1 << 20
LARGE = 15 * MIB  # a message that every protocol allows, and client-memory does not
STARTUP = b"\0\3\0\0user\0cairn\0\0"
QUERY = b"SELECT 'the answer'\0"
PING = b"\0" * 5 + bson.BSON.encode({"hello": 1, "$db": "admin"})
CQL_STARTUP = b"\0\1\0\x0bCQL_VERSION\0\0053.0.0"
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 0x41424344, -1)


class Protocol(NamedTuple):
    greeting: bytes
    request: bytes
    in_answer: bytes  # once in each
    large_header: bytes
    last_words: bytes = b""


PROTOCOLS = {
    "PostgreSQL": Protocol(struct.pack(">i", len(STARTUP) + 4) + STARTUP,
                           struct.pack(">ci", b"Q", len(QUERY) + 4) + QUERY,
                           b"the answer", struct.pack(">ci", b"Q", LARGE), b"C53200"),
    "MongoDB": Protocol(b"", struct.pack("<4i", len(PING) + 16, 1, 0, 2013) + PING, b"maxWireVersion",
                        struct.pack("<4i", LARGE, 1, 0, 2013)),
    "CQL": Protocol(struct.pack(">BBhBi", 4, 0, 0, 1, len(CQL_STARTUP)) + CQL_STARTUP,
                    struct.pack(">BBhBi", 4, 0, 1, 5, 0), b"PROTOCOL_VERSIONS",
                    struct.pack(">BBhBi", 4, 0, 1, 7, LARGE)),
    "Kafka": Protocol(b"", API_VERSIONS, b"ABCD", struct.pack(">i", LARGE)),
}


def read_answers(client, protocol, count):
    tail = b""
    while count > 0:
        data = client.recv(MIB)
        assert data, "the connection was closed"
        count -= (tail + data).count(protocol.in_answer)
        tail = (tail + data)[1 - len(protocol.in_answer):]


def connect(node, protocol):
    client = socket.create_connection((node.host, node.port), PATIENCE_SECONDS)
    client.sendall(protocol.greeting + protocol.request)
    read_answers(client, protocol, 1)
    return client


def flood(node, protocol):
    """Sends requests and reads nothing, until the node stops reading too. Returns the socket."""
    client = connect(node, protocol)
    requests, sent = memoryview(protocol.request * 10_000), 0
    client.settimeout(0.3)
    with contextlib.suppress(TimeoutError):
        while True:
            sent += client.send(requests[sent % len(requests):])
            assert sent < 100 * MIB, "the node reads without bound"
    return client


def check(node, protocol, pool):
    bystander, evicted = connect(node, protocol), node.metric("cairn_client_evicted_total")
    with connect(node, protocol) as greedy:
        with contextlib.suppress(ConnectionError):
            greedy.sendall(protocol.large_header + bytes(LARGE - 100))
        words = b""
        with contextlib.suppress(ConnectionResetError):
            while data := greedy.recv(MIB):
                words += data
        assert protocol.last_words in words, words
    flood(node, protocol).close()  # with requests under way
    sending = pool.submit(bystander.sendall, protocol.request * 5000)
    read_answers(bystander, protocol, 5000)
    sending.result()
    wait_until(lambda: node.metric("cairn_client_evicted_total") == evicted + 1, "only the large message was evicted")
    wait_until(lambda: node.metric("cairn_client_memory_bytes") == 0, "the memory is given back")


options = ("--value-max", "1MiB", "--client-memory", "8MiB", "--stop-grace", "0s")
with Cluster(sys.argv[1], 1, options) as cluster, ThreadPoolExecutor(1) as pool:
    node = cluster.nodes[0]
    for name, protocol in PROTOCOLS.items():
        print(name, flush=True)
        check(node, protocol, pool)
    busy = [connect(node, protocol) for protocol in PROTOCOLS.values()]
    for client, protocol in zip(busy, PROTOCOLS.values()):
        client.sendall(protocol.request * 2000)
    node.stop()
