#!/usr/bin/python3
"""Any node tells how much each table, index and database was used through the others, as PostgreSQL counts it."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it counts scans, and each worker makes one
import io
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, is_quick_test, wait_until  # noqa: E402
from recording import RecordedPostgres, recorded_whole  # noqa: E402

SCHEMA = """
    CREATE TABLE item (id int PRIMARY KEY, kind int, code int UNIQUE, tags int[], unread int, n int);
    INSERT INTO item SELECT i, i % 100, -i, ARRAY[i % 50], i, 0 FROM generate_series(1, 500) i;
    CREATE INDEX ON item (kind);
    CREATE INDEX ON item USING gin (tags);
    CREATE INDEX ON item (unread);
    CREATE TABLE line (id int, item int REFERENCES item ON DELETE CASCADE, n int);
    CREATE INDEX ON line (item);
    CREATE TABLE plain (i int);
    CREATE TABLE part (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
    CREATE TABLE low PARTITION OF part FOR VALUES FROM (0) TO (10);
    CREATE TABLE high PARTITION OF part FOR VALUES FROM (10) TO (20)"""
PLANS = "SET enable_seqscan = off; SET enable_bitmapscan = off; SET enable_hashjoin = off; SET enable_mergejoin = off"
STEPS = [
    "SELECT n FROM item WHERE id = 7",
    "SELECT n FROM item WHERE id IN (1, 2, 900)",
    "SELECT n FROM item WHERE id BETWEEN 100 AND 119",
    "SELECT n FROM item WHERE kind = 3",
    "SELECT n FROM item WHERE code = -3",
    "SELECT sum(n) FROM item",
    "SET LOCAL enable_bitmapscan = on; SELECT n FROM item WHERE tags @> '{7}'",
    "COPY plain FROM STDIN",
    "SELECT item.n FROM plain JOIN item ON id = i",
    "SELECT (SELECT sum(n) FROM item WHERE kind = i) FROM plain",
    "COPY plain TO STDOUT",
    "UPDATE item SET n = 1 WHERE id = 7",
    "UPDATE plain SET i = i + 1 WHERE i < 3",
    "BEGIN; DELETE FROM plain; ROLLBACK",
    "INSERT INTO item (id, code) VALUES (501, 1)",
    "INSERT INTO item (id, code) VALUES (502, 1), (503, 2) ON CONFLICT (code) DO UPDATE SET n = 2",
    "INSERT INTO item (id) VALUES (1) ON CONFLICT (id) DO NOTHING",
    "INSERT INTO line VALUES (1, 1, 0), (2, 2, 0)",
    "DELETE FROM item WHERE id = 1",
    "MERGE INTO item USING (VALUES (2), (600)) s (i) ON id = i "
    "WHEN MATCHED THEN UPDATE SET n = 3 WHEN NOT MATCHED THEN INSERT (id) VALUES (i)",
    "INSERT INTO part VALUES (1, 0), (2, 0), (11, 0)",
    "SELECT n FROM part WHERE id = 11",
    "SELECT sum(n) FROM part",
    "UPDATE part SET id = 12 WHERE id = 2",
    "CREATE INDEX ON high (n)",
]
TABLES = ("SELECT relname, seq_scan, seq_tup_read, idx_scan, idx_tup_fetch, n_tup_ins, n_tup_upd, n_tup_del "
          "FROM pg_stat_user_tables WHERE relname <> 'part'")
INDEXES = "SELECT indexrelname, idx_scan, idx_tup_read, idx_tup_fetch FROM pg_stat_user_indexes"


class Session:
    def __init__(self, port, database="cairn"):
        self.connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname=database)
        self.connection.autocommit = True

    def __call__(self, statement):
        with self.connection.cursor() as cursor:
            if statement.startswith("COPY"):
                return cursor.copy_expert(statement, io.StringIO("1\n2\n3\n"))
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else None

    def fails(self, statement):
        try:
            self(statement)
        except psycopg2.Error as error:
            return error.pgcode
        return None

    def usage(self):
        return {name: tuple(counts) for name, *counts in self(TABLES) + self(INDEXES) if any(counts)}


def usage_of_steps(worker, reader, flush):
    worker(SCHEMA)
    worker(PLANS)
    flush()
    found = []
    for step in STEPS:
        reader("SELECT pg_stat_reset()")
        worker(step)
        flush()
        found.append(reader.usage())
    return found


def check_dropped_table_is_forgotten(worker, reader):
    """It comes first: a shard looks for such tables when it is first asked, and then at most once a minute."""
    worker("CREATE TABLE gone (i int); INSERT INTO gone VALUES (1); CREATE TABLE kept AS SELECT 1 i")
    ((oid,),) = worker("SELECT 'gone'::regclass::oid")
    worker("DROP TABLE gone")
    worker("BEGIN; CREATE TABLE uncommitted AS SELECT 1 i")
    wait_until(lambda: reader(f"SELECT pg_stat_get_tuples_inserted({oid})") == [(0,)], "the counts are removed")
    worker("COMMIT")
    assert reader.usage().keys() == {"kept", "uncommitted"}


def check_sums_and_resets(sessions):
    reader = sessions[0]
    reader("SELECT pg_stat_reset()")
    for session in sessions:
        session("SELECT n FROM item WHERE id = 7; SELECT i + 1 FROM plain")
    plain = {"plain": (3, 9, None, None, 0, 0, 0)}
    assert reader.usage() == {"item": (0, 0, 3, 3, 0, 0, 0), "item_pkey": (3, 3, 3), **plain}, reader.usage()
    sessions[1]("SELECT pg_stat_reset_single_table_counters('item_pkey'::regclass)")
    assert reader.usage() == plain
    assert reader("SELECT seq_scan FROM pg_stat_xact_user_tables WHERE relname = 'plain'") == [(None,)]
    assert reader("SELECT seq_scan FROM pg_stat_all_tables WHERE relname = 'pg_class'") == [(None,)]


def check_own_paths(worker, reader):
    """A bulk load, column segments, a query on all nodes, and a vector index."""
    rows = 40000
    worker("RESET ALL; CREATE TABLE big (id int PRIMARY KEY, n int) WITH (partitioning = 'hash', partitions = 3)")
    reader("SELECT pg_stat_reset()")
    worker(f"INSERT INTO big SELECT i, 0 FROM generate_series(1, {rows}) i")
    assert reader.usage() == {"big": (0, 0, 0, 0, rows, 0, 0)}
    worker("ANALYZE big")
    for distribute in "never", "always":
        worker(f"SET cairn.distribute = {distribute}; SET cairn.cache_tables = always")
        for change, left in ("SELECT", rows), ("SELECT", rows), ("DELETE FROM big WHERE id = 5", rows - 1):
            worker(change)
            reader("SELECT pg_stat_reset()")
            worker("SELECT sum(n) FROM big")
            scans, read, *_ = reader.usage()["big"]
            assert read == left and (scans == 1 if distribute == "never" else scans >= 1), (distribute, scans, read)
        worker("INSERT INTO big VALUES (5, 0)")
    worker("RESET ALL; CREATE EXTENSION vector; CREATE TABLE point (v vector(2)); "
           "INSERT INTO point SELECT ARRAY[i, 100 - i] FROM generate_series(1, 100) i; "
           "CREATE INDEX nearest ON point USING hnsw (v vector_cosine_ops)")
    worker("SET enable_seqscan = off; SELECT v FROM point ORDER BY v <=> '[1,1]' LIMIT 1")
    assert reader.usage()["nearest"][0] >= 1


def check_database(ports, name):
    reader = Session(ports[0])
    first, second = Session(ports[1], name), Session(ports[2], name)
    first("CREATE TABLE t (id int PRIMARY KEY, n int)")
    totals = ("SELECT numbackends, xact_commit, xact_rollback, tup_returned, tup_fetched, tup_inserted, tup_updated, "
              f"tup_deleted, deadlocks FROM pg_stat_database WHERE datname = '{name}'")
    first("SELECT pg_stat_reset()")
    first("INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)")
    second("DELETE FROM t WHERE id = 3")
    second("BEGIN; UPDATE t SET n = 1; ROLLBACK")
    assert second.fails("SELECT 1 / 0") == "22012"
    reader("SELECT pg_stat_reset()")  # of another database
    assert reader(totals) == [(2, 3, 2, 3, 1, 3, 2, 1, 0)], reader(totals)
    first("BEGIN; UPDATE t SET n = 1 WHERE id = 1")
    second("BEGIN; UPDATE t SET n = 1 WHERE id = 2")
    with ThreadPoolExecutor() as pool:
        outcomes = pool.map(Session.fails, [first, second], [f"UPDATE t SET n = 2 WHERE id = {i}" for i in (2, 1)])
        victims = list(outcomes).count("40P01")
    assert victims > 0 and reader(totals)[0][-1] == victims


def check_counts(ports, name):
    sessions = [Session(port, name) for port in ports]
    results = zip(STEPS, usage_of_steps(sessions[0], sessions[1], lambda: None), expected)
    differences = [f"{step}\n  gave {ours}\n   not {theirs}" for step, ours, theirs in results if ours != theirs]
    assert not differences, "\n".join(differences)
    check_sums_and_resets(sessions)
    check_own_paths(sessions[0], sessions[2])


def in_new_database(check, ports):
    """A statement that a node runs again, as when a leader moves, is counted again. A wrong count fails every time."""
    for attempts_left in 3, 2, 1, 0:
        name = f"{check.__name__}_{attempts_left}"
        Session(ports[0])(f"CREATE DATABASE {name}")
        try:
            return check(ports, name)
        except AssertionError as error:
            if attempts_left == 0:
                raise
            print(f"{name}: {error}", file=sys.stderr)


@recorded_whole
def usage_in_postgres(port):
    worker = Session(port)
    return usage_of_steps(worker, Session(port), lambda: worker("SELECT pg_stat_force_next_flush()"))


with RecordedPostgres(["fsync=off", "autovacuum=off"]) as postgres:
    expected = usage_in_postgres(postgres.port)
with Cluster(sys.argv[1], 3) as cluster:
    all_ports = [node.port for node in cluster.nodes]
    writer, watcher = Session(all_ports[0]), Session(all_ports[1])
    check_dropped_table_is_forgotten(writer, watcher)
    in_new_database(check_counts, all_ports)
    in_new_database(check_database, all_ports)
    if not is_quick_test():  # it takes seconds to notice that a node is dead
        cluster.nodes[2].kill()
        wait_until(lambda: watcher.fails(TABLES) is None, "the view answers without the dead node")
        assert watcher.usage().keys() == {"kept", "uncommitted"}
