#!/usr/bin/python3
"""Slow requests of the protocols other than SQL are logged without their values, and count among the latencies."""
# SPDX-License-Identifier: Apache-2.0
import re
import signal
import sys
import threading
from pathlib import Path

from cluster import PATIENT, Cluster, wait_until

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "upgrade"))
from steps import must_run, run_step  # noqa: E402

WRITES = {"mongodb operation=insert": """mongo shop '{"insert": "c", "documents": [{"v": "secret"}]}'""",
          "cql operation=QUERY": "cql \"INSERT INTO shop.t (k, v) VALUES (1, 'secret')\"",
          "kafka operation=OffsetCommit": "kafka commit news readers 0",
          "redis operation=set": "redis default SET secret secret",
          "s3 operation=\\w+": "http PUT /bucket/secret secret"}
SHAPES = {"mongodb": "insert shop.c", "cql": "INSERT INTO shop.t (k, v) VALUES (?, ?)", "kafka": "OffsetCommit readers",
          "redis": "SET", "s3": "PutObject bucket"}


def logged_slowly(operation, step):
    """Two nodes need each other for every write."""
    other.process.send_signal(signal.SIGSTOP)
    resume = threading.Timer(1.5, other.process.send_signal, [signal.SIGCONT])
    resume.start()
    run_step(node, step)
    resume.join()
    return re.search(f"request.slow protocol={operation} .*\n", node.log.read_text())


with Cluster(sys.argv[1], 2, PATIENT) as cluster:
    node, other = cluster.nodes
    replication = "{'class': 'SimpleStrategy', 'replication_factor': 2}"
    must_run(node, f'cql "CREATE KEYSPACE shop WITH replication = {replication}"')
    must_run(node, "cql 'CREATE TABLE shop.t (k int PRIMARY KEY, v text)'")
    must_run(node, "kafka create news")
    must_run(node, "http PUT /bucket")
    for operation, step in WRITES.items():
        must_run(node, step)
        line = wait_until(lambda: logged_slowly(operation, step), f"{operation} is logged")[0]
        protocol = operation.split()[0]
        assert line.endswith(f' statement="{SHAPES[protocol]}"\n'), line
        assert (" consensus_ms=" in line) == (protocol not in ("kafka", "redis")), line
        assert " client=127.0.0.1" in line and "secret" not in line, line
        print(line)
        counted = f'cairn_request_duration_seconds_count{{protocol="{protocol}"}}'
        wait_until(lambda: node.metric(counted) >= 2, f"{operation} is counted")
