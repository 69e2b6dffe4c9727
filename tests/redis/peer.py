"""A real Redis or Valkey on loopback, and keys of every type and encoding to carry between it and Cairn."""
# SPDX-License-Identifier: Apache-2.0
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from cluster import PATIENCE_SECONDS, free_port, wait_until


class Connection:
    def __init__(self, port: int) -> None:
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_SECONDS) as connected:
            self.stream = connected.makefile("rwb")  # which keeps it open

    def read(self) -> bytes:
        reply = self.stream.readline()
        if reply[:1] in b"$=" and reply[1:2] != b"-":
            return reply + self.stream.read(int(reply[1:]) + 2)
        count = int(reply[1:]) * (2 if reply[:1] == b"%" else 1) if reply[:1] in b"*~%>" else 0
        return reply + b"".join(self.read() for _ in range(count))

    def send(self, *words: object) -> None:
        encoded = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        self.stream.write(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in encoded))
        self.stream.flush()

    def ask(self, *words: object) -> bytes:
        """Returns the reply as its bytes."""
        self.send(*words)
        return self.read()

    def value(self) -> Any:
        """Decodes a reply of RESP2. An error is a str."""
        line = self.stream.readline()[:-2]
        if line[:1] in b"+-":
            return line[1:] if line[:1] == b"+" else line[1:].decode()
        number = int(line[1:])
        if line[:1] == b":" or number < 0:
            return number if line[:1] == b":" else None
        return self.stream.read(number + 2)[:-2] if line[:1] == b"$" else [self.value() for _ in range(number)]

    def __call__(self, *words: object) -> Any:
        self.send(*words)
        return self.value()


def accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def redis_server(program: str = "redis-server", *options: str) -> Iterator[int]:
    """Gives its port."""
    port = free_port()
    with tempfile.TemporaryDirectory(prefix="cairn-redis-") as directory:
        command = [program, "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--dir", directory, *options]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as server:
            try:
                wait_until(lambda: accepts(port), f"{program} listens")
                yield port
            finally:
                server.kill()


NUMBERS = [sign * 2**bits + step for bits in (0, 3, 7, 12, 15, 23, 31, 62) for sign in (1, -1) for step in (-1, 0)]
SHORT = [*NUMBERS, "", "007", b"\0\xff", "x" * 63]
LONG = [*SHORT, "ab" * 40, "y" * 5000, bytes(range(256)) * 70, *(f"item {i}" for i in range(600))]


def fill_stream(redis: Connection, key: str, values: list[Any]) -> None:
    for i, value in enumerate(values):
        redis("XADD", key, f"{1 + i // 3 * 1000}-{5 + i % 3 - i // 3 % 2}",
              *(["f", value] if i % 4 else [value, 1, i, 2]))
    redis("XGROUP", "CREATE", key, "idle", "$")
    redis("XGROUP", "CREATE", key, "busy", 0)
    for consumer, count in ("one", 3), ("two", 4), ("one", 300):
        redis("XREADGROUP", "GROUP", "busy", consumer, "COUNT", count, "STREAMS", key, ">")
    redis("XGROUP", "CREATECONSUMER", key, "busy", "three")
    redis("XCLAIM", key, "busy", "two", 0, "1-6")
    redis("XDEL", key, "1001-5")  # which stays pending
    redis("XTRIM", key, "MAXLEN", len(values) - 2)


def fill(redis: Connection) -> None:
    for i, value in enumerate([*LONG[:len(SHORT) + 3:3], "long" * 40000]):
        redis("SET", f"string {i}", value)
    for name, bits in ("small", 10), ("wide", 31), ("widest", 63):
        redis("SADD", f"{name} numbers", *(number for number in NUMBERS if abs(number) < 2**bits))
    scores = ["inf", "-inf", 0.1, -3, 1e300, 2**53]
    for name, values in ("short", SHORT), ("long", LONG):
        redis("RPUSH", f"{name} list", *values)
        redis("SADD", f"{name} set", *values)
        redis("HSET", f"{name} hash", *(word for pair in zip(values, reversed(values)) for word in pair))
        redis("ZADD", f"{name} zset", *(word for i, value in enumerate(values) for word in (scores[i % 6], value)))
        fill_stream(redis, f"{name} stream", values)
    redis("XGROUP", "CREATE", "empty stream", "group", 0, "MKSTREAM")
    redis("PFADD", "sketch", *SHORT)


def members(reply: list[Any], *names: bytes) -> list[Any]:
    return [dict(zip(reply[::2], reply[1::2]))[name] for name in names]


def content(redis: Connection, key: bytes, counted: bool) -> Any:
    """`counted`: with the numbers of a stream that came with Redis 7."""
    kind = redis("TYPE", key)
    if kind == b"stream":
        whole = redis("XINFO", "STREAM", key, "FULL", "COUNT", 0)
        return [members(whole, b"entries", b"last-generated-id",
                        *[b"max-deleted-entry-id", b"entries-added"] * counted),
                [[members(group, b"name", b"last-delivered-id", b"pending", *[b"entries-read"] * counted),
                  [members(consumer, b"name", b"seen-time", b"pending") for consumer in members(group,
                                                                                                b"consumers")[0]]]
                 for group in members(whole, b"groups")[0]]]
    if kind in (b"hash", b"zset"):
        flat = redis("HGETALL", key) if kind == b"hash" else redis("ZRANGE", key, 0, -1, "WITHSCORES")
        return dict(zip(flat[::2], flat[1::2] if kind == b"hash" else map(float, flat[1::2])))
    if kind == b"set":
        return set(redis("SMEMBERS", key))
    return redis("LRANGE", key, 0, -1) if kind == b"list" else redis("GET", key)


def carry(source: Connection, target: Connection, counted: bool = True) -> None:
    """Carries all keys by DUMP and RESTORE, and checks that they arrive."""
    keys = source("KEYS", "*")
    assert keys
    for key in keys:
        reply = target("RESTORE", key, 0, source("DUMP", key), "REPLACE")
        assert reply == b"OK", (key, reply)
        assert content(source, key, counted) == content(target, key, counted), key
