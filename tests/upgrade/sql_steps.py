"""Sends the text of a step `cairn sql` to a node with users, without starting the command.

Starting it costs more than most statements do, and only fixtures' projects have users.
"""
# SPDX-License-Identifier: Apache-2.0
import socket
import struct

from cluster import PATIENCE_SECONDS, Node
from scram import Scram


def sql_step(node: Node, database: str, text: str) -> tuple[str, str]:
    """Returns the SQLSTATE and the message of an error, or else '' and the rows and command tags of all statements."""
    def send(kind: bytes, body: bytes) -> None:
        peer.sendall(kind + struct.pack("!I", 4 + len(body)) + body)

    assert node.login is not None
    scram, lines, is_sent = Scram(*node.login), [], False
    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as peer, peer.makefile("rb") as stream:
        send(b"", f"\0\3\0\0user\0{node.login[0]}\0database\0{database}\0\0".encode())
        while True:
            kind, size = struct.unpack("!cI", stream.read(5))
            body = stream.read(size - 4)
            if kind == b"R" and body[3] == 10:  # AuthenticationSASL
                send(b"p", b"SCRAM-SHA-256\0" + struct.pack("!I", len(scram.first_message())) + scram.first_message())
            elif kind == b"R" and body[3] == 11:  # AuthenticationSASLContinue
                send(b"p", scram.final_message(body[4:]))
            elif kind == b"E":
                fields = {field[:1]: field[1:] for field in body.decode().split("\0")}
                return fields["C"], fields["M"]
            elif kind in (b"D", b"C"):
                lines.append(row_text(body) if kind == b"D" else body[:-1].decode())
            elif kind == b"Z" and not is_sent:
                send(b"Q", text.encode() + b"\0")
                is_sent = True
            elif kind == b"Z":
                return "", "\n".join(lines)


def row_text(row: bytes) -> str:
    values, position = [], 2
    while position < len(row):
        size, = struct.unpack_from("!i", row, position)
        start, position = position + 4, position + 4 + max(size, 0)
        values.append("NULL" if size < 0 else row[start:position].decode())
    return "|".join(values)
