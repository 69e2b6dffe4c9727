#!/usr/bin/python3
"""Long work reports how many rows it has gone through, and a total that is right within a factor of two.

Each statement is stopped halfway by an advisory lock, and is watched through another node.
"""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, a worker would stop the statement before it has sent the rows that are counted
import sys
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, wait_until
from statements import connect, run

SIZES = (6000, 60000)
STATEMENTS = [
    ("index build", "CREATE INDEX ON {t} (pause(n, {half}))"),
    ("index build", "CREATE INDEX CONCURRENTLY ON {t} (pause(n, {half}))"),
    ("rewrite", "ALTER TABLE {t} ALTER n TYPE bigint USING pause(n, {half})"),
    ("validation", "ALTER TABLE {t} ADD CHECK (pause(n, {half}) > 0)"),
    ("UPDATE", "UPDATE {t} SET n = 0 WHERE pause(n, {half}) % 100 = 0"),
    ("DELETE", "DELETE FROM {t} WHERE pause(n, {half}) % 100 = 0"),
    ("INSERT", "INSERT INTO {t} SELECT -id, pause(n, {half}) FROM {t}"),
    ("fill from a query", "CREATE TABLE {t}_copy AS SELECT pause(n, {half}) FROM {t}"),
]


def check(table, rows, command, statement):
    worker, watcher = connect(cluster.nodes[1].port), connect(cluster.nodes[2].port)
    run(worker, f"CREATE TABLE {table} (id int PRIMARY KEY, n int)")
    run(worker, f"INSERT INTO {table} SELECT i, i FROM generate_series(1, {rows}) i")
    pid, = run(worker, "SELECT pg_backend_pid()")[0]
    with ThreadPoolExecutor(1) as pool:
        run(watcher, f"SELECT pg_advisory_lock({rows // 2})")
        work = pool.submit(run, worker, statement.format(t=table, half=rows // 2))
        try:
            report = f"SELECT command, rows_read, rows_total FROM cairn.progress WHERE pid = {pid}"
            shown, read, total = wait_until(lambda: run(watcher, f"{report} AND rows_read > {rows // 4}"), statement)[0]
            assert shown == command and read < rows and rows / 2 < total < rows * 2, (statement, shown, read, total)
            if command == "index build":
                assert run(watcher, "SELECT tuples_total, blocks_done < blocks_total "
                           f"FROM pg_stat_progress_create_index WHERE pid = {pid}") == [(total, True)]
        finally:
            run(watcher, "SELECT pg_advisory_unlock_all()")
        work.result()
    wait_until(lambda: not run(watcher, report), "the report is gone")


with Cluster(sys.argv[1], 3, aged=False) as cluster:
    run(connect(cluster.port), """
        CREATE FUNCTION pause(n bigint, at bigint) RETURNS bigint IMMUTABLE LANGUAGE sql
        AS 'SELECT CASE WHEN n = at THEN n + length(pg_advisory_xact_lock_shared(at)::text) ELSE n END'""")
    for number, (name, text) in enumerate(STATEMENTS):
        size = SIZES[number % 2]
        check(f"t{number}", size, name, text)
