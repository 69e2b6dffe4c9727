#!/usr/bin/python3
"""A transaction shares no commit in which another's partition or lock could make it fail."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from cluster import PATIENT, Cluster, wait_until
from statements import ONE_SHARD, connect, fails, run

TABLES = [f"table{number}" for number in range(8)]


def count_shared(node, tables, setting="lock_timeout = 0", errors=()):
    """Each of the tables is written by a session. Returns how many transactions have ever shared a commit."""
    def write(table):
        with closing(connect(node.port)) as sql:
            run(sql, f"SET {setting}")
            for _ in range(10):
                assert fails(sql, f"SELECT cairn.set_key('{table}', pg_backend_pid(), 1)") in (None, *errors)

    with ThreadPoolExecutor(len(tables)) as pool:
        list(pool.map(write, tables))
    return node.metric("cairn_transaction_grouped_total")


def check(node):
    for table in TABLES:
        subprocess.run([node.binary, "table", "create", table, "--partitioning", "single", "--address", node.address],
                       check=True, capture_output=True)
    same = TABLES[:1] * len(TABLES)
    counts = [count_shared(node, TABLES), count_shared(node, same, "statement_timeout = 500", ["57014"]),
              count_shared(node, same, "lock_timeout = 100", ["55P03"])]
    assert counts == [0, 0, 0], counts
    wait_until(lambda: count_shared(node, same), "patient writers of one partition share commits")


if __name__ == "__main__":
    with Cluster(sys.argv[1], 1, ONE_SHARD + PATIENT) as cluster:
        check(cluster.nodes[0])
