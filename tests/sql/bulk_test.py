#!/usr/bin/python3
"""Bulk runs on three nodes: loads, rewrites and index builds are atomic, and keep their constraints."""
# SPDX-License-Identifier: Apache-2.0
import io
import random
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from cluster import DEFAULT_OPTIONS, PATIENT, Cluster, wait_until

ROWS = 3000
PLACEMENTS = ["", "WITH (partitions = 3)"]


class Session:
    def __init__(self, node=2):
        self.connection = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[node].port, user="u", dbname="cairn")
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()
        self("SET cairn.bulk_threshold = '64kB'; SET cairn.statement_memory = '1MB'")

    def __call__(self, statement):
        self.cursor.execute(statement)
        return self.cursor.fetchall() if self.cursor.description else None

    def copy(self, table, ids):
        lines = ids if hasattr(ids, "read") else io.StringIO("".join(line(i) for i in ids))
        self.cursor.copy_expert(f"COPY {table} FROM STDIN", lines)


class Pipe:
    """Data for COPY that stops before its end until `halfway` has returned."""

    def __init__(self, ids, halfway):
        self.text, self.halfway = io.StringIO("".join(line(i) for i in ids)), halfway

    def read(self, size):
        data = self.text.read(size)
        if not data:
            self.halfway()
        return data


def line(i):
    return f"{i}\t{-i}\t{i % 7}\t{'x' * (70000 if i == 9 else 40)}\n"


