#!/usr/bin/python3
"""A small hash has its fields in the same order as in Redis, whatever has happened to it."""
# SPDX-License-Identifier: Apache-2.0
import random
import subprocess
import sys

from cluster import Cluster, by_tier, wait_until
from peer import Connection, redis_server
from projects import create_branch

KEYS = ["{a}1", "{a}2", "b", "c"]  # in one slot, and in others
SCRIPT = """redis.call('HDEL', KEYS[1], ARGV[1]); redis.call('HSET', KEYS[1], ARGV[2], 1, ARGV[1], 2)
            return redis.call('HGETALL', KEYS[1])"""


def both(*command):
    found, expected = ours(*command), theirs(*command)
    assert found == expected, (command, found, expected)


def compare(key):
    for command in "HGETALL", "HKEYS", "HVALS":
        both(command, key)
    both("HSCAN", key, 0, "COUNT", 2)
    both("HSCAN", key, 0, "MATCH", "*1*")
    both("HRANDFIELD", key, 1000, "WITHVALUES")


def change(choice):
    key, other = choice.sample(KEYS, 2)
    field, second, third = (f"f{choice.randrange(24)}" for _ in range(3))
    number = choice.randrange(100)
    commands = [["HSET", key, field, number, second, 1, third, 2], ["HMSET", key, field, number, second, 3],
                ["HSETNX", key, field, number], ["HINCRBY", key, field, number], ["HINCRBYFLOAT", key, field, 2],
                ["HDEL", key, field, second], ["EVAL", SCRIPT, 1, key, field, second]]
    kind = choice.randrange(12)
    if kind == 0:
        both("DEL", key)
        both(*choice.choice(commands))
    elif kind == 1 and theirs("EXISTS", key):
        both(*choice.choice([["COPY", key, other, "REPLACE"], ["RENAME", key, other]]))
    elif kind == 2 and theirs("EXISTS", key):
        payloads = ours("DUMP", key), theirs("DUMP", key)
        assert theirs("RESTORE", other, 0, payloads[0], "REPLACE") == b"OK"
        assert ours("RESTORE", other, 0, choice.choice(payloads), "REPLACE") == b"OK"
    elif kind == 3:
        for command in ["MULTI"], choice.choice(commands), ["HSET", other, third, 1], ["HKEYS", key], ["EXEC"]:
            both(*command)
    else:
        both(*choice.choice(commands))
    compare(key)
    compare(other)


def cairn(cluster, *words):
    subprocess.run([cluster.binary, *words, "--address", cluster.nodes[0].address], check=True, capture_output=True)


with Cluster(sys.argv[1]) as cluster, redis_server() as port:
    ours, theirs = Connection(cluster.port), Connection(port)
    assert ours("SELECT", 1) == b"OK"  # the table `default` can't be repartitioned
    seeded = random.Random(1)
    for _ in range(by_tier(300, 5000)):
        change(seeded)

    both("HSET", "largest", *(word for i in range(512) for word in (f"{i * 7919 % 512:064}", "v" * 64)))
    KEYS.append("largest")
    compare("largest")
    fields = ours("HRANDFIELD", "largest", 3, "WITHVALUES") + ours("HRANDFIELD", "largest", -3, "WITHVALUES")
    assert fields[1::2] == [b"v" * 64] * 6
    ours("HSET", "large", *(word for i in range(600) for word in (i, i + 1)))
    assert [int(field) + 1 for field in ours("HKEYS", "large")] == [int(value) for value in ours("HVALS", "large")]
    cursor, page = ours("HSCAN", "large", 0)
    assert cursor != b"0" and int(page[0]) + 1 == int(page[1])

    assert ours("HSETEX", "timed", "EX", 1000, "FIELDS", 3, "z", 1, "y", 2, "x", 3) == 1
    ours("HSET", "timed", "w", 4, "v", 5)
    ours("HPEXPIRE", "timed", 1, "FIELDS", 1, "y")
    wait_until(lambda: ours("HLEN", "timed") == 4, "the field has expired")
    ours("HSET", "timed", "y", 6)
    assert ours("RESTORE", "restored", 0, ours("DUMP", "timed")) == b"OK"
    assert ours("HKEYS", "timed") == ours("HKEYS", "restored") == [b"z", b"x", b"w", b"v", b"y"]

    # A branch is exported and imported, and a repartitioning hands the keys over.
    branch = create_branch(cluster.nodes[0], "t")
    assert ours("AUTH", branch.user, branch.password) == ours("SELECT", 1) == b"OK"
    assert ours("TABLE", "REPARTITION", "db1", "PARTITIONING", "range") == b"OK"
    wait_until(lambda: b"range" in ours("TABLE", "SHOW", "db1"), "the table is repartitioned")
    for each in KEYS:
        compare(each)
    cairn(cluster, "backup", "create", "--to", str(cluster.directory / "backup"))
    with Cluster(sys.argv[1]) as restored:
        cairn(restored, "backup", "restore", "--from", str(cluster.directory / "backup"))
        ours = Connection(restored.port)
        assert ours("SELECT", 1) == b"OK"
        both("HSET", "b", "newest", 1)
        for each in KEYS:
            compare(each)
