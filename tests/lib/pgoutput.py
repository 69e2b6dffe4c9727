"""Reads a replication slot of Cairn or of PostgreSQL."""
# SPDX-License-Identifier: Apache-2.0
import select
import struct
import time
from collections.abc import Iterator
from typing import Any

import psycopg2
import psycopg2.extras


def replication(port: int, database: str = "cairn") -> Any:
    return psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname=database,
                            connection_factory=psycopg2.extras.LogicalReplicationConnection).cursor()


def follow(port: int, slot: str, publication: str, database: str = "cairn", lsn: int = 0, **options: str) -> Any:
    cursor = replication(port, database)
    cursor.start_replication(slot, start_lsn=lsn,
                             options={"proto_version": "1", "publication_names": publication, **options})
    return cursor


def raw_messages(cursor: Any, commits: int) -> Iterator[tuple[int, bytes]]:
    """The LSN and the bytes of each message of the next transactions. It confirms nothing."""
    deadline = time.monotonic() + 120
    while commits:
        assert time.monotonic() < deadline, f"{commits} transactions have not come"
        message = cursor.read_message()
        if message is None:
            select.select([cursor], [], [], 1)
            continue
        commits -= message.payload[:1] == b"C"
        yield message.data_start, message.payload


def messages(cursor: Any, commits: int) -> list[Any]:
    """The next transactions, without what differs between servers: positions, times and oids. It confirms them."""
    names = {}
    found: list[Any] = []
    for lsn, payload in raw_messages(cursor, commits):
        kind, body = payload[:1], payload[1:]
        if kind == b"R":
            names[body[:4]] = body[4:]
        elif kind in b"IUD":
            found.append((kind, names[body[:4]], body[4:]))
        elif kind == b"T":
            count, options = struct.unpack_from("!IB", body)
            found.append((kind, options, sorted(names[body[5 + 4 * i:9 + 4 * i]] for i in range(count))))
        elif kind == b"M":
            found.append((kind, body[0], body[9:]))
        elif kind == b"C":
            found.append(kind)
            cursor.send_feedback(flush_lsn=lsn, force=True)
    return found
