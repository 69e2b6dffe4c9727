#!/usr/bin/python3
"""Measures the CPU time that three nodes spend on a point read or write through CQL, and on the same through SQL.

    bench/cql.py build/cairn [--requests 20000] [--rounds 3]

Both get the same rows and the same load: prepared statements, one at a time on each of 64 connections, spread over the
nodes. CQL reads at QUORUM. Its INSERT overwrites, so SQL's has ON CONFLICT. A figure is the median of its rounds.
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import random
import socket
import statistics
import struct
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent / "tests/lib"))
from cluster import Cluster, Node  # noqa: E402
from dynamo import CONNECTIONS, KEYS, TEXT, Client, SqlClient, run  # noqa: E402

STARTUP, QUERY, PREPARE, EXECUTE = 1, 7, 9, 10
QUORUM = b"\0\4"
SCHEMA = [
    "CREATE KEYSPACE IF NOT EXISTS shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    "CREATE TABLE IF NOT EXISTS shop.items (id text PRIMARY KEY, hits bigint, body text)",
]
STATEMENTS = {
    "put": "INSERT INTO shop.items (id, hits, body) VALUES (?, 0, ?)",
    "get": "SELECT * FROM shop.items WHERE id = ?",
    "update": "UPDATE shop.items SET hits = 1 WHERE id = ?",
}


def sized(text: str) -> bytes:
    return struct.pack("!I", len(text)) + text.encode()


class CqlClient:
    def __init__(self, node: Node) -> None:
        self.socket = socket.create_connection((node.host, node.port))
        self.reader = self.socket.makefile("rb")
        self.reply = b""
        self.exchange(STARTUP, bytes(2))
        for text in SCHEMA:
            self.exchange(QUERY, sized(text) + QUORUM + b"\0")
        self.ids = {work: self.exchange(PREPARE, sized(text))[4:22] for work, text in STATEMENTS.items()}

    def post(self, opcode: int, body: bytes) -> None:
        self.socket.sendall(struct.pack("!BBHBI", 4, 0, 0, opcode, len(body)) + body)

    def exchange(self, opcode: int, body: bytes) -> bytes:
        self.post(opcode, body)
        self.receive()
        return self.reply

    def send(self, work: str, key: str) -> None:
        values = [key, TEXT] if work == "put" else [key]
        self.post(EXECUTE, self.ids[work] + QUORUM + struct.pack("!BH", 1, len(values)) + b"".join(map(sized, values)))

    def receive(self) -> None:
        opcode, length = struct.unpack("!4xBI", self.reader.read(9))
        self.reply = self.reader.read(length)
        assert opcode != 0, self.reply


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairn", type=Path)
    parser.add_argument("--requests", type=int, default=20_000, help="in each round")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    keys = [f"key-{number}" for number in range(min(KEYS, options.requests))]
    with Cluster(options.cairn, nodes=3) as cluster:
        nodes = [cluster.nodes[at % 3] for at in range(CONNECTIONS)]
        protocols: list[list[Client]] = [[SqlClient(node) for node in nodes], [CqlClient(node) for node in nodes]]
        cluster.wait_healthy()
        for clients in protocols:
            run(cluster, clients, "put", keys)
        print("| work | SQL | CQL | ratio |\n| --- | --- | --- | --- |")
        for work in STATEMENTS:
            rounds = [[run(cluster, clients, work, random.choices(keys, k=options.requests)) for clients in protocols]
                      for _ in range(options.rounds)]
            sql, cql = (statistics.median(costs[at] for costs in rounds) for at in range(2))
            print(f"| {work} | {sql:.0f} µs | {cql:.0f} µs | {cql / sql:.2f} |", flush=True)


if __name__ == "__main__":
    main()
