"""A transactional producer that sends single requests. kafka-python lacks these calls."""
# SPDX-License-Identifier: Apache-2.0
import struct

from cluster import wait_until
from kafka.protocol.offset import OffsetRequest
from kafka.protocol.produce import ProduceRequest
from kafka_client import PASSING_ERRORS, Connection, batch

SEND_AGAIN, OLD_EPOCH, WRONG_STATE, UNSTABLE, FENCED = 14, 47, 48, 88, 90
HOUR_MS = 3600000
Field = str | int | bytes


def pack(*fields: Field) -> bytes:
    """Texts, 32-bit numbers and bytes."""
    return b"".join(struct.pack(">h", len(field)) + field.encode() if isinstance(field, str) else
                    struct.pack(">i", field) if isinstance(field, int) else field for field in fields)


def compact(text: str) -> bytes:
    return bytes([len(text) + 1]) + text.encode()


def ask(client: Connection, call: int, version: int, *fields: Field, error_at: int = -2) -> tuple[int, bytes]:
    """Returns the error code and the response."""
    def attempt() -> list[tuple[int, bytes]]:
        client.send_body(call, version, pack(*fields))
        body = client.receive_body() or b""
        error, = struct.unpack_from(">h", body, error_at)
        return [] if error in PASSING_ERRORS else [(error, body)]
    return wait_until(attempt, "the coordinator answers")[0]


def stable_end(client: Connection, topic: str) -> int:
    return int(client.partition_of(OffsetRequest[2](-1, 1, [(topic, [(0, -1)])]))[2])


def stable_offset(client: Connection, group: str, topic: str) -> tuple[int, int]:
    """The error code, and the offset that the group has committed in partition 0."""
    error, body = ask(client, 9, 7, b"\0", compact(group), b"\2", compact(topic), b"\2", 0, b"\0\1\0", error_at=-7)
    return error, struct.unpack_from(">q", body, 12 + len(topic))[0]


def list_transactions(client: Connection, state: str) -> bytes:
    return ask(client, 66, 0, b"\0\2", compact(state), b"\1\0", error_at=5)[1]


def describe_transaction(client: Connection, name: str) -> tuple[int, bytes]:
    return ask(client, 65, 0, b"\0\2", compact(name), b"\0", error_at=6)


class Writer:
    """Its methods return error codes."""

    def __init__(self, client: Connection, name: str, timeout_ms: int = HOUR_MS) -> None:
        self.client, self.name = client, name
        self.sequences: dict[tuple[str, int], int] = {}
        self.error, body = ask(client, 22, 0, name, timeout_ms, error_at=4)
        self.producer = body[6:]

    def add(self, topic: str, partition: int = 0) -> int:
        return ask(self.client, 24, 2, self.name, self.producer, 1, topic, 1, partition)[0]

    def append(self, topic: str, value: str, key: bytes | None = None, partition: int = 0) -> int:
        number, epoch = struct.unpack(">qh", self.producer)
        sequence = self.sequences.get((topic, partition), 0)
        records = batch([(key, value.encode())], producer=(number, epoch, sequence), transactional=True)
        error = self.client.partition_of(ProduceRequest[3](self.name, -1, 0, [(topic, [(partition, records)])]))[0]
        self.sequences[topic, partition] = sequence + (error == 0)
        return int(error)

    def write(self, topic: str, value: str, key: bytes | None = None, partition: int = 0) -> int:
        return self.add(topic, partition) or self.append(topic, value, key, partition)

    def send_offset(self, group: str, topic: str, offset: int, through: Connection | None = None) -> int:
        return (ask(self.client, 25, 2, self.name, self.producer, group)[0] or
                ask(through or self.client, 28, 0, self.name, group, self.producer, 1, topic, 1, 0, 0, offset, "")[0])

    def end(self, commits: bool, through: Connection | None = None) -> int:
        return ask(through or self.client, 26, 2, self.name, self.producer, bytes([commits]))[0]
