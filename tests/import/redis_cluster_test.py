#!/usr/bin/python3
"""`cairn import` from a Redis Cluster: the keys and functions of all masters arrive, and moving slots are refused."""
# SPDX-License-Identifier: Apache-2.0
import sys
from contextlib import ExitStack

from cluster import Cluster, free_port, wait_until
from redis_move import FAR_MS, Connection, Move, do, redis_server

RANGES = "0 4999", "5000 9999", "10000 16383"


def at_owner(masters, *words):
    replies = [reply for master in masters if not str(reply := master(*words)).startswith("MOVED")]
    assert len(replies) == 1 and not isinstance(replies[0], str), replies
    return replies[0]


def load(master, name, result, title="#!lua name={}"):
    code = f"{title.format(name)}\nredis.register_function('{name}', function() return {result} end)"
    assert master("FUNCTION", "LOAD", "REPLACE", code) == name.encode()


with Cluster(sys.argv[1]) as cluster, ExitStack() as servers:
    buses = [free_port() for _ in RANGES]
    ports = [servers.enter_context(redis_server("redis-server", "--cluster-enabled", "yes", "--cluster-port", str(bus)))
             for bus in buses]
    masters = [Connection(port) for port in ports]
    move = Move(cluster.nodes[0], ports[1])
    for epoch, (master, slots) in enumerate(zip(masters, RANGES), 1):
        do(master, f"CLUSTER ADDSLOTSRANGE {slots}; CLUSTER SET-CONFIG-EPOCH {epoch}")
    assert "slot 0 of the source has no master" in move.run(code=1)
    for one, other in (0, 1), (1, 2), (2, 0):
        do(masters[one], f"CLUSTER MEET 127.0.0.1 {ports[other]} {buses[other]}")
    wait_until(lambda: all(b"cluster_state:ok" in master("CLUSTER", "INFO") for master in masters), "a cluster forms")
    for number in range(60):
        at_owner(masters, "HSET", f"key{number}", "field", number)
    at_owner(masters, "PEXPIREAT", "key1", FAR_MS)
    assert all(master("DBSIZE") for master in masters)

    do(masters[2], f"CLUSTER SETSLOT 16000 MIGRATING {masters[0]('CLUSTER', 'MYID').decode()}")
    assert "finish that resharding first" in move.run(code=1)
    do(masters[2], "CLUSTER SETSLOT 16000 STABLE")
    load(masters[0], "shared", 1)
    load(masters[2], "shared", 2, '#!LUA NAME="{}"')
    assert 'the library "shared" differs between' in move.run(code=1)
    load(masters[2], "shared", 1)
    load(masters[2], "own", 3)
    assert "a cluster of 3 masters" in move.run()
    assert [move.target("FCALL", name, 0) for name in ("shared", "own")] == [1, 3]
    assert move.target("PEXPIRETIME", "key1") == FAR_MS

    for master in masters:
        gone, changed = master("KEYS", "*")[:2]
        master("DEL", gone)
        master("HSET", changed, "later", 1)
    output = move.run("--cutover", code=1)
    assert output.count("is only in Cairn") == output.count("database 0 differs") == 3, output
    assert "The cutover is done" in move.run("--cutover", "--recopy")
    keys = sorted(key for master in masters for key in master("KEYS", "*"))
    assert sorted(move.target("KEYS", "*")) == keys
    for key in keys:
        assert move.target("HGETALL", key) == at_owner(masters, "HGETALL", key)
