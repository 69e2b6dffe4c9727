#!/usr/bin/python3
"""A statement that read before a table's lock came and went starts again, also if it writes late or to a new leader."""
# SPDX-License-Identifier: Apache-2.0
import sys
from concurrent.futures import ThreadPoolExecutor

from cluster import PATIENT, Cluster, by_tier, wait_until
from oracle import connect
from table_locks_test import RELOAD, create, rows

COPY = "INSERT INTO t SELECT 3, generation, length(pg_advisory_xact_lock(n + 1)::text) FROM t WHERE id = 1"


def check_delayed_by(port, delay):
    holder, writer, locker = (connect(port) for _ in range(3))
    create(holder)
    rows(holder, "BEGIN; SELECT pg_advisory_xact_lock(1)")
    with ThreadPoolExecutor(1) as pool:
        answer = pool.submit(rows, writer, COPY)
        wait_until(lambda: rows(locker, f"SELECT unnest(pg_blocking_pids({writer.get_backend_pid()}))"), "it waits")
        rows(locker, RELOAD)
        delay()
        rows(holder, "COMMIT")
        answer.result()
    assert rows(locker, "SELECT id, generation FROM t ORDER BY id") == [("1", "1"), ("2", "1"), ("3", "1")]


def main():
    with Cluster(sys.argv[1], 3, PATIENT) as cluster:
        sql = connect(cluster.port)
        rows(sql, "CREATE TABLE kept (id int, generation int, n int)")
        check_delayed_by(cluster.port, lambda: rows(sql, f"SELECT pg_sleep({by_tier(0, 15)})"))
        check_delayed_by(cluster.port, cluster.nodes[0].stop)  # the founder leads the database, and hands that over


if __name__ == "__main__":
    main()
