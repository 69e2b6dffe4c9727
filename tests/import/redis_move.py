"""Runs `cairn import` from a real Redis into a new project, and compares both sides without its help."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from cluster import Node
from projects import create_project

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "redis"))
from peer import Connection, content, fill, fill_stream, redis_server  # noqa: E402

FAR_MS = 4_000_000_000_000
NUMBERS = itertools.count()


class Move:
    def __init__(self, node: Node, port: int) -> None:
        self.node, self.port, self.address = node, port, f"redis://127.0.0.1:{port}"
        self.project = create_project(node, f"move{next(NUMBERS)}")
        self.variables = {**os.environ, "CAIRN_ADDRESS": node.address, "CAIRN_USER": self.project.user,
                          "CAIRN_PASSWORD": self.project.password}
        self.source, self.target = Connection(port), self.connect()

    def connect(self) -> Connection:
        target = Connection(self.node.port)
        assert target("AUTH", self.project.user, self.project.password) == b"OK"
        return target

    def command(self, *options: str) -> list[str]:
        return [str(self.node.binary), "import", self.address, *options]

    def run(self, *options: str, code: int = 0) -> str:
        done = subprocess.run(self.command(*options), env=self.variables, capture_output=True, text=True)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    @contextmanager
    def running(self, until: str = "follows the source") -> Iterator["subprocess.Popen[str]"]:
        """Waits for that text, if there is one. At the end, the command is killed."""
        with subprocess.Popen(self.command(), env=self.variables, stdout=subprocess.PIPE, text=True) as process:
            try:
                assert process.stdout and (not until or any(until in line for line in process.stdout))
                yield process
            finally:
                process.kill()

    def save(self) -> Path:
        do(self.source, "SAVE")
        return Path(self.source("CONFIG", "GET", "dir")[1].decode(), "dump.rdb")

    def check_way_out(self, program: str = "redis-server") -> None:
        file = self.save()
        file.unlink()
        subprocess.run([program[:-len("server")] + "cli", "-p", str(self.node.port), "--user", self.project.user,
                        "--pass", self.project.password, "--no-auth-warning", "--rdb", str(file)], check=True)
        with redis_server(program, "--dir", str(file.parent), "--sanitize-dump-payload", "yes") as port:
            loaded = Connection(port)
            while loaded("PING") != b"PONG":  # LOADING
                pass
            assert_same(self.source, loaded)
            assert loaded("FUNCTION", "DUMP") == self.source("FUNCTION", "DUMP")


@contextmanager
def move_from(node: Node, program: str = "redis-server", *options: str) -> Iterator[Move]:
    with redis_server(program, "--repl-diskless-sync-delay", "0", *options) as port:
        yield Move(node, port)


def do(redis: Connection, commands: str) -> None:
    for command in commands.replace("\n", ";").split(";"):
        reply = redis(*command.split())
        assert not isinstance(reply, str), (command, reply)


def fill_all(redis: Connection) -> None:
    """Every type and encoding, and of each type a key of several pieces."""
    fill(redis)
    many = list(range(2048))
    redis("RPUSH", "list", *many)
    redis("SADD", "set", *many, "x")
    redis("HSET", "hash", *many, *reversed(many))
    redis("ZADD", "zset", *many, *reversed(many))
    fill_stream(redis, "stream", many[:1100])
    do(redis, f"PEXPIREAT list {FAR_MS}; SET timed 1 PXAT {FAR_MS}; SELECT 3; SET three 3 EX 9000; SELECT 0")


def described(redis: Connection, key: bytes) -> Any:
    kind, value = redis("TYPE", key), content(redis, key, True)
    if kind == b"stream":  # when a consumer was last seen is not replicated
        value[1] = [[group, [(name, pending) for name, _, pending in consumers]] for group, consumers in value[1]]
    elif kind == b"hash":
        deadlines = redis("HPEXPIRETIME", key, "FIELDS", len(value), *value)
        if isinstance(deadlines, list):  # Redis 7.0 has none
            value.update({(field,): at for field, at in zip(value, deadlines) if at != -1})
    elif kind == b"string" and value.startswith(b"HYLL"):
        value = redis("PFCOUNT", key)
    return value, redis("PEXPIRETIME", key)


def assert_same(source: Connection, target: Connection) -> None:
    for database in 3, 0:
        assert source("SELECT", database) == target("SELECT", database) == b"OK"
        keys = set(source("KEYS", "*"))
        assert keys == set(target("KEYS", "*")), keys ^ set(target("KEYS", "*"))
        for key in keys:
            theirs, ours = described(source, key), described(target, key)
            assert theirs == ours, (key, str(theirs)[-600:], str(ours)[-600:])


CHANGES = """INCR count; INCRBYFLOAT float 1.5; SETEX session 9000 a; GETEX session EX 8000; EXPIRE session 8500 GT
SPOP set 3; LMOVE list other LEFT RIGHT; BLPOP list 1; ZINCRBY zset 0.1 7; ZUNIONSTORE union 2 zset set
PFADD sketch more; PFCOUNT sketch; PFMERGE merged sketch; GEOADD places 1 2 here; SETBIT bits 70 1; PUBLISH news x
SORT list LIMIT 0 5 STORE sorted; MULTI; INCR count; RENAME other renamed; SELECT 3; FLUSHDB; INCR count; SELECT 0; EXEC
MOVE session 3; COPY sorted copied DB 3; EVAL redis.call('incr','count') 0; MSET a 1 b 2; GETDEL a
XADD stream MAXLEN ~ 900 LIMIT 100 * f v; XREADGROUP GROUP busy four COUNT 2 STREAMS stream >
XGROUP CREATE jobs g $ MKSTREAM; XREADGROUP GROUP g idle STREAMS jobs >; XADD jobs 1 f v; XADD jobs 2 f v
XREADGROUP GROUP g one STREAMS jobs >; XACK jobs g 1; XAUTOCLAIM jobs g two 0 0"""
