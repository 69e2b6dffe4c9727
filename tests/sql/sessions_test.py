#!/usr/bin/python3
"""Several sessions on three nodes: isolation, locks, cancel, COPY, the extended protocol, and bad input."""
# SPDX-License-Identifier: Apache-2.0
import io
import select
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from raw_postgres import Wire, bind, execute, parse, query  # noqa: E402


class Session:
    def __init__(self, node, database="cairn"):
        self.connection = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[node].port, user="u", dbname=database)
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()

    def __call__(self, statement):
        """The first value of the result, if there is one."""
        self.cursor.execute(statement)
        row = self.cursor.fetchone() if self.cursor.description else None
        return row[0] if row else None


class Sessions(unittest.TestCase):
    def setUp(self):
        self.a, self.b, self.c = Session(0), Session(1), Session(2)
        self.pool = ThreadPoolExecutor(2)
        self.a("DROP TABLE IF EXISTS t, child; CREATE TABLE t (id int PRIMARY KEY, v int);"
               "INSERT INTO t VALUES (1, 0), (2, 0)")

    def tearDown(self):
        for session in (self.a, self.b, self.c):
            session.connection.close()
        self.pool.shutdown()

    @contextmanager
    def fails(self, sqlstate):
        with self.assertRaises(psycopg2.Error) as caught:
            yield
        self.assertEqual(caught.exception.pgcode, sqlstate, caught.exception)

    def blocked(self, session, statement):
        """Starts the statement, and returns its future once it waits for a lock."""
        future = self.pool.submit(session, statement)
        wait_until(lambda: future.done() or self.c("SELECT count(*) FROM cairn.locks WHERE NOT granted"), "it waits")
        self.assertFalse(future.done(), "the statement did not wait")
        return future

    def test_read_committed_waits_and_checks_the_row_again(self):
        self.a("BEGIN; UPDATE t SET v = 5 WHERE id = 1")
        update = self.blocked(self.b, "UPDATE t SET v = v + 1 WHERE v = 0 RETURNING id")
        self.a("COMMIT")
        self.assertEqual(update.result(), 2)
        self.assertEqual(self.c("SELECT sum(v) FROM t"), 6)

    def test_weak_table_locks(self):
        weak = ("ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE")
        self.c("CREATE TABLE child (id int PRIMARY KEY, v int) WITH (partitioning = 'hash', partitions = 2);"
               "INSERT INTO child VALUES (1, 0)")
        for table in ("t", "child"):
            for mode in weak:
                with self.subTest(table=table, mode=mode):
                    self.a(f"BEGIN; LOCK {table} IN {mode} MODE")
                    self.b(f"BEGIN; LOCK {table} IN ROW EXCLUSIVE MODE; UPDATE {table} SET v = v + 1; COMMIT")
                    waiting = self.blocked(self.b, f"BEGIN; LOCK {table} IN EXCLUSIVE MODE")
                    self.a("COMMIT")
                    waiting.result()
                    with self.fails("55P03"):
                        self.a(f"BEGIN; LOCK {table} IN {mode} MODE NOWAIT")
                    self.a(f"ROLLBACK; BEGIN; LOCK {table} IN ACCESS SHARE MODE; COMMIT")
                    self.b("COMMIT")
            self.a(f"BEGIN; LOCK {table} IN SHARE UPDATE EXCLUSIVE MODE")
            with self.fails("55P03"):
                self.b(f"BEGIN; LOCK {table} IN SHARE UPDATE EXCLUSIVE MODE NOWAIT")
            self.b("ROLLBACK")
            self.a(f"LOCK {table}; TRUNCATE {table}; COMMIT")

    def test_a_lock_on_a_parent_covers_its_partitions(self):
        self.a("CREATE TABLE child (k int, v int) PARTITION BY LIST (k); CREATE TABLE part PARTITION OF child DEFAULT;"
               "INSERT INTO child VALUES (1, 0)")
        for locked, written in ("child", "part"), ("child", "child"), ("part", "child"):
            self.a(f"BEGIN; LOCK {locked} IN SHARE MODE")
            waiting = self.blocked(self.b, f"UPDATE {written} SET v = v + 1")
            self.a("COMMIT")
            waiting.result()
        self.a("BEGIN; LOCK ONLY child")
        self.b("UPDATE part SET v = 0")
        self.a("COMMIT")

    def test_access_exclusive_and_access_share_keep_out_each_other(self):
        for held, wanted in ("SHARE", "EXCLUSIVE"), ("EXCLUSIVE", "SHARE"):
            self.a(f"BEGIN; LOCK t IN ACCESS {held} MODE")
            with self.fails("55P03"):
                self.b(f"BEGIN; LOCK t IN ACCESS {wanted} MODE NOWAIT")
            waiting = self.blocked(self.b, f"ROLLBACK; BEGIN; LOCK t IN ACCESS {wanted} MODE")
            self.a("COMMIT")
            waiting.result()
            self.b("COMMIT")

    def test_a_dump_waits_for_access_exclusive(self):
        self.a("BEGIN; LOCK t")
        self.c("SET cairn.consistency = 'eventual'; TABLE t; RESET cairn.consistency")
        waiting = self.blocked(self.b, "BEGIN READ ONLY; LOCK t IN ACCESS SHARE MODE")
        self.a("COMMIT")
        waiting.result()
        self.a("BEGIN; LOCK t")
        self.b("SET LOCAL lock_timeout = 50")
        with self.fails("55P03"):
            self.b.cursor.copy_expert("COPY t TO STDOUT", io.StringIO())
        self.a("COMMIT")

    def test_metrics(self):
        def metric(name):
            lines = cluster.nodes[0].http("GET", "/metrics")[1].decode().splitlines()
            return next(int(line.split()[-1]) for line in lines if line.startswith(f"cairn_sql_{name}"))

        growth = {"statements_total": 2, "plans_total": 2, "errors_total": 1, "rows_returned_total": 500}
        before = {name: metric(name) for name in growth}
        self.a("SELECT generate_series(1, 500)")
        with self.fails("22012"):
            self.a("SELECT 1 / v FROM t")
        wait_until(lambda: all(metric(name) >= before[name] + growth[name] for name in growth), "the counters grow")
        self.assertGreaterEqual(metric("sessions"), 1)

    def test_repeatable_read_keeps_its_snapshot(self):
        self.a("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        self.b("UPDATE t SET v = 1")
        self.assertEqual(self.a("SELECT v FROM t WHERE id = 1"), 0)
        with self.fails("40001"):
            self.a("UPDATE t SET v = 2 WHERE id = 1")

    def test_serializable_refuses_write_skew(self):
        for session in (self.a, self.b):
            self.assertEqual(session("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT sum(v) FROM t"), 0)
        self.a("UPDATE t SET v = 1 WHERE id = 1")
        with self.fails("40001"):
            self.b("UPDATE t SET v = 1 WHERE id = 2")
            self.a("COMMIT")
            self.b("COMMIT")

    def test_serializable_remembers_ranges_across_a_rollback_to(self):
        """The other's row is new, so only the range can notice it."""
        read = "count(*) FROM t WHERE id > 100"
        for key, reads in enumerate((f"SELECT {read}; SAVEPOINT s; ROLLBACK TO s",
                                     f"SAVEPOINT s; SELECT {read}; ROLLBACK TO s",
                                     f"DO 'BEGIN PERFORM {read}; RAISE SQLSTATE ''22012''; "
                                     "EXCEPTION WHEN division_by_zero THEN END'"), 101):
            self.a(f"BEGIN ISOLATION LEVEL SERIALIZABLE; {reads}")
            self.b("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT v FROM t WHERE id = 1;"
                   f"INSERT INTO t VALUES ({key}, 0); COMMIT")
            with self.subTest(reads), self.fails("40001"):
                self.a("UPDATE t SET v = v + 1 WHERE id = 1; COMMIT")
            self.a("ROLLBACK")

    def test_serializable_refuses_two_versions_of_one_row(self):
        self.a("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1")
        self.b("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT v FROM t WHERE id = 1; UPDATE t SET v = 1 WHERE id = 2;"
               "COMMIT")
        with self.fails("23505"):
            self.a("SAVEPOINT s; INSERT INTO t VALUES (2, 0)")
        with self.fails("40001"):
            self.assertEqual(self.a("ROLLBACK TO s; SELECT v FROM t WHERE id = 2"), 0)
            self.a("UPDATE t SET v = 1 WHERE id = 1; COMMIT")

    def test_serializable_refuses_write_skew_across_ddl(self):
        for options in ("", "WITH (partitions = 2)"):
            for ddl in ("DROP INDEX by_v", "ALTER TABLE child ALTER v TYPE bigint", "TRUNCATE child"):
                with self.subTest(options=options, ddl=ddl):
                    self.c(f"DROP TABLE IF EXISTS child; CREATE TABLE child (id int PRIMARY KEY, v int) {options};"
                           "CREATE INDEX by_v ON child (v); DELETE FROM t")
                    self.a("BEGIN ISOLATION LEVEL SERIALIZABLE; SET LOCAL enable_seqscan = off")
                    self.assertEqual(self.a("SELECT count(*) FROM child WHERE v = 1"), 0)
                    self.c(ddl)
                    self.b("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM t;"
                           "INSERT INTO child VALUES (1, 1); COMMIT")
                    self.a("INSERT INTO t VALUES (1, 1)")
                    with self.fails("40001"):
                        self.a("COMMIT")

    def test_a_serializable_reader_outlasts_ddl(self):
        self.a("CREATE TABLE child (id int)")
        self.a("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM child")
        self.b("TRUNCATE child")
        self.assertEqual(self.a("SELECT count(*) FROM t"), 2)
        self.a("COMMIT")

    def test_a_duplicate_that_was_looked_for_is_a_conflict(self):
        self.a("CREATE UNIQUE INDEX ON t (v) WHERE id > 2")
        self.a("SET cairn.distribute = auto")  # workers count as having read their whole table
        for look, row, sqlstate in (("id = 3", "3, 8", "40001"), ("id > 2", "3, 8", "40001"),
                                    ("v + 0 = 7", "4, 7", "40001"), ("id = 1", "3, 8", "23505"),
                                    ("id = 1", "4, 7", "23505"), ("true", "1, 0", "23505")):
            self.a(f"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM t WHERE {look}")
            self.b("INSERT INTO t VALUES (3, 7)")
            with self.fails(sqlstate):
                self.a(f"INSERT INTO t VALUES ({row})")
            self.a("ROLLBACK; DELETE FROM t WHERE id = 3")

    def test_row_locks_conflict_as_in_postgresql(self):
        modes = ("KEY SHARE", "SHARE", "NO KEY UPDATE", "UPDATE")
        holders = [(f"SELECT * FROM t WHERE id = 1 FOR {mode}", i) for i, mode in enumerate(modes)]
        holders += [("UPDATE t SET v = 1, id = id WHERE id = 1", 2), ("UPDATE t SET id = 3 WHERE id = 1", 3),
                    ("INSERT INTO t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET id = 3", 3),
                    ("DELETE FROM t WHERE id = 1", 3), ("DELETE FROM t", 3)]
        for statement, held in holders:
            for wanted, mode in enumerate(modes):
                self.a(f"BEGIN; {statement}")
                free = self.b(f"SELECT id FROM t WHERE id = 1 FOR {mode} SKIP LOCKED") == 1
                self.a("ROLLBACK")
                self.assertEqual(free, held + wanted < 3, f"{statement}, then FOR {mode}")
                self.b("SELECT * FROM t FOR UPDATE")  # waits until the locks are released

    def test_a_child_waits_for_a_parent_that_is_locked_for_update(self):
        self.a("UPDATE t SET v = id; ALTER TABLE t ADD UNIQUE (v);"
               "CREATE TABLE child (id int REFERENCES t, v int REFERENCES t (v))")
        for row in ("1, NULL", "NULL, 1"):
            self.a("BEGIN; SELECT * FROM t WHERE id = 1 FOR NO KEY UPDATE")
            self.b(f"INSERT INTO child VALUES ({row})")
            self.a("SELECT * FROM t WHERE id = 1 FOR UPDATE")
            insert = self.blocked(self.b, f"INSERT INTO child VALUES ({row})")
            self.a("COMMIT")
            insert.result()

    def test_read_committed_follows_a_changed_key(self):
        for change, new_id in (("id = 3 WHERE id = 1", 3), ("id = id - 1", 0)):
            self.a("DELETE FROM t; INSERT INTO t VALUES (1, 5), (2, 0)")
            self.a(f"BEGIN; UPDATE t SET {change}")
            update = self.blocked(self.b, "UPDATE t SET v = 6 WHERE v = 5 RETURNING id")
            self.a("COMMIT")
            self.assertEqual(update.result(), new_id)

    def test_changed_keys_of_different_rows_do_not_conflict(self):
        for session, old_id in ((self.a, 1), (self.b, 2)):
            session(f"BEGIN ISOLATION LEVEL REPEATABLE READ; UPDATE t SET id = id + 10 WHERE id = {old_id}")
        self.a("COMMIT")
        self.b("COMMIT")
        self.assertEqual(self.c("SELECT sum(id) FROM t"), 23)

    def test_an_altered_sequence_repeats_no_value(self):
        self.a("CREATE TABLE child (id int GENERATED BY DEFAULT AS IDENTITY)")
        take = "SELECT nextval('child_id_seq')"
        changes = [f"ALTER SEQUENCE child_id_seq {change}" for change in
                   ("INCREMENT 10", "INCREMENT 3", "AS smallint", "MAXVALUE 30000", "MINVALUE -5", "CYCLE")]
        values = []
        for change in [*changes, "ALTER TABLE child ALTER id TYPE bigint"]:
            for end in ("ROLLBACK", "COMMIT"):
                self.a(f"BEGIN; {change}")
                values += [self.b(take), self.a(take), self.b(take)]
                self.a(end)
                values += [self.b(take), self.c(take)]
        self.assertEqual(values, sorted(set(values)))

    def test_nowait_skip_locked_and_lock_timeout(self):
        self.a("BEGIN; SELECT * FROM t WHERE id = 1 FOR UPDATE")
        self.assertEqual(self.b("SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"), 2)
        with self.fails("55P03"):
            self.b("SELECT * FROM t FOR SHARE NOWAIT")
        with self.fails("55P03"):
            self.b("SET lock_timeout = 20; DELETE FROM t")

    def test_a_deadlock_has_one_victim(self):
        self.a("BEGIN; UPDATE t SET v = 1 WHERE id = 1")
        self.b("BEGIN; UPDATE t SET v = 1 WHERE id = 2")
        waits = [self.pool.submit(session, "UPDATE t SET v = 2") for session in (self.a, self.b)]
        self.assertEqual([wait.exception().pgcode for wait in waits if wait.exception()], ["40P01"])

    def test_a_duplicate_waits_for_the_first_insert(self):
        self.a("BEGIN; INSERT INTO t VALUES (3, 1)")
        upsert = self.blocked(self.b, "INSERT INTO t VALUES (3, 1) ON CONFLICT (id) DO UPDATE SET v = 2 RETURNING v")
        self.a("COMMIT")
        self.assertEqual(upsert.result(), 2)

    def test_do_nothing_leaves_the_row_unlocked(self):
        self.a("BEGIN; INSERT INTO t VALUES (1, 5) ON CONFLICT DO NOTHING")
        self.assertEqual(self.b("SELECT v FROM t WHERE id = 1 FOR UPDATE NOWAIT"), 0)

    def test_a_parent_is_kept_for_an_uncommitted_child(self):
        self.a("CREATE TABLE child (id int REFERENCES t)")
        self.a("BEGIN; INSERT INTO child VALUES (1)")
        self.c("UPDATE t SET v = 1 WHERE id = 1")
        delete = self.blocked(self.b, "DELETE FROM t WHERE id = 1")
        self.a("COMMIT")
        self.assertEqual(delete.exception().pgcode, "23503")

    def test_a_child_needs_a_parent_in_its_snapshot(self):
        self.a("CREATE TABLE child (id int REFERENCES t)")
        for change, key, sqlstate in (("INSERT INTO t VALUES (3)", 3, "23503"),
                                      ("DELETE FROM t WHERE id = 2", 2, "40001")):
            self.a("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
            self.b(change)
            with self.fails(sqlstate):
                self.a(f"INSERT INTO child VALUES ({key})")
            self.a("ROLLBACK")
        self.a("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1")
        self.b("UPDATE t SET v = 1")
        self.a("INSERT INTO child VALUES (1); COMMIT")

    def test_an_index_build_waits_for_writers(self):
        self.a("BEGIN; UPDATE t SET v = 9 WHERE id = 1")
        build = self.blocked(self.b, "CREATE INDEX ON t (v)")
        self.a("COMMIT")
        build.result()
        self.assertEqual(self.c("SET enable_seqscan = off; SELECT id FROM t WHERE v = 9"), 1)

    def test_advisory_locks_and_temporary_tables_end_with_their_session(self):
        self.a("SELECT pg_advisory_lock(7); CREATE TEMP TABLE mine (a int)")
        self.assertFalse(self.b("SELECT pg_try_advisory_xact_lock(7)"))
        with self.fails("42P01"):
            self.b("SELECT * FROM mine")
        self.a.connection.close()
        self.b("SELECT pg_advisory_lock(7)")
        wait_until(lambda: self.b("SELECT count(*) FROM pg_class WHERE relname = 'mine'") == 0, "the table is gone")

    def test_cancel(self):
        sleep = self.pool.submit(self.a, "SELECT pg_sleep(1000)")
        wait_until(lambda: self.a.connection.cancel() or sleep.done(), "the statement is cancelled")
        self.assertEqual(sleep.exception().pgcode, "57014")

    def test_reads_of_the_past_and_from_followers(self):
        self.a("SELECT pg_sleep(0.01)")
        before = self.a("SELECT clock_timestamp()::text")
        self.a("SELECT pg_sleep(0.01); UPDATE t SET v = 1")
        self.b(f"SET cairn.as_of = '{before}'")
        self.assertEqual(self.b("SELECT sum(v) FROM t"), 0)
        with self.fails("25006"):
            self.b("DELETE FROM t")
        self.c("SET cairn.consistency = 'eventual'")
        wait_until(lambda: self.c("SELECT sum(v) FROM t") == 2, "the replica has the update")

    def test_template1_answers_and_stays_empty(self):
        template = Session(1, "template1")
        self.assertEqual(template("SELECT datname FROM pg_database WHERE datistemplate"), "template1")
        with self.fails("0A000"):
            template("CREATE EXTENSION citext")
        template("CREATE DATABASE from_template")
        template("DROP DATABASE from_template")
        template.connection.close()

    def test_databases_are_apart(self):
        self.a("CREATE DATABASE second")
        second = Session(1, "second")
        with self.fails("42P01"):
            second("SELECT * FROM t")
        second.connection.close()
        self.c("DROP DATABASE second")
        self.assertRaisesRegex(psycopg2.OperationalError, "does not exist", Session, 1, "second")

    def test_a_database_in_use_is_dropped_only_by_force(self):
        self.a("CREATE DATABASE busy")
        busy = Session(1, "busy")
        busy("CREATE TABLE kept AS SELECT 1")
        with self.fails("55006"):
            self.c("DROP DATABASE busy")
        self.assertEqual(busy("TABLE kept"), 1)
        self.c("DROP DATABASE busy WITH (FORCE)")
        self.assertRaisesRegex(psycopg2.OperationalError, "administrator command|closed the connection", busy, "SELECT")
        self.assertRaisesRegex(psycopg2.OperationalError, "does not exist", Session, 1, "busy")

    def test_a_cursor_that_writes_is_never_run_ahead(self):
        self.a("""CREATE TABLE child AS SELECT generate_series(1, 5) AS n; CREATE TEMP TABLE noted (n int);
                  CREATE FUNCTION pg_temp.note(n int) RETURNS int
                      LANGUAGE sql AS 'INSERT INTO noted VALUES (n) RETURNING n';
                  CREATE FUNCTION pg_temp.opens(c refcursor) RETURNS void SECURITY DEFINER
                      LANGUAGE plpgsql AS 'BEGIN OPEN c FOR SELECT pg_temp.note(n) FROM child; END'""")
        with self.fails("0A000"):
            self.a("SELECT pg_temp.opens('c')")
        self.a("BEGIN; DECLARE c CURSOR FOR SELECT pg_temp.note(n) FROM child; FETCH c; TRUNCATE child")
        self.assertEqual(self.a("SELECT count(*) FROM noted"), 1)
        with self.fails("55006"):
            self.a("FETCH c")
        self.a("ROLLBACK")

    def test_a_cursor_with_effects_outlives_the_ddl_of_others(self):
        self.a("CREATE TABLE child AS SELECT generate_series(1, 3000) AS n")
        self.b("ALTER TABLE child RENAME n TO m")
        self.a("BEGIN; DECLARE c CURSOR FOR SELECT m, pg_sleep(0) FROM child; FETCH c")
        self.b("ALTER TABLE child ADD spare int; TRUNCATE child")
        self.assertEqual(self.a("SELECT count(*) FROM t"), 2)
        self.a("MOVE ALL c")
        self.assertEqual((self.a.cursor.rowcount, self.a("SELECT count(*) FROM child")), (2999, 0))
        self.a("COMMIT")

    def test_copy_goes_out_as_it_came_in(self):
        self.a("CREATE TABLE child (id serial, a text, b text)")
        rows = 'a,b\n"x,""y""\nz",\n"",\\tab\t\n'
        self.a.cursor.copy_expert("COPY child (a, b) FROM STDIN (FORMAT csv, HEADER)", io.StringIO(rows), size=3)
        for options in ("text", "binary"):
            dump = io.BytesIO()
            self.b.cursor.copy_expert(f"COPY child TO STDOUT (FORMAT {options})", dump)
            self.c("TRUNCATE child")
            self.a.cursor.copy_expert(f"COPY child FROM STDIN (FORMAT {options})", io.BytesIO(dump.getvalue()), size=5)
        out = io.StringIO()
        self.b.cursor.copy_expert("COPY (SELECT a, b FROM child ORDER BY id) TO STDOUT CSV HEADER", out)
        self.assertEqual(out.getvalue(), rows)

    def test_a_copy_that_fails_at_its_last_row_leaves_nothing(self):
        rows = "".join(f"{i}\t0\n" for i in range(10, 20000))
        for last, sqlstate in (("x\t0\n", "22P02"), ("5\n", "22P04"), ("1\t0\n", "23505"), ("10\t0\n", "23505")):
            with self.fails(sqlstate):
                self.a.cursor.copy_expert("COPY t FROM STDIN", io.StringIO(rows + last))
        self.assertEqual(self.b("SELECT count(*) FROM t"), 2)

    def test_a_client_that_vanishes_leaves_nothing(self):
        for statement, last in ((b"SELECT 1", "Z"), (b"COPY t FROM STDIN", "G"), (b"SELECT pg_sleep(1000)", None)):
            wire = Wire(cluster.port, "u")
            wire.send(b"QBEGIN; UPDATE t SET v = 100\0")
            wire.answers()
            wire.send(b"Q" + statement + b"\0")
            if last:
                wire.answers(last)
            wire.close()
            self.assertEqual(self.b("UPDATE t SET v = v WHERE id = 1 RETURNING v"), 0)

    def test_an_idle_transaction_is_ended(self):
        self.a("SET idle_in_transaction_session_timeout = 20; BEGIN; DELETE FROM t")
        self.assertEqual(self.b("UPDATE t SET v = 1 WHERE id = 1 RETURNING v"), 1)

    def test_a_portal_with_a_row_limit_locks_what_it_has_sent(self):
        free = "SELECT array_agg(id) FROM (SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED) free"
        self.a("INSERT INTO t VALUES (3, 0), (4, 0)")
        wire = Wire(cluster.port, "u")
        wire.send(b"QBEGIN\0", parse(b"", b"SELECT id FROM t ORDER BY id FOR UPDATE"), bind(b"p", b""),
                  execute(b"p", 1), b"S")
        self.assertEqual(wire.answers() + wire.answers(), "CZ12DsZ")
        self.assertEqual(self.b(free), [2, 3, 4])
        wire.send(b"QDELETE FROM t WHERE id = 1\0", execute(b"p", 2), b"S")
        self.assertEqual(wire.answers() + wire.answers(), "CZDDsZ")
        self.assertEqual(self.b(free), [4])
        wire.send(execute(b"p"), b"S")
        self.assertEqual(wire.answers(), "DCZ")
        self.assertIsNone(self.b(free))
        wire.close()

    def test_a_portal_with_a_row_limit_writes_for_what_it_has_sent(self):
        self.a("INSERT INTO t VALUES (3, 0), (4, 0); CREATE OR REPLACE FUNCTION count_up(n int) RETURNS int "
               "LANGUAGE sql AS 'UPDATE t SET v = v + 1 WHERE id = n RETURNING id'")
        query = parse(b"", b"SELECT count_up(id) FROM t ORDER BY id")
        wire = Wire(cluster.port, "u")
        wire.send(query, bind(b"", b""), execute(b"", 1), b"S")
        self.assertEqual(wire.answers(), "12DsZ")
        wire.send(b"QBEGIN\0", query, bind(b"p", b""), execute(b"p", 2), execute(b"p", 1), b"S", b"QCOMMIT\0")
        self.assertEqual(wire.answers() + wire.answers() + wire.answers(), "CZ12DDsDsZCZ")
        self.assertEqual(self.b("SELECT array_agg(v ORDER BY id) FROM t"), [2, 1, 1, 0])
        wire.close()

    def test_portals_and_pipelines(self):
        wire = Wire(cluster.port, "u")
        wire.send(parse(b"s", b"SELECT id FROM t"), b"DSs\0", bind(b"p", b"s"), bind(b"q", b"s"), execute(b"p", 1),
                  execute(b"q", 1), b"H")
        self.assertEqual(wire.answers("s") + wire.answers("s"), "1tT22DsDs")
        wire.send(parse(b"", b"DELETE FROM t"), bind(b"", b""), execute(b""), execute(b"p"), execute(b"q"),
                  execute(b"missing"), execute(b"p"), b"S")
        self.assertEqual(wire.answers(), "12CDCDCE(34000)Z")
        self.assertEqual(self.a("SELECT count(*) FROM t"), 2)
        wire.send(parse(b"", b""), bind(b"", b""), b"DP\0", execute(b""), b"S")
        self.assertEqual(wire.answers(), "12nIZ")
        wire.close()

    def test_output_is_kept_until_sync_or_flush(self):
        wire = Wire(cluster.port, "u")
        wire.send(parse(b"", b"SELECT pg_advisory_xact_lock(77)"), bind(b"", b""), execute(b""))
        wait_until(lambda: not self.a("SELECT pg_try_advisory_xact_lock(77)"), "the statement has run")
        self.assertEqual(select.select([wire.socket], [], [], 0.2)[0], [])
        wire.send(b"H")
        self.assertEqual(wire.answers("C"), "12DC")
        wire.send(parse(b"", b"SELECT repeat('x', 100000)"), bind(b"", b""), execute(b""))
        self.assertEqual(wire.answers("D"), "12D")  # too much to keep
        wire.send(parse(b"", b"wrong"))
        self.assertEqual(wire.answers("E"), "CE(42601)")  # an error waits for nothing
        wire.close()

    def test_a_portal_is_a_cursor(self):
        wire = Wire(cluster.port, "u")
        wire.send(query(b"BEGIN"), parse(b"", b"SELECT generate_series(1, $1::int)"), bind(b"p", b"", [b"5"]),
                  bind(b"q", b"", [b"2"]), bind(b"r", b"", [b"2"]), b"S")
        self.assertEqual(wire.answers() + wire.answers(), "CZ1222Z")
        wire.send(query(b"MOVE 2 p; FETCH 1 p; FETCH ALL q; CLOSE r"), execute(b"p"), b"S")
        answers = wire.messages() + wire.messages()
        seen = [body[6:] if kind == "D" else body[:-1] for kind, body in answers if kind in "CD"]
        self.assertEqual(b",".join(seen), b"MOVE 2,3,FETCH 1,1,2,FETCH 2,CLOSE CURSOR,4,5,SELECT 2")
        # In each of these, the portal is the first of its transaction to need a snapshot.
        for select_list in (b"id FROM t", b"pg_sleep(0) FROM t", b"id FROM t FOR UPDATE"):
            for begin in (b"BEGIN", b"BEGIN ISOLATION LEVEL SERIALIZABLE", b"SELECT"):
                wire.send(query(b"ROLLBACK"), query(begin), parse(b"", b"SELECT " + select_list), bind(b"p", b""),
                          query(b"FETCH 2 p"))
                self.assertEqual([wire.answers() for _ in range(3)][2], "12TDDCZ")
        wire.close()

    def test_a_waiter_that_is_cancelled_as_its_lock_is_freed_does_not_run(self):
        waiter = Session(0)  # on the holder's node, so that the cancel is delivered before the commit
        for statement in ("UPDATE t SET v = v + 1 WHERE id = 1", "SELECT pg_advisory_xact_lock(5)", "LOCK t") * 3:
            self.a(f"BEGIN; {statement}")
            waiting = self.blocked(waiter, f"BEGIN; {statement}" if statement == "LOCK t" else statement)
            self.a(f"SELECT pg_cancel_backend({waiter.connection.info.backend_pid}); ROLLBACK")
            with self.fails("57014"):
                waiting.result()
            waiter("ROLLBACK")
        self.assertEqual(self.a("SELECT sum(v) FROM t"), 0)
        waiter.connection.close()

    def test_malformed_messages(self):
        wire = Wire(cluster.port, "u")
        for message, answer in ((b"Bno end", "08P01"), (b"P\0SELECT 1\0\xff\xff", "08P01"), (b"DX\0", "08P01"),
                                (parse(b"", b"SELECT '\xff'"), "22021"), (parse(b"", b"SELECT 1; SELECT 2"), "42601")):
            wire.send(message, b"S")
            self.assertEqual(wire.answers(), f"E({answer})Z")
        wire.socket.sendall(b"Q\x7f\xff\xff\xff")
        self.assertEqual(wire.answers(), "E(08P01)")
        wire.close()

    def test_statements_beyond_the_limits(self):
        self.a("SET cairn.statement_memory = '8MB'")
        for statement in ("SELECT 1" + "+1" * 200000,
                          "SELECT " + "(SELECT " * 2500 + "1" + ")" * 2500,
                          "WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT n + 1 FROM r) SELECT count(*) FROM r",
                          "SELECT repeat('a', 50) || '!' ~ '^(a+)+\\1$'"):
            try:
                self.a(statement)
            except psycopg2.Error as error:
                self.assertIn(error.pgcode, ("54001", "53200", "2201B", "54000"), error)
        self.assertEqual(self.a("SELECT count(*) FROM t"), 2)

    def test_cairn_sql(self):
        def run(*arguments, text=""):
            command = [sys.argv[1], "sql", "--address", cluster.nodes[1].address, *arguments]
            return subprocess.run(command, input=text, text=True, capture_output=True)
        self.assertEqual(run("COPY t FROM STDIN", text="3\t40\n").stdout, "COPY 1\n")
        self.assertEqual(run("SELECT v, e'a\\x1b' AS text FROM t WHERE id = 3").stdout,
                         "  v | text\n----+-------\n 40 | a\\x1B\n(1 row)\n")
        self.assertEqual(run("--csv", text="SELECT 'a,b' AS x, NULL AS y").stdout, 'x,y\n"a,b",\n')
        failed = run("SELECT * FROM missing")
        self.assertEqual((failed.returncode, "42P01" in failed.stderr), (1, True))


def passes(name):
    return unittest.TextTestRunner(verbosity=0).run(Sessions(name)).wasSuccessful()


# Two shards on any machine, so that clients meet on different ones.
with Cluster(sys.argv[1], 3, ["--shards", "2"]) as cluster:
    failed = [name for name in sys.argv[2:] or unittest.TestLoader().getTestCaseNames(Sessions) if not passes(name)]
    for node in cluster.nodes:
        node.stop()
sys.exit(f"failed: {failed}" if failed else 0)
