#!/usr/bin/python3
"""What expires while all nodes are paused is gone for the next request, and what is set then lives its full time."""
# SPDX-License-Identifier: Apache-2.0
import signal
import sys
import time
from pathlib import Path

from cluster import Cluster, wait_until
from statements import connect, run

sys.path += [str(Path(__file__).resolve().parents[1] / area) for area in ("redis", "cql")]
import cql_client  # noqa: E402
from peer import Connection  # noqa: E402

TTL_MS, PAUSE_MS, LONG_MS = 1000, 3000, 600000
LATE_MS = 300  # by which a time that a reply tells may lag


def is_nil(reply):
    return reply is None


def has_aged(reply):
    return 0 < reply <= LONG_MS - PAUSE_MS + LATE_MS


# The command, and a test of its reply.
QUESTIONS = [
    (["GET", "string"], is_nil),
    (["MGET", "string", "float", "text"], lambda reply: reply == [None] * 3),
    (["AT", "strong:near", "GET", "string"], is_nil),
    (["EXISTS", "string"], lambda reply: reply == 0),
    (["KEYS", "str*"], lambda reply: reply == []),
    (["HGETALL", "hash"], lambda reply: reply == [b"lasting", b"1"]),
    (["PTTL", "long"], has_aged),
    (["INCRBYFLOAT", "{a}text", 1], lambda reply: reply == b"1"),
    (["EVAL", "return redis.call('GET', 'string')", 0], is_nil),
    (["EVAL", "redis.call('GET', 'absent'); return redis.call('HGET', 'hash', 'brief')", 0], is_nil),
    (["EVAL", f"return redis.call('SET', 'fresh', 1, 'PX', {LONG_MS})", 0], lambda reply: reply == b"OK"),
]
# A new leader starts the lease of a lock again, and only a lone node is sure to go on leading.
LONE_QUESTIONS = [(["HOLDERS", "lock"], lambda reply: reply == [])]


def is_unserved(reply):
    """After a pause, a cluster may have to elect leaders first."""
    return isinstance(reply, str) and reply.startswith(("UNAVAILABLE", "UNKNOWN"))


def check(cluster):
    nodes = cluster.nodes
    questions = QUESTIONS + (LONE_QUESTIONS if len(nodes) == 1 else [])
    clients = [Connection(nodes[i % len(nodes)].port) for i in range(len(questions))]
    setter, sql, cql = Connection(cluster.port), connect(cluster.port), cql_client.connect(nodes[0])
    cql.execute(cql_client.KEYSPACE.format("space"))
    cql.execute("CREATE TABLE space.rows (id int PRIMARY KEY)")
    setter("SET", "long", 1, "PX", LONG_MS)
    setter("HSET", "hash", "lasting", 1)
    cql.execute("INSERT INTO space.rows (id) VALUES (1) USING TTL 2")
    setter("HSETEX", "hash", "PX", TTL_MS, "FIELDS", 1, "brief", 1)
    for key in "string", "float", "text", "{a}text":
        assert setter("SET", key, "v", "PX", TTL_MS) == b"OK"
    assert int(setter("LOCK", "lock", TTL_MS)) > 0

    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    try:
        time.sleep(PAUSE_MS / 1000)  # the fault itself
        for client, (command, _) in zip(clients, questions):
            client.send(*command)
        resumed_ms = time.time() * 1000
    finally:
        for node in nodes:
            node.process.send_signal(signal.SIGCONT)

    keys = wait_until(lambda: run(sql, "SELECT * FROM cairn.entries('default')"), "SQL lists the keys")
    assert not [row for row in keys if "string" in str(row[0])], keys
    wrong = []
    for client, (command, is_right) in zip(clients, questions):
        reply = client.value()
        while is_unserved(reply) and command[0] != "INCRBYFLOAT":
            reply = client(*command)
        if not is_unserved(reply) and not is_right(reply):
            wrong.append((command, reply))
    assert wrong == [], wrong
    assert setter("PEXPIRETIME", "fresh") >= resumed_ms + LONG_MS - LATE_MS
    assert list(cql.execute("SELECT id FROM space.rows")) == []
    cql.cluster.shutdown()


for count in 1, 3:
    with Cluster(sys.argv[1], count) as started:
        check(started)
