"""The nodes' CPU time for a read at each level of consistency, and what receipts add.

1,000 keys are read through each node in turn. The nodes must have --idle-poll 0s, or their waiting is counted.
"""
# SPDX-License-Identifier: Apache-2.0
import socket
from typing import Sequence

from figures import CPU_MICROSECONDS, Pair, Sample, Work
from rounds import Failed, Run, Stopwatch, System

KEYS, READS = 1000, 960  # short rounds, and many
RECEIPT_BYTES = 64  # of one in RESP3. The kind "with padding" has values that are so much longer instead
VALUE = b"v" * 64
LEVELS = ("strong", "strong:near", "bounded:1s", "bounded:100entries", "session", "monotonic", "eventual", "weak")
# The commands with which a connection of each kind begins.
KINDS = {
    **{level: [f"CONSISTENCY {level}"] for level in LEVELS},
    "eventual, with receipts": ["CONSISTENCY eventual", "RECEIPT ON"],
    "eventual, RESP3": ["HELLO 3", "CONSISTENCY eventual"],
    "eventual, RESP3, with receipts": ["HELLO 3", "CONSISTENCY eventual", "RECEIPT ON"],
    "eventual, RESP3, with padding": ["HELLO 3", "CONSISTENCY eventual"],
    "strong, RESP3": ["HELLO 3"],
    "strong, RESP3, with receipts": ["HELLO 3", "RECEIPT ON"],
}


def receive(connection: socket.socket) -> bytes:
    data = connection.recv(1 << 20)
    if not data or data.startswith(b"-") or b"\r\n-" in data:
        raise Failed(f"a request failed: {data[-200:]!r}")
    return data


def connect(port: int, commands: Sequence[str]) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for command in commands:
        connection.sendall(command.encode() + b"\r\n")
        receive(connection)
    return connection


def read_keys(connection: socket.socket, prefix: bytes, start: int, count: int, depth: int) -> None:
    for at in range(start, start + count, depth):
        connection.sendall(b"".join(b"GET %s:%d\r\n" % (prefix, (at + i) * 7919 % KEYS) for i in range(depth)))
        replies = b""
        while replies.count(VALUE + b"\r\n") < depth:
            replies += receive(connection)


def compare(run: Run, ours: System, rounds: int, depth: int) -> None:
    def measure(kind: System, number: int) -> Sample:
        count = READS // len(ours.ports)
        with Stopwatch(kind, rests=False) as watch:
            for connection in connections[kind.name]:
                read_keys(connection, b"pad" if kind.name.endswith("padding") else b"key", number * count, count, depth)
        return watch.cost(READS)

    connect(ours.port, [f"SET {prefix}:{i} {'p' * pad}{VALUE.decode()}"
                        for i in range(KEYS) for prefix, pad in (("key", 0), ("pad", RECEIPT_BYTES))]).close()
    connections = {kind: [connect(port, commands) for port in ours.ports] for kind, commands in KINDS.items()}
    kinds = [ours.named(kind) for kind in KINDS]
    pairs = tuple(Pair(kind, kind.partition(", with ")[0] if ", with " in kind else "strong")
                  for kind in KINDS if kind != "strong")
    work = Work(f"A read, {depth} deep", CPU_MICROSECONDS, pairs=pairs, table="levels")
    for kind in kinds:  # warms up
        measure(kind, 0)
    for number in range(1, rounds + 1):
        run.take_turns(work, kinds, lambda kind: measure(kind, number))
