"""Redis's tables start as one partition, where a pipeline is one op and nothing takes two phases."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
from pathlib import Path

import redis
from cluster import PATIENCE_SECONDS, PATIENT, Cluster

DEPTH, ROUNDS = 16, 200


def table(*arguments):
    return subprocess.run([cluster.binary, "table", *arguments, "--address", node.address], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout


def layout(name):
    shown = json.loads(table("show", name, "--json"))
    return shown["partitions"], "automatic" in shown


def pipeline(client, *commands):
    queue = client.pipeline(transaction=False)
    for command in commands:
        queue.execute_command(*command.split())
    return queue.execute(raise_on_error=False)


def ops_per_command(client, command):
    before = node.metric("cairn_writes_total")
    for turn in range(ROUNDS):
        assert pipeline(client, *(command.format(turn * DEPTH + i) for i in range(DEPTH))) == [1] * DEPTH
    ops = node.metric("cairn_writes_total") - before
    print(f"{command}: {ops:.0f} ops for {ROUNDS} pipelines")
    assert ops >= ROUNDS, "the metric lags behind the replies"
    return ops / (ROUNDS * DEPTH)


def test_counts(client):
    assert ops_per_command(client, "INCR n{0}") <= 0.1
    assert ops_per_command(client, "MSET a{0} 1 b{0} 2") <= 0.1
    subprocess.run(["node", Path(__file__).parent / "workers/bullmq_rate.mjs", str(node.port), "200"], check=True,
                   timeout=PATIENCE_SECONDS)
    assert client.zcard("bull:rate:completed") == 200
    assert node.metric("cairn_transaction_two_phase_commits_total") == 0


def test_each_command_has_its_own_reply(client):
    replies = pipeline(client, "SET word w", "INCR word", "DEL a1 b1 none", "RENAME a2 moved", "INCR moved",
                       "GET moved", "LLEN word", "MGET a1 b2", "EXISTS a3 b3 a3")
    assert [isinstance(reply, redis.ResponseError) or reply for reply in replies] == [
        True, True, 2, True, 2, b"2", True, [None, b"2"], 3]
    assert "not an integer" in str(replies[1]) and "WRONGTYPE" in str(replies[6])
    large = b"x" * 400_000  # together they exceed what a group of reads may answer
    client.mset({f"large{i}": large for i in range(4)})
    assert pipeline(client, "INCR first", *(f"GET large{i}" for i in range(4))) == [1] + [large] * 4


def test_layouts():
    redis.Redis(port=node.port, db=1).set("k", 1)
    table("create", "usual")
    table("create", "beside", "--colocate-with", "usual")
    assert [layout(name) for name in ("default", "db1", "usual", "beside")] == [(1, True)] * 4
    table("create", "dealt", "--partitioning", "round-robin")
    table("create", "one", "--partitions", "1")
    assert [layout("dealt"), layout("one")] == [(16, False), (1, False)]
    assert "is for hash tables" in table("create", "no", "--partitioning", "range", "--partitions", "auto")
    assert "is for hash tables" in table("repartition", "dealt", "--partitions", "auto")
    table("repartition", "db1", "--partitions", "2")
    assert layout("db1") == (2, False)


def test_conversion():
    table("create", "old", "--partitions", "4", "--db", "2")
    client = redis.Redis(port=node.port, db=2)
    client.mset({"a": 1, "b": 2})
    table("repartition", "old", "--partitions", "auto")
    assert layout("old") == (1, True) and client.mget("a", "b") == [b"1", b"2"]
    assert ops_per_command(client, "INCR n{0}") <= 0.1


# On one node no leader moves. A busy machine must not put the cutover off.
with Cluster(sys.argv[1], 1, [*PATIENT, "--repartition-pause", "10s"], aged=False) as cluster:
    node = cluster.nodes[0]
    test_counts(redis.Redis(port=node.port))
    test_each_command_has_its_own_reply(redis.Redis(port=node.port))
    test_layouts()
    test_conversion()
