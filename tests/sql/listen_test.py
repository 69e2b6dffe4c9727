#!/usr/bin/python3
"""What one session does to others, on three nodes and on PostgreSQL alike: NOTIFY, activity, locks, settings."""
# SPDX-License-Identifier: Apache-2.0
import select
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster  # noqa: E402
from recording import RecordedPostgres, recorded, recorded_whole  # noqa: E402


def connect(port, database="cairn", **options):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname=database, **options)
    connection.autocommit = True
    return connection


def run(connection, statement):
    with connection.cursor() as cursor:
        try:
            cursor.execute(statement)
        except psycopg2.Error as error:
            return error.pgcode
        return cursor.fetchall() if cursor.description else None


def payloads_until(listener, last):
    deadline = time.monotonic() + 120
    while not listener.notifies or listener.notifies[-1].payload != last:
        assert time.monotonic() < deadline, listener.notifies
        select.select([listener], [], [], 1)
        listener.poll()
    got = [notification.payload for notification in listener.notifies]
    listener.notifies.clear()
    return got


def check_notifications(ports):
    listener, sender = connect(ports[0]), connect(ports[1])
    run(sender, "NOTIFY a, 'too early'")
    run(listener, "LISTEN a; LISTEN b; LISTEN a")
    run(listener, "BEGIN; LISTEN c; UNLISTEN a; ROLLBACK")
    assert run(listener, "SELECT * FROM pg_listening_channels()") == [("a",), ("b",)]
    run(connect(ports[2], "postgres"), "NOTIFY a, 'another database'")
    run(sender, "NOTIFY c, 'nobody listens'")
    run(sender, "BEGIN; NOTIFY a, 'undone'; ROLLBACK")
    assert run(sender, "NOTIFY a, 'failed'; SELECT 1 / 0") == "22012"
    run(sender, "BEGIN; NOTIFY a, '1'; SAVEPOINT s; NOTIFY a, 'undone'; ROLLBACK TO s; "
                "NOTIFY b, '2'; NOTIFY a, '1'; COMMIT")
    run(connect(ports[2]), "BEGIN READ ONLY; SELECT pg_notify('a', g::text) FROM generate_series(3, 20000) g; COMMIT")
    assert payloads_until(listener, "20000") == [str(number) for number in range(1, 20001)]

    run(listener, "NOTIFY a, 'own'")
    assert [(own.pid, own.channel) for own in listener.notifies] == [(listener.get_backend_pid(), "a")]
    listener.notifies.clear()
    run(listener, "BEGIN")
    run(sender, "NOTIFY a, 'held'")
    run(listener, "SELECT pg_sleep(0.3)")
    assert not listener.notifies
    run(listener, "COMMIT")
    assert payloads_until(listener, "held") == ["held"]
    run(listener, "UNLISTEN a")
    run(sender, "NOTIFY a, 'unheard'; NOTIFY b, 'end'")
    assert payloads_until(listener, "end") == ["end"]
    run(listener, "DISCARD ALL")
    assert run(listener, "SELECT pg_listening_channels()") == []
    for arguments in ("NULL, ''", "repeat('c', 64), ''", "'a', repeat('p', 8000)"):
        assert run(sender, f"SELECT pg_notify({arguments})") == "22023"


def check_activity(ports):
    watched, watcher = connect(ports[0], application_name="watched"), connect(ports[1])
    statement = "BEGIN; SELECT pg_advisory_lock(3, 4)"
    run(watched, statement)
    where = "FROM pg_stat_activity WHERE application_name = 'watched'"
    assert run(watcher, f"SELECT pid, datname, state, query {where}") == [
        (watched.get_backend_pid(), "cairn", "idle in transaction", statement)]
    assert run(watcher, "SELECT classid, objid, objsubid, mode, granted FROM pg_locks WHERE locktype = 'advisory'") == [
        (3, 4, 2, "ExclusiveLock", True)]
    assert run(watcher, f"SELECT pg_terminate_backend(pid) {where}") == [(True,)]
    run(watcher, "SELECT pg_advisory_lock(3, 4)")
    assert run(watcher, "SELECT pg_cancel_backend(-1)") == [(False,)]


def check_stored_settings(ports):
    owner = connect(ports[0])
    run(owner, "CREATE DATABASE tuned")
    run(owner, "ALTER DATABASE tuned SET timezone = 'Asia/Tokyo'; ALTER DATABASE tuned SET app.a = 'database'")
    run(owner, "ALTER DATABASE tuned SET app.b = 'database'; ALTER ROLE cairn IN DATABASE tuned SET app.a = 'role'")
    assert run(owner, "ALTER DATABASE tuned SET timezone = 'nowhere'") == "22023"
    shown = "SELECT current_setting('timezone'), current_setting('app.a', true), current_setting('app.b', true)"
    assert run(connect(ports[1], "tuned", options="-c app.b=client"), shown) == [("Asia/Tokyo", "role", "client")]
    assert run(connect(ports[1]), shown)[0][1:] == (None, None)
    run(owner, "ALTER DATABASE tuned RESET ALL")
    assert run(connect(ports[2], "tuned"), shown)[0][1:] == ("role", None)


