"""A client of PostgreSQL's protocol that sends the messages that it is told to. A message is its type and its body."""
# SPDX-License-Identifier: Apache-2.0
import socket
import struct
from typing import Sequence

from cluster import PATIENCE_SECONDS


class Wire:
    def __init__(self, port: int, user: str = "cairn", **settings: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE_SECONDS)
        self.input = self.socket.makefile("rb")
        pairs = {"user": user, "database": "cairn", **settings}.items()
        body = struct.pack("!I", 3 << 16) + "".join(f"{name}\0{value}\0" for name, value in pairs).encode() + b"\0"
        self.socket.sendall(struct.pack("!I", len(body) + 4) + body)
        self.answers()

    def send(self, *messages: bytes) -> None:
        self.socket.sendall(b"".join(text[:1] + struct.pack("!I", len(text) + 3) + text[1:] for text in messages))

    def messages(self, last: str = "Z") -> list[tuple[str, bytes]]:
        """The types and bodies of the messages up to `last`."""
        found = []
        while head := self.input.read(5):
            found.append((chr(head[0]), self.input.read(struct.unpack("!I", head[1:])[0] - 4)))
            if chr(head[0]) == last:
                break
        return found

    def answers(self, last: str = "Z") -> str:
        """Only their types, each error followed by its SQLSTATE."""
        return "".join(kind + (f"({body.split(bytes(1))[2][1:].decode()})" if kind == "E" else "")
                       for kind, body in self.messages(last))

    def close(self) -> None:
        self.input.close()
        self.socket.close()


def query(text: bytes) -> bytes:
    return b"Q" + text + b"\0"


def parse(name: bytes, text: bytes) -> bytes:
    return b"P" + name + b"\0" + text + b"\0\0\0"


def bind(portal: bytes, name: bytes, values: Sequence[bytes] = (), binary: bool = False) -> bytes:
    """`binary` is the format of the values and of the result."""
    formats = struct.pack("!hh", 1, binary)
    given = struct.pack("!h", len(values)) + b"".join(struct.pack("!I", len(value)) + value for value in values)
    return b"B" + portal + b"\0" + name + b"\0" + formats + given + formats


def execute(portal: bytes, rows: int = 0) -> bytes:
    return b"E" + portal + b"\0" + struct.pack("!I", rows)
