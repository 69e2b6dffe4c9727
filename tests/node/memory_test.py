#!/usr/bin/python3
"""A node's stores share its caches and its budget of memtables, and the caches yield to memory-limit."""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as it measures resident memory
import re
import subprocess
import sys
from pathlib import Path

import psycopg2
import redis
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, by_tier, wait_until

MIB = 1 << 20
SIXTEEN_STORES = ["--shards", "2", "--stores", "16", *PATIENT]


def peak_mib(node):
    return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) / 1024


def connect(node):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def write_and_read_keys(node, mib):
    size = 8192
    count = mib * MIB // size
    keys = redis.Redis(node.host, node.port)
    for reads in (False, True):
        for first in range(0, count, 128):
            numbers = range(first, first + 128)
            pipeline = keys.pipeline(transaction=False)
            for i in numbers:
                pipeline.execute_command(*(("GET", i) if reads else ("SET", i, b"%8d" % i * (size // 8))))
            assert pipeline.execute() == [b"%8d" % i * (size // 8) if reads else True for i in numbers]


def one_database_fills_the_cache():
    rows = 10000
    with Cluster(sys.argv[1], 1, [*SIXTEEN_STORES, "--memory", "16MiB"], aged=False) as cluster:
        node = cluster.nodes[0]
        sql = connect(node)
        sql.execute("CREATE TABLE t (k int PRIMARY KEY, v text)")
        sql.execute(f"INSERT INTO t SELECT i, repeat(md5(i::text), 64) FROM generate_series(1, {rows}) i")
        node.stop()  # so that no row is in a memtable
        node.start()
        node.wait_ready()
        sql = connect(node)

        def is_filled():
            for first in range(1, rows, 100):
                sql.execute("SELECT count(v) FROM t WHERE k = ANY (%s)", (list(range(first, first + 100)),))
                assert sql.fetchone() == (100,)
            memory = node.status()["memory"]
            cached = memory["rows"]["used_bytes"] + memory["blocks"]["used_bytes"]
            assert memory["rows"]["granted_bytes"] + memory["blocks"]["granted_bytes"] <= 16 * MIB, memory
            print(f"one database has {cached / (16 * MIB):.0%} of the cache")
            return cached >= 0.7 * 16 * MIB and memory["rows"]["used_bytes"] >= 0.35 * 16 * MIB

        wait_until(is_filled, "one database fills 70 % of the cache")
        assert sum(store["rows"]["bytes"] > MIB for store in node.status()["stores"]) == 1
        limit = node.status()["memory"]["limit_bytes"]  # the machine's, as none is set
        assert node.metric("cairn_memory_limit_bytes") == limit >= 256 * MIB
        assert 0.7 * 16 * MIB < node.metric("cairn_memory_used_bytes") < limit


def stores_do_not_multiply_memory():
    """Far below its limit, a node keeps freed pages for ten seconds. Here it returns them at once."""
    with Cluster(sys.argv[1], 1, [*SIXTEEN_STORES, "--partitions", "16", "--memory", "64MiB"], aged=False,
                 variables=lambda: {"MALLOC_CONF": "dirty_decay_ms:0"}) as cluster:
        node = cluster.nodes[0]
        idle = node.resident_mib()
        write_and_read_keys(node, 160)
        print(f"--memory 64MiB --stores 16: {idle:.0f} MiB when idle, and at most {peak_mib(node):.0f} MiB")
        assert peak_mib(node) < 200


def caches_yield_to_the_limit():
    options = ["--shards", "2", "--memory-limit", "256MiB", "--memory", "1GiB", *PATIENT]
    with Cluster(sys.argv[1], 1, options, aged=False) as cluster:
        node = cluster.nodes[0]
        write_and_read_keys(node, 300)
        memory = node.status()["memory"]
        print(f"--memory-limit 256MiB: at most {peak_mib(node):.0f} MiB")
        assert peak_mib(node) < 256
        assert memory["rows"]["used_bytes"] + memory["blocks"]["used_bytes"] > 32 * MIB, memory
        assert memory["limit_bytes"] == 256 * MIB


def large_updates_share_the_limit():
    """Each would keep 16 MiB of old rows, from which to make patches. The savepoint frees the rows for the next one."""
    with Cluster(sys.argv[1], 1, ["--shards", "2", "--memory-limit", "256MiB", *PATIENT], aged=False) as cluster:
        node = cluster.nodes[0]
        sessions = [connect(node) for _ in range(16)]
        sessions[0].execute("CREATE TABLE t (k int PRIMARY KEY, n int, v text); "
                            "INSERT INTO t SELECT i, 0, repeat(md5(i::text), 100) FROM generate_series(1, 4500) i")
        for sql in sessions:
            sql.execute("BEGIN; SAVEPOINT s; UPDATE t SET n = n + 1; ROLLBACK TO s")
        print(f"{len(sessions)} large UPDATEs: at most {peak_mib(node):.0f} MiB")
        assert peak_mib(node) < 256


def health_tells_of_exhaustion():
    """The definitions of tables have no budget, so they can fill a node."""
    with Cluster(sys.argv[1], 1, ["--shards", "1", "--memory-limit", "256MiB", *PATIENT], aged=False) as cluster:
        node = cluster.nodes[0]
        sql = connect(node)
        names = []
        while node.resident_mib() < 245 or node.metric("cairn_memory_pressure") < 2:
            assert len(names) < 2000
            names.append(f"v{len(names)}")
            sql.execute(f"CREATE VIEW {names[-1]} AS SELECT '{'x' * 200000}' AS x")
        wait_until(lambda: node.http("GET", "/health")[0] == 503, "the node says that it refuses clients")
        assert b"memory-limit" in node.http("GET", "/health")[1]
        assert node.http("GET", "/health?leaving=drain")[0] == 404, "a balancer would cut the open connections"
        sql.execute(f"DROP VIEW {', '.join(names)}")
        sql.close()
        wait_until(lambda: node.http("GET", "/health")[0] == 200, "the node has recovered")
        assert node.http("GET", "/health?leaving=drain")[0] == 200


def a_tiny_limit_is_refused():
    with Cluster(sys.argv[1], 0, ["--memory-limit", "1MiB"]) as cluster:
        done = subprocess.run(cluster.new_node().command(), capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode != 0 and "memory-limit" in done.stderr and "256MiB" in done.stderr, done


a_tiny_limit_is_refused()
one_database_fills_the_cache()
large_updates_share_the_limit()
if by_tier(False, True):  # these write hundreds of MiB
    stores_do_not_multiply_memory()
    caches_yield_to_the_limit()
    health_tells_of_exhaustion()