def check_template(ports):
    owner = connect(ports[0])
    run(owner, "CREATE DATABASE model")
    model = connect(ports[1], "model")
    run(model, "CREATE TYPE e AS ENUM ('a'); CREATE TABLE t (id serial PRIMARY KEY, n int UNIQUE, e e DEFAULT 'a');"
               "INSERT INTO t (n) SELECT generate_series(1, 5000); CREATE TEMP TABLE own (n int)")
    model.close()
    assert run(owner, "CREATE DATABASE made TEMPLATE model") is None
    assert run(owner, "CREATE DATABASE other TEMPLATE missing") == "3D000"
    made = connect(ports[2], "made")
    assert run(made, "INSERT INTO t (n) VALUES (5000)") == "23505"
    assert run(made, "CREATE TABLE u AS SELECT * FROM t; INSERT INTO t (n) VALUES (0) RETURNING id, e") == [(5002, "a")]
    assert run(made, "SELECT count(*) FROM u") == run(connect(ports[0], "model"), "SELECT count(*) FROM t") == [(5000,)]


def check_exported_snapshot(ports):
    exporter, importer = connect(ports[0], "made"), connect(ports[1], "made")
    [(name,)] = run(exporter, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_export_snapshot()")
    run(importer, "DELETE FROM u")
    for statement, outcome in ((f"SET TRANSACTION SNAPSHOT '{name}'; SELECT count(*) FROM u", [(5000,)]),
                               (f"SELECT 1; SET TRANSACTION SNAPSHOT '{name}'", "25001"),
                               ("SET TRANSACTION SNAPSHOT 'FFFFFFFFFFFFFFFF-1'", "22023"),
                               ("SELECT count(*) FROM u", [(0,)])):
        assert run(importer, f"BEGIN ISOLATION LEVEL REPEATABLE READ; {statement}") == outcome, statement
        run(importer, "ROLLBACK")
    if len(set(ports)) > 1:  # PostgreSQL, which is one server, allows writes
        run(importer, f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{name}'")
        assert run(importer, "DELETE FROM t") == "25006"
        run(importer, "ROLLBACK")
    exporter.close()
    with tempfile.TemporaryDirectory() as directory:
        target = f"--dbname=host=127.0.0.1 port={ports[2]} user=cairn dbname="
        subprocess.run(["pg_dump", "--jobs=2", "-Fd", "-f", directory, target + "made"], check=True)
        run(importer, "CREATE DATABASE again")
        subprocess.run(["pg_restore", "--jobs=2", target + "again", directory], check=True)
    assert run(connect(ports[0], "again"), "SELECT count(*) FROM t") == [(5001,)]


def check_waiting_writers(ports):
    """The second of two transactions waits for the first, and then sees its rows."""
    first, second = connect(ports[0]), connect(ports[1])
    run(first, "CREATE TABLE counts (k int UNIQUE DEFERRABLE, n int); INSERT INTO counts VALUES (1, 0), (2, 0)")
    merge = ("MERGE INTO counts USING (VALUES (1), (2)) s(k) ON counts.k = s.k WHEN MATCHED AND n = 0 THEN DELETE "
             "WHEN MATCHED THEN UPDATE SET n = n + 1 WHEN NOT MATCHED THEN INSERT VALUES (s.k, 100)")
    with ThreadPoolExecutor() as pool:
        for change, waiting, outcome in (
                ("INSERT INTO counts VALUES (3, 3)", "INSERT INTO counts VALUES (3, 4)", "23505"),
                ("UPDATE counts SET n = 5 WHERE k = 1; DELETE FROM counts WHERE k = 2", merge, None)):
            run(first, f"BEGIN; {change}")
            answer = pool.submit(run, second, waiting)
            run(first, "SELECT pg_sleep(0.3); COMMIT")
            assert answer.result() == outcome
    assert run(first, "SELECT * FROM counts ORDER BY k") == [(1, 6), (2, 100), (3, 3)]


@recorded_whole
def sorted_rows(port, query):
    return sorted(run(connect(port), query))


def check_relations(port, oracle_port):
    """Each relation of PostgreSQL's exists once, with its columns, and can be read or is refused by name."""
    listing = """SELECT nspname || '.' || relname, array_agg(attname::text ORDER BY attnum) FROM pg_class c
        JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid AND attnum > 0
        WHERE relkind IN ('r', 'v') GROUP BY 1"""
    connection = connect(port)
    wanted = sorted_rows(oracle_port, listing)
    got = sorted(row for row in run(connection, listing) if "pg_stat_statements" not in row[0])  # an extension's
    assert got == wanted, [row for row in got + wanted if row not in got or row not in wanted]
    for name, _ in wanted:
        with connection.cursor() as cursor:
            try:
                cursor.execute(f"SELECT * FROM {name}")
            except psycopg2.errors.FeatureNotSupported as error:
                assert f"reading {name.split('.')[1]} is not" in str(error), (name, error)
    own = "SELECT count(*) FROM pg_namespace WHERE nspname = 'cairn'"
    assert run(connection, own) == [(0,)] and run(connection, f"SET cairn.show_own_schema = on; {own}") == [(1,)]


def check_sessions(ports):
    check_notifications(ports)
    check_activity(ports)
    check_stored_settings(ports)
    check_template(ports)
    check_exported_snapshot(ports)
    check_waiting_writers(ports)


@recorded
def check_postgres(port):
    check_sessions([port] * 3)


def main():
    with Cluster(sys.argv[1], 3) as cluster, RecordedPostgres() as postgres:
        check_relations(cluster.nodes[0].port, postgres.port)
        check_postgres(postgres.port)
        check_sessions([node.port for node in cluster.nodes])
        listener = connect(cluster.nodes[0].port)
        run(listener, "LISTEN at_shutdown")
        for node in cluster.nodes:
            node.stop()


main()
