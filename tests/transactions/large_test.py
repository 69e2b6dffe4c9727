#!/usr/bin/python3
"""Statements that change more rows than fit into their memory: they do not see their own writes, and are atomic."""
# SPDX-License-Identifier: Apache-2.0
import sys
import unittest

import psycopg2
from cluster import Cluster

ROWS = 4500
TOTAL = ROWS * (ROWS + 1) // 2


class Large(unittest.TestCase):
    def sql(self, statement):
        self.cursor.execute(statement)
        return self.cursor.fetchone() if self.cursor.description else self.cursor.rowcount

    def setUp(self):
        connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, user="u", dbname="cairn")
        self.addCleanup(connection.close)
        connection.autocommit = True
        self.cursor = connection.cursor()
        self.sql("DROP TABLE IF EXISTS child, t")
        self.sql("CREATE TABLE t (k int PRIMARY KEY, v int CHECK (v >= 0), same int, pad text)")
        self.sql("CREATE INDEX ON t (same)")
        self.sql("INSERT INTO t VALUES (1, 1, 0, '')")
        self.sql(f"INSERT INTO t SELECT g, g, 0, repeat('x', 250) FROM generate_series(2, {ROWS}) g")
        self.sql("SET cairn.statement_memory = '1MB'")

    def tearDown(self):
        self.sql("RESET cairn.statement_memory")
        self.assertEqual(self.sql("SELECT count(*) FROM cairn.check_table('t')"), (0,))

    def test_updates(self):
        self.sql("UPDATE t SET v = coalesce((SELECT b.v FROM t b WHERE b.k = t.k - 2000), 0) + v")
        expected = TOTAL + (ROWS - 2000) * (ROWS - 1999) // 2
        self.assertEqual(self.sql("SELECT sum(v) FROM t"), (expected,))
        self.assertEqual(self.sql("UPDATE t SET k = k + 1"), ROWS)  # each row takes the key and index entry of the next
        for statement, error in ((f"UPDATE t SET v = {ROWS} - k", psycopg2.errors.CheckViolation),
                                 (f"UPDATE t SET k = least(k, {ROWS}), v = 0", psycopg2.errors.UniqueViolation)):
            self.assertRaises(error, self.sql, statement)
        self.assertRaises(psycopg2.errors.QueryCanceled, self.sql,
                          "SET statement_timeout = '1s'; "
                          f"UPDATE t SET v = CASE WHEN k <= {ROWS} THEN 0 ELSE length(pg_sleep(k)::text) END")
        self.assertEqual(self.sql("SHOW statement_timeout"), ("0",))
        self.assertEqual(self.sql("SELECT sum(k), sum(v) FROM t"), (TOTAL + ROWS, expected))

    def test_a_join_changes_each_row_once(self):
        self.assertEqual(self.sql(f"UPDATE t SET v = v + 1 FROM generate_series(0, {2 * ROWS - 1}) g "
                                  f"WHERE k = g % {ROWS} + 1"), ROWS)
        self.assertEqual(self.sql("SELECT sum(v) FROM t"), (TOTAL + ROWS,))

    def test_inserts_and_deletes(self):
        self.assertEqual(self.sql(f"INSERT INTO t SELECT k + {ROWS}, v, same, pad FROM t"), ROWS)
        self.assertRaises(psycopg2.errors.CardinalityViolation, self.sql,
                          "INSERT INTO t SELECT g % 1500, 0, 0, repeat('y', 1000) FROM generate_series(1, 1501) g "
                          "ON CONFLICT (k) DO UPDATE SET pad = excluded.pad")
        self.sql(f"CREATE TABLE child (k int PRIMARY KEY REFERENCES t ON DELETE CASCADE); "
                 f"INSERT INTO child SELECT generate_series(1, {ROWS}, 100)")
        self.assertEqual(self.sql(f"DELETE FROM t WHERE k <= {ROWS} OR k % 2 = 0"), ROWS + ROWS // 2)
        self.assertEqual(self.sql("SELECT count(*), (SELECT count(*) FROM child) FROM t"), (ROWS // 2, 0))

    def test_an_old_snapshot_has_the_rows_of_a_large_delete(self):
        self.sql("CREATE TABLE child AS SELECT generate_series(1, 20000) AS k; ALTER TABLE child ADD PRIMARY KEY (k)")
        look = ("SELECT count(*), sum(k), (SELECT max(k) FROM child WHERE k < 9999), "
                "(SELECT k FROM child WHERE k = 77) FROM child")
        before = (20000, 200010000, 9998, 77)
        connection = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[0].port, user="u", dbname="cairn")
        self.addCleanup(connection.close)
        connection.isolation_level = "REPEATABLE READ"
        old = connection.cursor()
        old.execute(look)
        self.assertEqual(old.fetchone(), before)
        self.assertEqual(self.sql("DELETE FROM child WHERE k % 5000 <> 0"), 19996)
        self.assertEqual(self.sql(look), (4, 50000, 5000, None))
        old.execute(look)
        self.assertEqual(old.fetchone(), before)
        connection.rollback()


with Cluster(sys.argv[1], 3) as cluster:
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
