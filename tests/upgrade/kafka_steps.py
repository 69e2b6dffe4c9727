"""The steps of workloads that speak Kafka's protocol. They use partition 0.

    kafka create TOPIC [NAME VALUE …]   a topic that keeps its records for ever
    kafka append TOPIC VALUE            the first record of an idempotent producer
    kafka delete TOPIC
    kafka producer -                    takes a producer's id
    kafka join TOPIC GROUP              a member joins, and then falls silent
    kafka described - GROUP             the group's protocol type, which outlasts its members
    kafka commit TOPIC GROUP OFFSET
    kafka committed TOPIC GROUP
"""
# SPDX-License-Identifier: Apache-2.0
import socket
import struct

from cluster import PATIENCE_SECONDS, Node

ONE = struct.pack(">i", 1)  # the length of an array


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


def batch_of(value: str) -> bytes:
    """The value is short, so that each varint is one byte."""
    record = bytes([0, 0, 0, 1, 2 * len(value)]) + value.encode() + b"\0"
    checked = struct.pack(">hiqqqhiiB", 0, 0, 1000, 1000, 1, 0, 0, 1, 2 * len(record)) + record
    return struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c(checked)) + checked


def exchange(node: Node, call: int, version: int, body: bytes) -> bytes:
    def ask(call: int, version: int, body: bytes) -> bytes:
        peer.sendall(struct.pack(">ihhih", 10 + len(body), call, version, 0, 0) + body)
        size, = struct.unpack(">i", stream.read(4))
        return stream.read(size)[4:]

    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as peer, peer.makefile("rb") as stream:
        if node.login:
            token = "\0".join(("", *node.login)).encode()
            ask(17, 1, string("PLAIN"))
            assert ask(36, 0, struct.pack(">i", len(token)) + token)[:2] == bytes(2), f"{node.login[0]} can't log in"
        return ask(call, version, body)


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
    elif verb == "join":
        subscription = bytes(2) + topics + bytes(4)
        protocols = ONE + string("range") + struct.pack(">i", len(subscription)) + subscription
        answer = exchange(node, 11, 0, string(words[0]) + struct.pack(">i", 1800000) + string("") + string("consumer")
                          + protocols)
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
