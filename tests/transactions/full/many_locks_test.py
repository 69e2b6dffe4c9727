#!/usr/bin/python3
"""A transaction with over 100,000 row locks outlasts the restart of their leader, and its death."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster, wait_until
from statements import connect, run

ROWS = 110_000


def restart(node):
    node.stop()
    node.start()
    cluster.wait_healthy()


def kill(node):
    node.kill()


with Cluster(sys.argv[1], 3) as cluster:
    run(connect(cluster.port), f"CREATE TABLE t AS SELECT generate_series(1, {ROWS}) AS id, 0 AS n")
    for fault in restart, kill:
        query = "SELECT leader FROM cairn.partitions WHERE table_name LIKE '%sql.1' LIMIT 1"
        at = wait_until(lambda: run(connect(cluster.port), query)[0][0], "the database has a leader") - 1
        sql = connect(cluster.nodes[at - 1].port)
        run(sql, "BEGIN; UPDATE t SET n = n + 1")
        fault(cluster.nodes[at])
        run(sql, "COMMIT")
    assert run(sql, "SELECT sum(n) FROM t") == [(2 * ROWS,)]
