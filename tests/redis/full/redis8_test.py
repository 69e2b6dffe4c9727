#!/usr/bin/python3
"""Random uses of Redis 8's newer commands answer as Redis 8.8 does, and make the same events."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs a program from conda-forge
import random
import sys
from pathlib import Path

from cluster import Cluster
from conda import conda_environment

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from peer import Connection, redis_server  # noqa: E402

DIGEST_OF_1 = "65cd25028f98f158"
CHOICES = {
    "key": ["a", "a", "b", "c", "s"], "value": ["1", "2", "1.5", "xyz", "9223372036854775807"],
    "test": ["IFEQ 1", "IFNE 1", f"IFDEQ {DIGEST_OF_1}", f"IFDNE {DIGEST_OF_1.upper()}"],
    "get": ["", "GET"], "nx": ["", "NX", "XX"], "ttl": ["", "KEEPTTL", "PXAT 4000000000000"],
    "by": ["", "BYINT 5", "BYINT -3", "BYFLOAT 0.25"], "bounds": ["", "UBOUND 4", "LBOUND 0 UBOUND 6", "LBOUND 3"],
    "saturate": ["", "SATURATE"], "expiry": ["", "PERSIST", "EXAT 4000000001", "EXAT 4000000002 ENX"],
    "bitop": ["DIFF", "DIFF1", "ANDOR", "ONE"], "refs": ["", "KEEPREF", "DELREF", "ACKED", "ACKED"],
    "group": ["g", "h"], "small": ["1", "2", "4"]}
STRINGS = ["SET key value", "SET key value test get ttl", "DELEX key test", "DELEX b", "DELEX key IFDEQ short",
           "DIGEST key", "MSETEX 2 a value b value nx ttl", "INCREX key by bounds saturate expiry",
           "BITOP bitop c a key b"]
STREAMS = ["XADD s next f v", "XADD s next f v", "XADD s refs MAXLEN small next f v", "XTRIM s MINID id refs",
           "XREADGROUP GROUP group c COUNT small STREAMS s >", "XDELEX s refs IDS 2 id id",
           "XACKDEL s group refs IDS 2 id id", "XACKDEL s group refs IDS 2 id id", "XTRIM s MAXLEN small refs"]
STATE = ["MGET a b c", "PEXPIRETIME a", "PEXPIRETIME b", "XRANGE s - +", "XPENDING s g", "XPENDING s h"]


def compare(pair, listeners, chance, templates):
    def same(line):
        theirs, ours = (side.ask(*line.split()) for side in pair)
        assert theirs == ours, (history[-5:], line, theirs, ours)

    def heard(listener):
        return list(iter(lambda: (message := listener.value()[2:]) and message[1] != b"end" and message, False))

    history, last_id = [], 0
    for line in "FLUSHALL", "XGROUP CREATE s g 0 MKSTREAM", "XGROUP CREATE s h 0":
        same(line)
    for _ in range(300):
        template = chance.choice(templates)
        last_id += "next" in template
        choices = {**CHOICES, "next": [str(last_id)], "id": [str(max(last_id - back, 1)) for back in range(5)]}
        history.append(" ".join(chance.choice(choices.get(word, [word])) for word in template.split()))
        for line in history[-1], *STATE, "PUBLISH __keyevent@0__:end end":
            same(line)
        theirs, ours = map(heard, listeners)
        if template.startswith("MSETEX"):  # Redis tells of the expiry first here, and Cairn as for SET
            theirs, ours = sorted(theirs), sorted(ours)
        assert theirs == ours, (history[-5:], theirs, ours)


program = str(conda_environment("redis-server-8.8", "redis-server=8.8") / "bin" / "redis-server")
with Cluster(sys.argv[1]) as cluster, redis_server(program) as redis_port:
    clients, subscribers = ([Connection(port) for port in (redis_port, cluster.port)] for _ in range(2))
    for client, subscriber in zip(clients, subscribers):
        client("CONFIG", "SET", "notify-keyspace-events", "EAn")
        subscriber("PSUBSCRIBE", "__keyevent@0__:*")
    for seed, commands in enumerate([STRINGS, STREAMS]):
        compare(clients, subscribers, random.Random(seed), commands)
