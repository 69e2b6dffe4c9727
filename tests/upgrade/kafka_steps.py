"""The steps of workloads that speak Kafka's protocol. They use partition 0.

    kafka create TOPIC [NAME VALUE …]   a topic that keeps its records for ever
    kafka append TOPIC VALUE            the first record of an idempotent producer
    kafka delete TOPIC
    kafka producer -                    takes a producer's id
    kafka transaction TOPIC ID END N    N as a record and as the offset of the group ID. END: commit, abort or abandon
    kafka join TOPIC GROUP              a member joins, and then falls silent
    kafka consume TOPIC GROUP OFFSET    a member of the consumer protocol joins, commits, and then falls silent
    kafka described - GROUP             the group's protocol type, which outlasts its members
    kafka commit TOPIC GROUP OFFSET
    kafka committed TOPIC GROUP
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import socket
import struct
from typing import Callable, Iterator

from cluster import PATIENCE_SECONDS, Node

ONE = struct.pack(">i", 1)  # the length of an array
TIMEOUT = struct.pack(">i", 600000)


def string(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def take_string(data: bytes) -> tuple[bytes, bytes]:
    end = 2 + struct.unpack_from(">h", data)[0]
    return data[2:end], data[end:]


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([128 | number & 127]) + varint(number >> 7)


def batch_of(value: str, transactional_producer: bytes = b"") -> bytes:
    record = bytes([0, 0, 0, 1]) + varint(2 * len(value)) + value.encode() + b"\0"
    attributes, producer = (16, transactional_producer) if transactional_producer else (0, struct.pack(">qh", 1, 0))
    checked = struct.pack(">hiqq10sii", attributes, 0, 1000, 1000, producer, 0, 1) + varint(2 * len(record)) + record
    return struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c(checked)) + checked


@contextlib.contextmanager
def connect(node: Node) -> Iterator[Callable[[int, int, bytes], bytes]]:
    def ask(call: int, version: int, body: bytes) -> bytes:
        peer.sendall(struct.pack(">ihhih", 10 + len(body), call, version, 0, 0) + body)
        size, = struct.unpack(">i", stream.read(4))
        return stream.read(size)[4:]

    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as peer, peer.makefile("rb") as stream:
        if node.login:
            token = "\0".join(("", *node.login)).encode()
            ask(17, 1, string("PLAIN"))
            assert ask(36, 0, struct.pack(">i", len(token)) + token)[:2] == bytes(2), f"{node.login[0]} can't log in"
        yield ask


def exchange(node: Node, call: int, version: int, body: bytes) -> bytes:
    with connect(node) as ask:
        return ask(call, version, body)


def transact(node: Node, partition: bytes, name: str, end: str, number: str) -> bytes:
    """Returns the first error code, or that of success."""
    with connect(node) as ask:
        started = ask(22, 0, string(name) + TIMEOUT)
        error, producer = started[4:6], started[6:]
        sender, batch = string(name) + producer, batch_of(number, producer)
        records = string(name) + struct.pack(">hi", -1, 0) + partition + struct.pack(">i", len(batch)) + batch
        offsets = string(name) + sender + partition + struct.pack(">q", int(number)) + string("")
        requests = [(24, 0, sender + partition, -2), (0, 3, records, len(partition)),
                    (25, 0, sender + string(name), -2), (28, 0, offsets, -2)]
        if end != "abandon":
            requests.append((26, 0, sender + bytes([end == "commit"]), -2))
        for call, version, body, error_at in requests:
            if not any(error):
                error = ask(call, version, body)[error_at:][:2]
        return error


def consume(node: Node, topic: str, partition: bytes, group: str, offset: str) -> bytes:
    """Returns the first error code, or that of success."""
    def compact(text: str) -> bytes:
        return varint(len(text) + 1) + text.encode()

    member = compact("member")
    heartbeat = b"\0" + compact(group) + member + bytes(6) + TIMEOUT + b"\2" + compact(topic) + bytes(4)
    joined = exchange(node, 68, 1, heartbeat)
    if any(error := joined[5:7]):
        return error
    epoch = joined[8 + len(member):][:4]
    body = string(group) + epoch + string("member") + bytes(8) + partition + struct.pack(">q", int(offset)) + string("")
    return exchange(node, 8, 2, body)[-2:]


def kafka_step(node: Node, verb: str, topic: str, *words: str) -> tuple[int, str]:
    """Returns the error code, and what the response says of the topic or its partition."""
    topics = ONE + string(topic)
    partition = topics + ONE + bytes(4)
    if verb == "create":
        settings = ["retention.ms", "-1", *words]
        body = topics + struct.pack(">ihii", 1, -1, 0, len(settings) // 2) + b"".join(map(string, settings)) + bytes(5)
        answer = exchange(node, 19, 1, body)[len(topics):]
    elif verb == "append":
        batch = batch_of(words[0])
        body = struct.pack(">hhi", -1, -1, 0) + partition + struct.pack(">i", len(batch)) + batch
        answer = exchange(node, 0, 3, body)[len(partition):]
    elif verb == "delete":
        answer = exchange(node, 20, 0, topics + bytes(4))[len(topics):]
    elif verb == "producer":
        answer = exchange(node, 22, 0, struct.pack(">hi", -1, 0))[4:]
    elif verb == "transaction":
        error, = struct.unpack(">h", transact(node, partition, *words))
        return error, f"error {error}"
    elif verb == "join":
        subscription = bytes(2) + topics + bytes(4)
        protocols = ONE + string("range") + struct.pack(">i", len(subscription)) + subscription
        answer = exchange(node, 11, 0, string(words[0]) + struct.pack(">i", 1800000) + string("") + string("consumer")
                          + protocols)
    elif verb == "consume":
        answer = consume(node, topic, partition, *words)
    elif verb == "described":
        described = exchange(node, 15, 0, ONE + string(words[0]))[len(ONE):]
        _, rest = take_string(described[2 + len(string(words[0])):])  # the state
        answer = described[:2] + take_string(rest)[0]
    elif verb == "commit":
        body = string(words[0]) + partition + struct.pack(">q", int(words[1])) + string("a note")
        answer = exchange(node, 8, 0, body)[len(partition):]
    else:
        assert verb == "committed", f"'{verb}' is no step of Kafka's"
        answer = exchange(node, 9, 1, string(words[0]) + partition)[len(partition):]
    error, = struct.unpack(">h", answer[-2:] if verb == "committed" else answer[:2])
    if verb == "create" and error == 36:  # it exists, from the try that an older cluster has refused at a later step
        error = 0
    return error, answer.decode("latin-1")