class BulkTest(unittest.TestCase):
    count = 0
    loaded = 0  # rows, through the second node, where no load fails

    def setUp(self):
        self.sql = Session()
        self.addCleanup(self.sql.connection.close)

    def table(self, placement="", kind="kind int"):
        BulkTest.count += 1
        name = f"t{BulkTest.count}"
        self.sql(f"CREATE TABLE {name} (id int PRIMARY KEY, name int UNIQUE, {kind}, filler text) {placement}")
        return name

    def expect_rows(self, table, ids, sql=None):
        sql = sql or self.sql
        self.assertEqual(sql(f"SELECT id, name, length(filler) FROM {table} ORDER BY id"),
                         [(i, -i, 70000 if i == 9 else 40) for i in sorted(ids)])
        self.assertEqual(sql(f"SELECT * FROM cairn.check_table('{table}')"), [])

    def expect_loaded(self, rows, what):
        BulkTest.loaded += rows
        wait_until(lambda: cluster.nodes[1].metric("cairn_bulk_rows_total") == BulkTest.loaded, f"{what} is counted")

    def expect_error(self, code, action, *arguments):
        with self.assertRaises(psycopg2.Error) as caught:
            action(*arguments)
        self.assertEqual(caught.exception.pgcode, code, caught.exception)
        return caught.exception

    def test_rows_in_any_order(self):
        rising = list(range(ROWS))
        for placement in PLACEMENTS:
            for ids in rising, random.Random(1).sample(rising, ROWS), rising[::2] + rising[1::2]:
                table = self.table(placement)
                Session(1).copy(table, ids)
                self.expect_loaded(2 * ROWS, "COPY")
                self.expect_rows(table, ids, Session(0))
                self.expect_error("23505", self.sql, f"INSERT INTO {table} VALUES (-1, -5)")

    def test_a_load_that_fails_leaves_nothing(self):
        for placement in PLACEMENTS:
            table = self.table(placement)
            error = self.expect_error("23505", self.sql.copy, table, [*range(ROWS), 3])
            self.assertEqual(error.diag.message_detail, "Key (id)=(3) already exists.")
            for last, code in (f"{ROWS}\t-3\t0\tx\n", "23505"), ("no number\t0\t0\tx\n", "22P02"):
                self.expect_error(code, self.sql.copy, table, io.StringIO("".join(map(line, range(ROWS))) + last))
            self.expect_error("57014", self.sql.copy, table, Pipe(range(ROWS), lambda: 1 / 0))
            self.expect_rows(table, [])
            self.sql.copy(table, range(ROWS))
            self.expect_rows(table, range(ROWS))

    def test_transactions_and_savepoints(self):
        for level in "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE":
            for placement in PLACEMENTS:
                table = self.table(placement)
                self.sql(f"BEGIN ISOLATION LEVEL {level}; SAVEPOINT s")
                self.sql.copy(table, range(ROWS, 2 * ROWS))
                self.sql("ROLLBACK TO s")
                self.sql.copy(table, range(2000))
                self.sql.copy(table, range(2000, 2100))
                self.sql(f"DELETE FROM {table} WHERE id = 0")
                self.assertEqual(self.sql(f"SELECT count(*), min(id) FROM {table}"), [(2099, 1)])
                self.assertEqual(Session(0)(f"SELECT count(*) FROM {table}"), [(0,)])
                self.sql("COMMIT")
                self.expect_rows(table, range(1, 2100))

    def test_statements_that_fill_new_storage(self):
        for placement in PLACEMENTS:
            table = self.table(placement)
            self.sql.copy(table, range(ROWS))
            copy = f"{table}_copy"
            for statement, keys in [(f"CREATE INDEX ON {table} (kind)", 1), (f"REINDEX TABLE {table}", 2),
                                    (f"ALTER TABLE {table} ALTER kind TYPE bigint", 3),
                                    (f"CREATE TABLE {copy} AS SELECT * FROM {table}", 1),
                                    (f"ALTER TABLE {copy} ADD PRIMARY KEY (name)", 1),
                                    (f"TRUNCATE {copy}; INSERT INTO {copy} SELECT * FROM {table}", 1),
                                    (f"CREATE MATERIALIZED VIEW {table}_view AS SELECT * FROM {table}", 1),
                                    (f"REFRESH MATERIALIZED VIEW {table}_view", 1)]:
                Session(1)(statement)
                self.expect_loaded(keys * ROWS, statement)
            for name in table, copy, f"{table}_view":
                self.expect_rows(name, range(ROWS))
            error = self.expect_error("23505", self.sql, f"CREATE UNIQUE INDEX ON {table} ((id % {ROWS - 1}))")
            self.assertIn("=(0) is duplicated", error.diag.message_detail)

    def test_two_inserts_in_one_statement(self):
        table = self.table()
        rows = "SELECT g, -g, 0, repeat('x', 40) FROM generate_series({}, {}) g"
        self.sql(f"WITH a AS (INSERT INTO {table} {rows.format(10, 2000)}) "
                 f"INSERT INTO {table} {rows.format(2001, 4000)}")
        self.expect_rows(table, range(10, 4001))

    def test_foreign_keys(self):
        self.sql("CREATE TABLE kinds (id int PRIMARY KEY); INSERT INTO kinds SELECT generate_series(0, 5)")
        for timing in "", "DEFERRABLE INITIALLY DEFERRED":
            table = self.table(kind=f"kind int REFERENCES kinds {timing}")
            good = [i for i in range(ROWS) if i % 7 != 6]
            self.expect_error("23503", self.sql.copy, table, [*good, 7 * ROWS + 6])
            self.expect_error("23503", self.sql.copy, table, [6, *good])
            self.sql.copy(table, good)
            self.expect_rows(table, good)

    def test_foreign_keys_that_are_switched_off(self):
        self.sql("CREATE TABLE no_kinds (id int PRIMARY KEY)")
        for switch in "ALTER TABLE {} DISABLE TRIGGER ALL", "SET session_replication_role = replica":
            table = self.table(kind="kind int REFERENCES no_kinds")
            self.sql(switch.format(table))
            self.sql.copy(table, range(ROWS))
            self.assertEqual(self.sql(f"SELECT count(*) FROM {table}"), [(ROWS,)])

    def routed_table(self, placement=""):
        BulkTest.count += 1
        name = f"t{BulkTest.count}"
        self.sql(f"""CREATE TABLE {name} (id int PRIMARY KEY, name int, kind int, filler text) PARTITION BY RANGE (id);
                     CREATE TABLE {name}_a PARTITION OF {name} FOR VALUES FROM (0) TO (1000) {placement};
                     CREATE TABLE {name}_rest PARTITION OF {name} DEFAULT PARTITION BY HASH (id);
                     CREATE TABLE {name}_b PARTITION OF {name}_rest FOR VALUES WITH (MODULUS 2, REMAINDER 0);
                     CREATE TABLE {name}_c PARTITION OF {name}_rest FOR VALUES WITH (MODULUS 2, REMAINDER 1);
                     CREATE INDEX ON {name} (name)""")
        return name

    def test_partition_by(self):
        for placement in PLACEMENTS:
            table = self.routed_table(placement)
            self.expect_error("23505", self.sql.copy, table, [*range(ROWS), 3])
            Session(1).copy(table, random.Random(1).sample(range(ROWS), ROWS))
            self.expect_loaded(2 * ROWS, "COPY through the parent")
            self.expect_rows(table, range(ROWS), Session(0))
            self.sql(f"TRUNCATE {table}_a")
            Session(1).copy(f"{table}_a", range(1000))
            self.expect_loaded(2000, "COPY into a partition")
            self.sql(f"INSERT INTO {table} SELECT id + {ROWS}, name - {ROWS}, 0, repeat('x', 40) FROM {table}_rest")
            self.expect_rows(table, [*range(ROWS), *range(ROWS + 1000, 2 * ROWS)])

    def test_a_partition_that_cannot_be_loaded(self):
        table = self.routed_table()
        self.sql(f"ALTER TABLE {table}_b ADD UNIQUE (name) DEFERRABLE")
        self.sql(f"ALTER TABLE {table}_a ADD FOREIGN KEY (kind) REFERENCES {table}_a")
        self.expect_error("23505", self.sql.copy, table, [*range(ROWS), *range(2000, 2010)])
        self.expect_error("23503", self.sql.copy, table, range(1, ROWS))
        self.sql.copy(table, range(ROWS))
        self.expect_rows(table, range(ROWS))

    def test_copy_through_the_parent_waits_for_a_load(self):
        for target in "{}", "{}_a":
            table, other, watcher = self.routed_table(), Session(0), Session(0)
            with ThreadPoolExecutor() as pool:
                second = []

                def start_second():
                    wait_until(lambda: watcher("SELECT 1 FROM cairn.locks WHERE range_end IS NOT NULL"), "it has begun")
                    second.append(pool.submit(other.copy, table, range(ROWS - 1, 899, -1)))
                    wait_until(lambda: watcher("SELECT 1 FROM cairn.locks WHERE NOT granted"), "the second one waits")

                self.sql.copy(target.format(table), Pipe(range(900), start_second))
                second[0].result()
            self.expect_rows(table, range(ROWS))

    def test_routines_and_triggers(self):
        table = self.table()
        self.sql(f"""CREATE FUNCTION negative(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN -i; END';
                     CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END';
                     CREATE TRIGGER fixed BEFORE UPDATE ON {table} FOR EACH ROW EXECUTE FUNCTION refuse()""")
        Session(1)(f"INSERT INTO {table} SELECT g, negative(g), 0, repeat('x', 40) FROM generate_series(10, 2009) g")
        self.expect_loaded(4000, "INSERT")
        self.expect_rows(table, range(10, 2010))

    def test_ddl_inside_a_routine(self):
        table = self.table()
        self.sql.copy(table, range(ROWS))
        Session(1)(f"""SET enable_seqscan = off; DO $$ BEGIN
                           CREATE INDEX ON {table} (kind);
                           ASSERT (SELECT count(kind) FROM {table} WHERE kind >= 0) = {ROWS};
                           DELETE FROM {table} WHERE id = 0;
                       END $$""")
        self.expect_loaded(ROWS, "the index")
        self.expect_rows(table, range(1, ROWS))

    def test_a_volatile_routine_ends_the_load(self):
        self.sql("CREATE TABLE seen (rows bigint)")
        for placement in PLACEMENTS:
            table = self.table(placement)
            self.sql(f"""TRUNCATE seen; CREATE FUNCTION note_{table}() RETURNS bool LANGUAGE sql
                         AS 'INSERT INTO seen SELECT count(*) FROM {table} RETURNING true';
                         ALTER TABLE {table} ADD CHECK (CASE id WHEN 2000 THEN note_{table}() END)""")
            self.expect_error("23505", self.sql.copy, table, [*range(ROWS), 3])
            self.sql.copy(table, range(ROWS))
            self.assertEqual(self.sql("TABLE seen"), [(2000,)])
            self.sql(f"ALTER TABLE {table} ALTER kind TYPE bool USING CASE id WHEN 2500 THEN note_{table}() END")
            self.expect_rows(table, range(ROWS))

    def test_a_stable_routine_does_not_see_the_rows_of_its_copy(self):
        table = self.table()
        self.sql(f"""INSERT INTO {table} VALUES (-1, 1);
                     CREATE FUNCTION unseen() RETURNS bool STABLE LANGUAGE plpgsql
                     AS 'BEGIN RETURN NOT EXISTS (SELECT FROM {table} WHERE id = 0); END';
                     ALTER TABLE {table} ADD CHECK (CASE WHEN id % 100 = 0 THEN unseen() END)""")
        self.sql.copy(table, range(2 * ROWS))

    def test_loads_of_one_table_at_the_same_time(self):
        table, other, watcher = self.table(), Session(0), Session(0)
        with ThreadPoolExecutor() as pool:
            second = []

            def start_second():
                wait_until(lambda: watcher("SELECT 1 FROM cairn.locks WHERE range_end IS NOT NULL"), "it has begun")
                second.append(pool.submit(other.copy, table, range(ROWS, 2 * ROWS)))
                wait_until(lambda: watcher("SELECT 1 FROM cairn.locks WHERE NOT granted"), "the second load waits")

            self.sql.copy(table, Pipe(range(ROWS), start_second))
            second[0].result()
        self.expect_rows(table, range(2 * ROWS))
        table = self.table()
        self.sql.copy(table, Pipe(range(10), lambda: other.copy(table, range(10, ROWS))))
        self.expect_rows(table, range(ROWS))

    def test_others_get_an_error_or_the_right_answer(self):
        """A load gives the table new storage, which the definitions that other nodes have cached do not name."""
        other = Session(0)
        self.addCleanup(other.connection.close)

        def after_load(before, after, kind="kind int"):
            table = self.table(kind=kind)
            other(f"SELECT FROM {table}")
            other(before.format(table))
            self.sql.copy(table, range(ROWS))
            try:
                rows = other(after.format(table))
                other("COMMIT")
                return rows
            except psycopg2.Error as error:
                other("ROLLBACK")
                return error.pgcode

        count, fresh = "SELECT count(*) FROM {}", "SELECT 1"
        self.assertEqual(after_load(fresh, count), [(ROWS,)])
        self.assertEqual(after_load(fresh, "SELECT id FROM {} WHERE name = -5"), [(5,)])
        self.assertEqual(after_load(fresh, "INSERT INTO {} VALUES (5)"), "23505")
        self.assertEqual(after_load(fresh, "DELETE FROM {} WHERE id = 5 RETURNING id"), [(5,)])
        self.assertIn(after_load(f"BEGIN; {count}", count), ([(ROWS,)], "40001"))
        self.assertIn(after_load(f"BEGIN; {count}", "INSERT INTO {} VALUES (-1, -5)"), ("23505", "40001"))
        self.assertIn(after_load(f"BEGIN ISOLATION LEVEL REPEATABLE READ; {count}", count), ([(0,)], "40001"))
        self.sql("CREATE TABLE sorts (id int PRIMARY KEY); INSERT INTO sorts SELECT generate_series(0, 6)")
        for before in fresh, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE sorts":
            other("DELETE FROM sorts WHERE id = -1")
            self.assertIn(after_load(before, "DELETE FROM sorts WHERE id = 3", "kind int REFERENCES sorts"),
                          ("23503", "40001"))
            self.sql(f"DROP TABLE t{BulkTest.count}")

        # Write skew: each side finds empty the table that the other fills.
        loaded, guard = self.table(), self.table()
        other(f"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM {loaded}")
        self.sql("SET default_transaction_isolation = serializable")
        self.sql(f"""INSERT INTO {loaded} SELECT i, -i, 0, repeat('x', 40) FROM generate_series(1, {ROWS}) i
                     WHERE NOT EXISTS (SELECT FROM {guard})""")
        self.expect_error("40001", other, f"INSERT INTO {guard} VALUES (1); COMMIT")

    def test_progress_is_seen_from_other_nodes(self):
        table, watcher = self.table(), Session(0)
        copying = ("SELECT relid::regclass::text FROM pg_stat_progress_copy "
                   f"WHERE bytes_processed > 0 AND tuples_processed BETWEEN 2000 AND {ROWS}")

        def watch():
            wait_until(lambda: watcher(copying) == [(table,)], "the rows are reported")
            wait_until(lambda: watcher("SELECT 1 FROM cairn.progress WHERE keys_stored > 0"), "the runs are, too")

        self.sql.copy(table, Pipe(range(ROWS), watch))
        wait_until(lambda: not watcher("SELECT * FROM cairn.progress"), "the report is gone")

    def test_progress_of_a_concurrent_index_build(self):
        table, watcher = self.table(), Session(0)
        self.sql.copy(table, range(ROWS))
        self.sql("""CREATE FUNCTION slow(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql
                    AS 'BEGIN IF i = 2500 THEN PERFORM pg_sleep(1000); END IF; RETURN i; END'""")
        with ThreadPoolExecutor() as pool:
            build = pool.submit(self.sql, f"CREATE INDEX CONCURRENTLY ON {table} (slow(id))")
            try:
                wait_until(lambda: watcher("SELECT 1 FROM pg_stat_progress_create_index WHERE tuples_done > 2000"),
                           "the rows are reported")
            finally:
                self.sql.connection.cancel()
            self.expect_error("57014", build.result)
        wait_until(lambda: not watcher("SELECT * FROM cairn.progress"), "the report is gone")

    def test_a_restart_replays_ingested_runs(self):
        table = self.table()
        self.sql("RESET cairn.statement_memory")
        self.sql(f"INSERT INTO {table} SELECT g, -g, 0, repeat('x', 1000) FROM generate_series(1, 3000) g")
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        cluster.wait_healthy()
        for node in range(3):
            self.assertEqual(Session(node)(f"SELECT count(*), sum(length(filler)) FROM {table}"), [(3000, 3000000)])


if __name__ == "__main__":
    with Cluster(sys.argv.pop(1), nodes=3, options=[*DEFAULT_OPTIONS, *PATIENT, "--split-keys", "10000"]) as cluster:
        unittest.main()
