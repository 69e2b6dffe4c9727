#!/usr/bin/python3
"""Statements that meet other transactions' locks, and statements beyond the limits."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import is_sanitized, wait_until
from interleaving import count_differences
from oracle import ask, connect
from recording import RecordedPostgres
from shared_cluster import shared_cluster

# Reading it takes an advisory lock, so that another connection can tell that the statement has its snapshot.
SIGNAL = "(SELECT pg_advisory_lock(1) IS NOT NULL FROM job WHERE id = 3)"


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql[:200]}: {answer}"
    return answer.rows


def behind_a_change(port, change, statement):
    """The rows of a statement that began before `change` was committed."""
    first, second = connect(port), connect(port)
    rows(first, "DELETE FROM job; INSERT INTO job VALUES (1, 10), (2, 20), (3, 30)")
    rows(first, f"BEGIN; {change}")
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(rows, second, statement)
        probe = "SELECT CASE WHEN pg_try_advisory_lock(1) THEN NOT pg_advisory_unlock(1) ELSE true END"
        wait_until(lambda: waiting.done() or rows(first, probe) == [("t",)], "the statement has begun")
        rows(first, "COMMIT")
        result = sorted(waiting.result())
    rows(second, "SELECT pg_advisory_unlock_all()")
    return result


def check_newest_row_counts(port):
    change = "UPDATE job SET n = n + 10 WHERE id < 3"
    update = f"UPDATE job SET n = n + 1 WHERE {SIGNAL} AND n <= 20 RETURNING id, n"
    assert behind_a_change(port, change, update) == [("1", "21")]
    assert behind_a_change(port, "DELETE FROM job WHERE id = 1", update) == [("2", "21")]
    select = f"SELECT id, n * 2 FROM job WHERE {SIGNAL} AND n <= 20 ORDER BY 2 FOR UPDATE"
    assert behind_a_change(port, change, select) == [("1", "40")]
    joined = f"DELETE FROM job USING (VALUES (1, 10), (2, 20)) v (id, n) WHERE {SIGNAL} AND job.n = v.n RETURNING v.id"
    assert behind_a_change(port, "UPDATE job SET n = 20 WHERE id = 1", joined) == [("2",)]


def check_upsert_behind_included_column(port):
    """An UPDATE of an INCLUDE column writes the entry that the waiting upsert has looked up. That is no deadlock."""
    rows(connect(port), "CREATE TABLE tag (id int PRIMARY KEY, name text, n int, UNIQUE (name) INCLUDE (n));"
                        "INSERT INTO tag VALUES (1, 'a', 0)")
    upsert = f"INSERT INTO tag SELECT 2, 'a' WHERE {SIGNAL} ON CONFLICT (name) DO UPDATE SET n = tag.n + 1 RETURNING n"
    assert behind_a_change(port, "UPDATE tag SET n = 10 WHERE id = 1", upsert) == [("11",)]
    assert rows(connect(port), "SELECT n FROM tag WHERE name = 'a'") == [("11",)]


def check_workers_take_different_jobs(port):
    workers = [connect(port) for _ in range(4)]
    rows(workers[0], "DELETE FROM job; INSERT INTO job VALUES (1, 0), (2, 0), (3, 0)")
    take = ("UPDATE job SET n = 1 WHERE id IN "
            "(SELECT id FROM job WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id")
    assert [rows(worker, f"BEGIN; {take}") for worker in workers] == [[("1",)], [("2",)], [("3",)], []]
    assert ask(workers[3], "SELECT FROM job FOR SHARE NOWAIT").sqlstate == "55P03"
    for worker in workers:
        rows(worker, "ROLLBACK")


def check_interleavings(port):
    scripts = sorted(Path(__file__).with_name("interleavings").glob("*.txt"))
    with RecordedPostgres() as postgres:
        assert scripts and sum(count_differences(script, postgres.port, port) for script in scripts) == 0


def check_overtaken_statements_end(port):
    """A statement that starts again whenever its row has changed gets its turn, however busy that row is."""
    rows(connect(port), "CREATE TABLE hot (id int PRIMARY KEY, n int); INSERT INTO hot VALUES (1, 0)")
    merge = "MERGE INTO hot USING (VALUES (1)) v (id) ON hot.id = v.id WHEN MATCHED THEN UPDATE SET n = n + 1"

    def add(_):
        connection = connect(port)
        for _ in range(25):
            rows(connection, merge)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(add, range(8)))
    assert rows(connect(port), "SELECT n FROM hot") == [("200",)]


def check_weak_level_keeps_ctid(port):
    """A statement that locks rows has a snapshot at every level, and so takes no unchanged row for an updated one."""
    cairn = connect(port)
    rows(cairn, "SET cairn.consistency = 'eventual'")
    assert rows(cairn, "UPDATE hot SET n = 0 WHERE ctid = (SELECT ctid FROM hot) RETURNING n") == [("0",)]
    rows(cairn, "MERGE INTO hot USING (VALUES (1)) v (id) ON hot.id = v.id WHEN MATCHED THEN UPDATE SET n = 1")


def check_limits(port):
    cairn = connect(port)
    depth = 300 if is_sanitized(sys.argv[1]) else 900  # a sanitizer's stack frames are several times as large
    assert rows(cairn, "SELECT n" + " + 1" * depth + " FROM (VALUES (0)) v (n)") == [(str(depth),)]
    assert len(rows(cairn, " UNION ".join(f"SELECT {n}" for n in range(1500)))) == 1500
    assert rows(cairn, f"SELECT count(*) FROM job WHERE id IN ({', '.join(map(str, range(20000)))})") == [("3",)]
    assert ask(cairn, "SELECT 1" + " + 1" * 100000).sqlstate == "54001"

    endless = "WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT count(*) FROM r"
    rows(cairn, "SET cairn.statement_memory = '4MB'")
    assert ask(cairn, "SELECT cardinality(array_agg(g)) FROM generate_series(1, 1000000) g").sqlstate == "53200"
    assert ask(cairn, f"SET LOCAL temp_file_limit = '1MB'; {endless}").sqlstate == "53400"
    # These spill: with readers that take turns, without columns, and again for each outer row.
    wide = "WITH w AS MATERIALIZED (SELECT g, repeat(g::text, 200) v, NULL n FROM generate_series(1, {}) g)"
    assert rows(cairn, wide.format(10000) + """SELECT count(*), sum(CASE WHEN g % 1000 = 1 THEN
        (SELECT left(b.v, 4)::int FROM w b OFFSET a.g + 998 LIMIT 1) END)
        FROM w a WHERE v = repeat(g::text, 200) AND n IS NULL""") == [("10000", "46000")]
    assert rows(cairn, "WITH w AS MATERIALIZED (SELECT FROM generate_series(1, 500000)) SELECT count(*) FROM w") == [
        ("500000",)]
    assert rows(cairn, f"SELECT ({wide.format('top')} SELECT max(left(v, 4)::int) FROM w WHERE g > 999) "
                       "FROM (VALUES (9000), (8000)) t (top) ORDER BY 1") == [("8000",), ("9000",)]
    assert rows(cairn, """WITH w AS (SELECT repeat(md5(g::text), 200) v FROM generate_series(1, 3000) g)
        SELECT count(*) FROM w a JOIN w b USING (v)""") == [("3000",)]  # a full batch of these values would not fit
    assert rows(cairn, "SELECT max(g) OVER () FROM generate_series(1, 1000000) g LIMIT 1") == [("1000000",)]
    assert rows(cairn, "SELECT * FROM generate_series(1, 300000) g ORDER BY -g LIMIT 1") == [("300000",)]

    rows(cairn, "SET statement_timeout = 200")
    for sql in ("SELECT count(*) FROM generate_series(1, 1e15::bigint)",
                "SELECT FROM generate_series(1, 1e15::bigint) a, generate_series(1, 1000) b WHERE a + b < 0"):
        assert ask(cairn, sql).sqlstate in ("57014", "53200"), sql


def main():
    with shared_cluster(sys.argv[1]) as cluster:
        rows(connect(cluster.port), "CREATE TABLE job (id int PRIMARY KEY, n int)")
        check_newest_row_counts(cluster.port)
        check_upsert_behind_included_column(cluster.port)
        check_workers_take_different_jobs(cluster.port)
        check_interleavings(cluster.port)
        check_overtaken_statements_end(cluster.port)
        check_weak_level_keeps_ctid(cluster.port)
        check_limits(cluster.port)


if __name__ == "__main__":
    main()
