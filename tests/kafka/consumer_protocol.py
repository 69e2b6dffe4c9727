"""A member of Kafka's consumer protocol that sends single requests. kafka-python lacks these calls."""
# SPDX-License-Identifier: Apache-2.0
import io
import struct
from typing import Any, Callable, Sequence, TypeVar

from cluster import wait_until
from kafka_client import PASSING_ERRORS, Connection

HEARTBEAT, DESCRIBE = 68, 69
LEAVES, PAUSES = -1, -2
NO_TAGS = b"\0"
T = TypeVar("T")
Partitions = set[tuple[bytes, int]]  # a topic's id and a number


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([128 | number & 127]) + varint(number >> 7)


def text(value: str | None) -> bytes:
    return b"\0" if value is None else varint(len(value) + 1) + value.encode()


def array(items: Sequence[bytes] | None) -> bytes:
    return b"\0" if items is None else varint(len(items) + 1) + b"".join(items)


def texts(values: Sequence[str] | None) -> bytes:
    return array(None if values is None else [text(value) for value in values])


def int32(number: int) -> bytes:
    return struct.pack(">i", number)


class Response(io.BytesIO):
    def number(self, size: int) -> int:
        return int.from_bytes(self.read(size), "big", signed=True)

    def varint(self) -> int:
        byte, = self.read(1)
        return byte if byte < 128 else byte - 128 + 128 * self.varint()

    def text(self) -> str | None:
        length = self.varint()
        return self.read(length - 1).decode() if length else None

    def array(self, read_item: Callable[[], T]) -> list[T]:
        return [read_item() for _ in range(self.varint() - 1)]

    def ended(self, fields: T) -> T:
        """Takes the tagged fields that follow the fields of a struct."""
        assert self.read(1) == NO_TAGS
        return fields

    def assignment(self, with_names: bool) -> list[tuple[Any, int]]:
        topics = self.array(lambda: self.ended(
            (self.read(16), self.text() if with_names else None, self.array(lambda: self.number(4)))))
        return self.ended([(name or topic_id, number) for topic_id, name, numbers in topics for number in numbers])


def ask(client: Connection, call: int, version: int, *fields: bytes) -> Response:
    """The response is positioned after its throttle time."""
    client.send_body(call, version, NO_TAGS + b"".join(fields) + NO_TAGS)
    return Response((client.receive_body() or b"")[5:])


def until_served(attempt: Callable[[], int]) -> int:
    return wait_until(lambda: [error for error in [attempt()] if error not in PASSING_ERRORS], "the group answers")[0]


class Member:
    def __init__(self, client: Connection, group: str, name: str, instance: str | None = None) -> None:
        self.client, self.group, self.name, self.instance = client, group, name, instance
        self.epoch = self.interval_ms = 0
        self.assigned: Partitions = set()
        self.why: str | None = None

    def heartbeat(self, topics: Sequence[str] | None = None, pattern: str | None = None, assignor: str | None = None,
                  owned: Partitions | None = None, epoch: int | None = None, timeout_ms: int = 60000,
                  version: int = 1) -> int:
        """Returns the error code."""
        listed = None if owned is None else [topic + array([int32(number)]) + NO_TAGS for topic, number in owned]

        def attempt() -> int:
            answer = ask(self.client, HEARTBEAT, version, text(self.group), text(self.name),
                         int32(self.epoch if epoch is None else epoch), text(self.instance), text(None),
                         int32(timeout_ms), texts(topics), text(pattern) * version, text(assignor), array(listed))
            error, self.why, name = answer.number(2), answer.text(), answer.text()
            new_epoch, self.interval_ms = answer.number(4), answer.number(4)
            assigned = answer.assignment(False) if answer.number(1) == 1 else []
            assert answer.read() == NO_TAGS
            if error == 0:
                self.name, self.epoch, self.assigned = name or "", new_epoch, set(assigned)
            return error
        return until_served(attempt)

    def commit(self, topic: str, partition: int, offset: int, epoch: int | None = None) -> int:
        committed = int32(partition) + struct.pack(">qi", offset, -1) + text("") + NO_TAGS
        fields = (text(self.group), int32(self.epoch if epoch is None else epoch), text(self.name), text(self.instance),
                  array([text(topic) + array([committed]) + NO_TAGS]))
        return until_served(lambda: int.from_bytes(ask(self.client, 8, 9, *fields).read()[-5:-3], "big"))

    def fetch_offsets(self, epoch: int) -> int:
        asked = text(self.group) + text(self.name) + int32(epoch) + array(None) + NO_TAGS
        return until_served(lambda: int.from_bytes(ask(self.client, 9, 9, array([asked]), b"\0").read()[-4:-2], "big"))


def settle(*members: Member) -> None:
    """Each lets go of what it is told to, until all partitions are where they belong."""
    for _ in range(3):
        for member in members:
            assert member.heartbeat(owned=member.assigned) == 0


def describe(client: Connection, group: str, version: int = 1) -> dict[str, Any]:
    def member() -> tuple[str | None, dict[str, Any]]:
        name = answer.text()
        fields = {"instance": answer.text(), "rack": answer.text(), "epoch": answer.number(4), "client": answer.text(),
                  "host": answer.text(), "topics": answer.array(answer.text), "pattern": answer.text(),
                  "assigned": sorted(answer.assignment(True)), "target": sorted(answer.assignment(True))}
        assert answer.read(version) == b"\1" * version
        return name, answer.ended(fields)

    answer = ask(client, DESCRIBE, version, texts([group]), b"\0")
    described, = answer.array(lambda: answer.ended({
        "error": answer.number(2), "why": answer.text(), "id": answer.text(), "state": answer.text(),
        "epochs": (answer.number(4), answer.number(4)), "assignor": answer.text(),
        "members": dict(answer.array(member)), "operations": answer.number(4)}))
    assert answer.read() == NO_TAGS
    return described


def list_groups(client: Connection, *types: str) -> dict[str | None, tuple[str | None, ...]]:
    """The protocol type, state and type of each group that this node coordinates."""
    answer = ask(client, 16, 5, texts([]), texts(types))
    assert answer.number(2) == 0
    return dict(answer.array(lambda: answer.ended((answer.text(), (answer.text(), answer.text(), answer.text())))))
