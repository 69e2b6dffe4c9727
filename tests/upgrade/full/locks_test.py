#!/usr/bin/python3
"""A transaction with more locks than 0.4.0 keeps outlasts the upgrade of their leader. Afterwards, locks are
reclaimed."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from statements import connect, run

sys.path.append(str(Path(__file__).resolve().parents[1]))
from released import RELEASE_COMMITS, released_binary  # noqa: E402

ROWS = 110_000


def restart_upgraded(node):
    node.stop()
    node.binary = Path(sys.argv[1]).resolve()
    node.start()
    cluster.wait_healthy()


def leader_first():
    first = "SELECT leader FROM cairn.partitions WHERE table_name LIKE '%sql.1' LIMIT 1"
    at = wait_until(lambda: run(connect(cluster.port), first)[0][0], "the database has a leader") - 1
    return cluster.nodes[at:] + cluster.nodes[:at]


with Cluster(released_binary(RELEASE_COMMITS[5]), 3, aged=False) as cluster:
    run(connect(cluster.port), f"CREATE TABLE t AS SELECT generate_series(1, {ROWS}) AS id, 0 AS n")
    leader, home, last = leader_first()
    restart_upgraded(home)
    sql = connect(home.port)
    for node in leader, leader, last:  # the second time, the locks may go back to the old binary
        print(f"restarting {node.address}", flush=True)
        run(sql, "BEGIN; UPDATE t SET n = n + 1")
        restart_upgraded(node)
        run(sql, "COMMIT")
    wait_until(lambda: all(node.status()["cluster_version"] > 5 for node in cluster.nodes), "the version has risen")
    leader, home, _ = leader_first()
    sql = connect(home.port)
    run(sql, "BEGIN; UPDATE t SET n = n + 1")
    leader.kill()
    run(sql, "COMMIT")
    assert run(sql, "SELECT sum(n) FROM t") == [(4 * ROWS,)]
