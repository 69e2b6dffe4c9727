#!/usr/bin/python3
"""Bulk runs on three nodes: loads, rewrites and index builds are atomic, and keep their constraints."""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as it would take a minute or more
import io
import random
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from bulk import PLACEMENTS, ROWS, BulkCase, Pipe, Session, line, main
from cluster import wait_until


class BulkTest(BulkCase):
    def tearDown(self):
        """Together the tables have over a hundred partitions, whose elections keep a busy machine from recovering."""
        self.sql.connection.close()
        Session()("DROP SCHEMA public CASCADE; CREATE SCHEMA public")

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

    def test_a_rewrite_keeps_the_indexes_of_other_columns(self):
        table = self.table(kind="kind int, twice int GENERATED ALWAYS AS (2 * name) STORED")
        self.sql(f"INSERT INTO {table} (id, name, kind) SELECT g, -g, g % 7 FROM generate_series(1, {ROWS}) g")
        indexes = {"plain": "(kind)", "covering": "(name) INCLUDE (kind)", "partial": "(name) WHERE kind = 1",
                   "computed": "((kind + 1))", "generated": "(twice)"}
        for name, keys in indexes.items():
            self.sql(f"CREATE INDEX {name} ON {table} {keys}")
        files = f"SELECT relname, relfilenode FROM pg_class WHERE relname IN {(*indexes, f'{table}_name_key')}"
        of_other_columns = {"plain", "covering", f"{table}_name_key"}
        for change, kept in [("filler TYPE int USING id", of_other_columns),
                             ("kind TYPE numeric USING kind + 1", {f"{table}_name_key"}),
                             ("kind TYPE bigint, ALTER filler TYPE text", {f"{table}_name_key"}),
                             ("filler TYPE text USING filler", set()),
                             ("id TYPE numeric", set())]:
            before = set(self.sql(files))
            for end in "ROLLBACK", "COMMIT":
                self.sql(f"BEGIN; ALTER TABLE {table} ALTER {change}; {end}")
                self.assertEqual(self.sql(f"SELECT * FROM cairn.check_table('{table}')"), [])
            self.assertEqual({name for name, _ in before & set(self.sql(files))}, kept, change)
            self.assertEqual(self.sql(f"SELECT id FROM {table} WHERE name = -5"), [(5,)])
            self.expect_error("23505", self.sql, f"INSERT INTO {table} (id, name) VALUES (0, -5)")

    def test_statements_that_fill_new_storage(self):
        for placement in PLACEMENTS:
            table = self.table(placement)
            self.sql.copy(table, range(ROWS))
            copy = f"{table}_copy"
            for statement, keys in [(f"CREATE INDEX ON {table} (kind)", 1), (f"REINDEX TABLE {table}", 2),
                                    (f"ALTER TABLE {table} ALTER kind TYPE numeric", 3 if placement else 2),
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
        self.assertEqual(after_load(f"BEGIN; {count}", count), [(ROWS,)])
        self.assertEqual(after_load(f"BEGIN; {count}", "INSERT INTO {} VALUES (-1, -5)"), "23505")
        self.assertEqual(after_load(f"BEGIN ISOLATION LEVEL REPEATABLE READ; {count}", count), [(0,)])
        self.sql("CREATE TABLE sorts (id int PRIMARY KEY); INSERT INTO sorts SELECT generate_series(0, 6)")
        for before in fresh, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE sorts":
            other("DELETE FROM sorts WHERE id = -1")
            # Expected error: the load conflicts with the DELETE of an older snapshot.
            self.assertIn(after_load(before, "DELETE FROM sorts WHERE id = 3", "kind int REFERENCES sorts"),
                          ["23503"] + ["40001"] * (before != fresh))
            self.sql(f"DROP TABLE t{BulkCase.count}")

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

    def test_a_restart_replays_ingested_runs(self):
        table = self.table()
        self.sql("RESET cairn.statement_memory")
        self.sql(f"INSERT INTO {table} SELECT g, -g, 0, repeat('x', 1000) FROM generate_series(1, 3000) g")
        for node in self.cluster.nodes:
            node.kill()
        for node in self.cluster.nodes:
            node.start()
        self.cluster.wait_healthy()
        for node in range(3):
            self.assertEqual(Session(node)(f"SELECT count(*), sum(length(filler)) FROM {table}"), [(3000, 3000000)])


if __name__ == "__main__":
    main()
