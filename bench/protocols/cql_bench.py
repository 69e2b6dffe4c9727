"""The nodes' CPU time for a point read or write through CQL, beside the same through SQL.

CQL reads at QUORUM. Its INSERT overwrites, so SQL's has ON CONFLICT. --requests are those of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
import socket
import struct

from cluster import Node
from points import SETTINGS, TEXT, SqlClient, compare, connected
from rounds import Run, arguments
from servers import cairn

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
    options = arguments(__doc__, requests=10_000).parse_args()
    with Run(options) as run, cairn(3, SETTINGS) as ours:
        systems = [connected("CQL", ours, CqlClient), connected("SQL", ours, SqlClient)]
        ours.cluster.wait_healthy()
        compare(run, options, systems)


if __name__ == "__main__":
    main()
