#!/usr/bin/python3
"""Cairn answers the newer commands as Valkey does, and exchanges DUMP payloads with Valkey and with Redis 6 and 8.

The servers are installed under build/conda, or under CAIRN_CONDA_ROOT."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import random
import sys
from pathlib import Path

from cluster import Cluster
from conda import conda_environment

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from peer import Connection, carry, fill, redis_server  # noqa: E402

FAR = 4000000000
rng = random.Random(1)

ERRORS = """HEXPIRE h -1 FIELDS 1 a; HEXPIRE h x FIELDS 1 a; HEXPIRE h 9 FIELDS 2 a; HEXPIRE h 9 FIELDS 0 a
HEXPIRE h 9 FIELDS x a; HEXPIRE h 9 NOW FIELDS 1 a; HEXPIRE h 9 NX XX FIELDS 1 a; HEXPIRE h 9 GT LT FIELDS 1 a
HEXPIRE h 9223372036854775807 FIELDS 1 a; HEXPIRE h 9 FIELDS 1; HTTL h FIELDS 2 a; HPERSIST h FIELDS 2 a
HGETEX h EX 5 PX 5 FIELDS 1 a; HGETEX h KEEPTTL FIELDS 1 a; HGETEX h EX -1 FIELDS 1 a; HGETDEL h FIELDS 2 a
HSETEX h FXX FNX FIELDS 1 a 1; HSETEX h PERSIST FIELDS 1 a 1; HSETEX h EX 5 FIELDS 2 a 1; HTTL z FIELDS 1 a
HSETEX z FIELDS 1 a 1; ZRANK z a SCORE; ZRANK z a WITHSCORE x; ZRANK z a WITHSCORE; ZREVRANK z b WITHSCORE; ROLE
RESTORE z 0 x; RESTORE n 0 x; RESTORE n -1 x; RESTORE n 0 x NOW; RESTORE n 0 x IDLETIME -1; RESTORE n 0 x FREQ 256
RESTORE n 0 x FREQ 1 IDLETIME 1; DUMP n"""

EVENTS = f"""HSETEX e FIELDS 3 a 1 b 2 c 3; HEXPIREAT e {FAR} FIELDS 1 a; HPERSIST e FIELDS 1 a; HPERSIST e FIELDS 1 a
HGETEX e EX 900 FIELDS 1 a; HGETEX e PERSIST FIELDS 1 a; HSETEX e EX 900 FIELDS 1 a 1; HGETDEL e FIELDS 1 a
HEXPIRE e 0 FIELDS 1 b; HPEXPIRE e 500 FIELDS 1 c"""


def installed(package):
    prefix = conda_environment(package.replace("=", "-"), package)
    return str(prefix / "bin" / package.split("=")[0])


def commands(text):
    return [command.split() for command in text.replace("\n", ";").split(";")]


def random_command():
    names = rng.choices("abcd", k=rng.randint(1, 3))
    fields, at = ["FIELDS", len(names), *names], rng.choice([1, FAR, FAR + 1, FAR + 2])
    pairs = [word for name in names for word in (name, rng.randrange(9))]
    return rng.choice([
        ["HSET", "h", *pairs], ["HDEL", "h", *names], ["HINCRBY", "h", names[0], 1], ["HINCRBYFLOAT", "h", names[0], 2],
        ["HEXPIREAT", "h", at, *rng.choice([[], ["NX"], ["XX"], ["GT"], ["LT"], ["XX", "LT"]]), *fields],
        ["HPEXPIREAT", "h", at * 1000 + rng.choice([0, 499, 500]), *fields], ["HPERSIST", "h", *fields],
        ["HGETEX", "h", *rng.choice([[], ["PERSIST"], ["EXAT", at]]), *fields], ["HGETDEL", "h", *fields],
        ["HSETEX", "h", *rng.choice([[], ["NX"], ["XX"]]), *rng.choice([[], ["FNX"], ["FXX"]]),
         *rng.choice([[], ["KEEPTTL"], ["EXAT", at]]), "FIELDS", len(names), *pairs],
        ["HEXPIRETIME", "h", *fields], ["HPEXPIRETIME", "h", *fields], ["HLEN", "h"], ["EXISTS", "h"]])


def compare_replies(ports):
    for protocol in 2, 3:
        pair = [Connection(port) for port in ports]
        for connection in pair:
            connection.ask("HELLO", protocol)
        for words in [["ZADD", "z", 1.5, "a"], *commands(ERRORS), *(random_command() for _ in range(3000))]:
            theirs, ours = (connection.ask(*words) for connection in pair)
            assert theirs == ours, (words, theirs, ours)


def events(port):
    writer, listener, heard = Connection(port), Connection(port), []
    writer("CONFIG", "SET", "notify-keyspace-events", "KA")
    listener("SUBSCRIBE", "__keyspace@0__:e")
    for words in commands(EVENTS):
        writer(*words)
    while b"del" not in heard:
        heard.append(listener.value()[2])
    return heard


def deadlines(redis):
    return [redis("HPEXPIRETIME", key, "FIELDS", 3, 0, 1, 7) for key in ("short hash", "long hash")]


def exchange(cairn, peer, has_deadlines, takes_payloads, takes_deadlines):
    for server in cairn, peer:
        server("FLUSHALL")
    fill(peer)
    for key in ["short hash", "long hash"] * has_deadlines:
        peer("HEXPIREAT", key, FAR, "FIELDS", 1, 0)
        peer("HEXPIREAT", key, FAR + 70, "FIELDS", 1, 7)
    carry(peer, cairn, counted=takes_payloads)
    assert not has_deadlines or deadlines(cairn) == deadlines(peer)
    if not takes_deadlines:
        cairn("DEL", "short hash", "long hash")
    if takes_payloads:
        peer("FLUSHALL")
        peer("CONFIG", "SET", "sanitize-dump-payload", "yes")
        carry(cairn, peer)
        assert deadlines(cairn) == deadlines(peer)


with Cluster(sys.argv[1]) as cluster:
    for package, traits in [("redis-server=6.2", (False, False, False)), ("redis-server=8.6", (True, True, True)),
                            ("redis-server=8.8", (True, True, True))]:
        with redis_server(installed(package)) as port:
            exchange(Connection(cluster.port), Connection(port), *traits)
    with redis_server(installed("valkey-server=9.1")) as port:
        exchange(Connection(cluster.port), Connection(port), True, True, False)
        compare_replies([port, cluster.port])
        heard = events(port), events(cluster.port)
        assert heard[0] == heard[1], heard
