#!/usr/bin/python3
"""What DDL means for rows that others see or that come back: old snapshots, bulk loads, undo, and `cairn check`."""
# SPDX-License-Identifier: Apache-2.0
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from cluster import Cluster, wait_until

REPEATABLE = "BEGIN ISOLATION LEVEL REPEATABLE READ"
SERIALIZABLE = "BEGIN ISOLATION LEVEL SERIALIZABLE"
ONE_ROW = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 7)"
SWAP_COLUMN = "ALTER TABLE t ADD w int; UPDATE t SET w = v; ALTER TABLE t DROP v; ALTER TABLE t RENAME w TO v"
SWAP_TABLE = "CREATE TABLE shadow AS TABLE t; DROP TABLE t; ALTER TABLE shadow RENAME TO t"
LARGE = "INSERT INTO {} SELECT i, i FROM generate_series(1, 5000) i"


class Session:
    def __init__(self, schema, port=None):
        self.connection = psycopg2.connect(host="127.0.0.1", port=port or cluster.port, user="u", dbname="cairn")
        self.connection.autocommit = True
        self(f"SET search_path = {schema}; SET cairn.bulk_threshold = '16kB'; SET lock_timeout = '20s'")

    def __call__(self, statement):
        """The rows, or the SQLSTATE."""
        with self.connection.cursor() as cursor:
            try:
                cursor.execute(statement)
            except psycopg2.Error as error:
                return error.pgcode
            return cursor.fetchall() if cursor.description else None


class Case(unittest.TestCase):
    def setUp(self):
        self.schema = self.id().split(".")[-1]
        self.a, self.b, self.c = (Session(self.schema) for _ in range(3))
        for session in self.a, self.b, self.c:
            self.addCleanup(session.connection.close)
        self.do(f"CREATE SCHEMA {self.schema}")

    def do(self, *statements, by=None):
        for statement in statements:
            outcome = (by or self.a)(statement)
            self.assertNotIsInstance(outcome, str, statement)


class OldSnapshots(Case):
    QUERIES = ["SELECT id FROM t WHERE v = 1", "SELECT min(v) FROM t", "SELECT id FROM t WHERE tags @> '{1}'"]

    def test_a_newer_index_is_not_used(self):
        indexes = "CREATE INDEX ON t (v); CREATE INDEX ON t USING gin (tags)"
        for table in ("", "WITH (partitions = 2)", "PARTITION BY HASH (id); CREATE TABLE p PARTITION OF t "
                      "FOR VALUES WITH (MODULUS 1, REMAINDER 0)"):
            rebuild = f"REINDEX TABLE {'p' if 'HASH' in table else 't'}"
            for builder, before, build in ((self.a, "", indexes), (self.b, "", indexes), (self.a, indexes, rebuild),
                                           (self.b, indexes, rebuild)):
                self.do(f"CREATE TABLE t (id int PRIMARY KEY, v int, tags int[]) {table}; {before}",
                        "INSERT INTO t VALUES (1, 1, '{1}'); SET enable_seqscan = off", f"{REPEATABLE}; TABLE t")
                self.do("UPDATE t SET v = 5, tags = '{5}'", by=self.b)
                self.do(build, by=builder)
                self.do("SET enable_seqscan = off", *self.QUERIES * 3, by=self.c)  # its plans are cached for all
                for query in self.QUERIES:
                    self.assertEqual(self.a(query), [(1,)], (table, build, query))
                self.assertEqual(self.a("SELECT id FROM t WHERE v = 5"), [])
                self.do("COMMIT")
                self.assertIn("Index", str(self.a("EXPLAIN SELECT id FROM t WHERE v = 1")))
                self.do("DROP TABLE t")

    def test_other_ddl_leaves_a_table_readable(self):
        self.do("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)",
                f"{REPEATABLE}; TABLE t")
        self.do("DELETE FROM t WHERE id = 1; ALTER TABLE t ADD w int DEFAULT 3; CREATE INDEX ON t (w)", by=self.b)
        for settings in "cairn.cache_tables = always", "cairn.distribute = always":
            self.assertEqual(self.a(f"SET {settings}; SELECT sum(v), sum(w) FROM t"), [(3, 6)])
        self.do("INSERT INTO t VALUES (3, 3)", "COMMIT")
        self.assertEqual(self.a("SELECT * FROM cairn.check_table('t')"), [])
        for change in "ALTER TABLE t ALTER v TYPE numeric", "TRUNCATE t":
            rows = self.a(f"{REPEATABLE}; TABLE t")
            self.do(change, by=self.b)
            self.assertEqual(self.a("TABLE t"), rows)
            self.assertEqual(self.a("UPDATE t SET v = 0"), "40001")
            self.do("ROLLBACK")

    def test_a_name_that_has_changed_hands_is_read_as_it_was_or_refused(self):
        self.do("CREATE TABLE log (v int)")
        for volatility in "STABLE", "VOLATILE":
            self.do(f"CREATE FUNCTION {volatility}_v() RETURNS int {volatility} LANGUAGE plpgsql "
                    "AS 'DECLARE r record; BEGIN SELECT * INTO r FROM t; RETURN r.v; END'")
        for swap in SWAP_COLUMN, SWAP_TABLE:
            for level in REPEATABLE, SERIALIZABLE:
                self.do(f"DROP TABLE IF EXISTS t; {ONE_ROW}", f"{level}; SELECT")
                self.do(swap, by=self.b)
                self.do("INSERT INTO log VALUES (0)", "SAVEPOINT s")
                for query in "SELECT v FROM t", "SELECT stable_v()", "SELECT volatile_v()":
                    self.assertEqual(self.a(query), [(7,)], (swap, query))
                for write in "INSERT INTO log SELECT v FROM t", "CREATE TABLE c AS TABLE t", "DELETE FROM t":
                    self.assertEqual(self.a(write), "40001", (swap, write))
                    self.do("ROLLBACK TO s")
                self.assertEqual(self.a("COMMIT"), "40001" if level == SERIALIZABLE else None)

    def test_a_serializable_writer_may_read_after_harmless_ddl(self):
        self.do(ONE_ROW, "CREATE TABLE log (v int)", f"{SERIALIZABLE}; SELECT")
        self.do("ALTER TABLE t ADD w int", by=self.b)
        self.do("TABLE t", "INSERT INTO log VALUES (0)", "COMMIT")

    def test_own_writes_and_new_names_have_the_newest_definitions(self):
        self.do(ONE_ROW, "CREATE SEQUENCE s", f"{REPEATABLE}; SELECT")
        self.do("ALTER TABLE t ADD w int; CREATE TABLE later AS SELECT 1 AS n; ALTER SEQUENCE s RESTART 50", by=self.b)
        self.assertEqual(self.a("SELECT *, nextval('s') FROM t"), [(1, 7, 50)])
        self.assertEqual(self.a("INSERT INTO later VALUES (2); TABLE later"), [(2,)])
        self.assertEqual(self.a("UPDATE t SET w = 3; TABLE t"), [(1, 7, 3)])

    def test_rights_and_policies_are_the_newest(self):
        grant, revoke = "GRANT SELECT ON t TO reporter", "REVOKE SELECT ON t FROM reporter"
        secure = "ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (id = 1)"
        tighten = "ALTER POLICY p ON t USING (id = 2)"
        self.do(f"CREATE ROLE reporter; GRANT USAGE ON SCHEMA {self.schema} TO reporter")
        for before, changes, outcome in (
                (grant, [revoke], "42501"), ("", [grant], [(7,)]), (grant, ["DROP TABLE t"], [(7,)]),
                (grant, [revoke, "DROP TABLE t"], "42P01"), ("", ["ALTER TABLE t DROP v", grant], "42703"),
                (grant, [secure, tighten], []), (f"{grant}; {secure}", [tighten], []),
                (f"{grant}; {secure}", [SWAP_COLUMN], [(7,)]), (f"{grant}; {secure}", [tighten, SWAP_COLUMN], "40001"),
                (f"{grant}; {secure}", [tighten, "DROP TABLE t"], "42P01")):
            self.do(f"DROP TABLE IF EXISTS t; {ONE_ROW}; {before}", f"{REPEATABLE}; SET LOCAL ROLE reporter; SELECT")
            self.do(*changes, by=self.b)
            self.assertEqual(self.a("SELECT v FROM t"), outcome, (before, changes))
            self.do("ROLLBACK")

    def test_a_cursor_reads_to_its_end(self):
        parted = "PARTITION BY RANGE (id); CREATE TABLE p PARTITION OF t DEFAULT"
        for table, begin in ("", "BEGIN"), ("", REPEATABLE), ("WITH (partitions = 2)", "BEGIN"), (parted, "BEGIN"):
            self.do(f"CREATE TABLE t (id int PRIMARY KEY, v int, pad text DEFAULT repeat('x', 999)) {table}",
                    LARGE.format("t"), f"{begin}; DECLARE c CURSOR FOR SELECT v FROM t WHERE pad <> ''")
            rows = []
            for change in "COMMENT ON TABLE t IS 'c'", "ALTER TABLE t DROP v", "TRUNCATE t":
                self.do(change, by=self.b)
                rows += self.a("FETCH 1200 c")
            self.assertEqual(self.a("SELECT count(*) FROM t"), [(0 if begin == "BEGIN" else 5000,)])
            self.assertEqual(sorted(rows + self.a("FETCH ALL c")), [(i,) for i in range(1, 5001)])
            self.do("COMMIT; DROP TABLE t")

    def test_storage_that_is_gone_is_too_old(self):
        unretained = self.enterContext(Cluster(cluster.binary, options=["--undo-retention", "0s"]))
        reader, dropper = Session("public", unretained.port), Session("public", unretained.port)
        self.do("CREATE TABLE t (id int PRIMARY KEY) WITH (partitions = 2)",
                "INSERT INTO t VALUES (1)", f"{REPEATABLE}; TABLE t", by=reader)
        self.do("DROP TABLE t", by=dropper)

        def is_too_old():
            outcome = reader("TABLE t")
            self.assertIn(outcome, ([(1,)], "72000"))
            return outcome == "72000"
        wait_until(is_too_old, "the storage is dropped")


class Writers(Case):
    def test_a_deadlock_with_a_writer_that_has_locked_no_row_is_found(self):
        self.do("CREATE TABLE t AS SELECT 1 AS v; CREATE TABLE u AS TABLE t",
                "BEGIN; TABLE t; INSERT INTO t VALUES (2)")
        self.do("BEGIN; ALTER TABLE u ADD w int", by=self.b)
        with ThreadPoolExecutor() as pool:
            altered = pool.submit(self.b, "ALTER TABLE t ADD w int")
            locks = "SELECT mode, granted FROM pg_locks WHERE relation = 't'::regclass ORDER BY 1"
            wanted = [("AccessExclusiveLock", False), ("RowExclusiveLock", True)]
            wait_until(lambda: self.c(locks) == wanted, "it waits")
            self.assertEqual({self.a("INSERT INTO u VALUES (2)"), altered.result()}, {None, "40P01"})

    def test_a_serializable_reader_misses_no_new_partition(self):
        self.do("CREATE TABLE t (v int) PARTITION BY LIST (v); CREATE TABLE u (v int)",
                f"{SERIALIZABLE}; TABLE t; INSERT INTO u VALUES (1)")
        self.do("CREATE TABLE p PARTITION OF t FOR VALUES IN (1)",
                f"{SERIALIZABLE}; TABLE u; INSERT INTO t VALUES (1); COMMIT", by=self.b)
        self.assertEqual(self.a("COMMIT"), "40001")

    def test_a_serializable_reader_misses_no_new_heir(self):
        self.do("CREATE TABLE t (v int); CREATE TABLE u (v int)")
        for heir in "first", "second":
            self.do(f"{SERIALIZABLE}; TABLE t; INSERT INTO u VALUES (1)")
            self.do(f"CREATE TABLE {heir} () INHERITS (t)",
                    f"{SERIALIZABLE}; TABLE u; INSERT INTO {heir} VALUES (1); COMMIT", by=self.b)
            self.assertEqual(self.a("COMMIT"), "40001")

    def test_a_change_of_a_parent_reaches_the_temporary_heir_of_another_session(self):
        self.do("CREATE TABLE t (v int, w int)", "CREATE TEMP TABLE own () INHERITS (t); INSERT INTO own VALUES (1, 2)")
        self.do("ALTER TABLE t DROP w, ADD x int DEFAULT 3, ALTER v TYPE bigint", by=self.b)
        self.do("DO $$ BEGIN ASSERT (SELECT t::text FROM t) = '(1,3)'; END $$", "DROP TABLE own")


class LargeInserts(Case):
    def loaded(self):
        return sum(node.metric("cairn_bulk_rows_total") for node in cluster.nodes)

    def test_a_reader_keeps_its_snapshot(self):
        for options in "", "WITH (partitions = 2)":
            self.do(f"CREATE TABLE t (id int PRIMARY KEY, v int UNIQUE) {options}", f"{REPEATABLE}; TABLE t")
            before = self.loaded()
            self.do(LARGE.format("t"), by=self.b)
            wait_until(lambda: self.loaded() > before, "the INSERT was a bulk load")
            self.do("INSERT INTO t VALUES (0, 0)")
            for condition in "true", "id < 9", "v < 9":
                self.assertEqual(self.a(f"SELECT id FROM t WHERE {condition}"), [(0,)])
            self.assertEqual(self.a("COMMIT; SELECT count(*) FROM t"), [(5001,)])
            self.do("DROP TABLE t")

    def test_a_snapshot_that_is_younger_than_the_rows_but_older_than_their_commit(self):
        self.do("CREATE TABLE t (id int PRIMARY KEY, v int)", "CREATE TABLE gate AS SELECT 0 AS n")
        self.do("BEGIN; UPDATE gate SET n = 1", by=self.c)
        with ThreadPoolExecutor() as pool:
            load = pool.submit(self.b, f"{LARGE.format('t')}; UPDATE gate SET n = 2")
            wait_until(lambda: self.a("SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'"), "it waits")
            self.do(f"{REPEATABLE}; TABLE t")
            self.do("COMMIT", by=self.c)
            self.assertIsNone(load.result())
        self.assertEqual(self.a("SELECT count(*) FROM t"), [(0,)])
        self.assertEqual(self.a("SELECT * FROM t WHERE id = 7"), [])

    def test_rows_that_a_load_has_replaced_are_not_missed(self):
        self.do("CREATE TABLE t (id int PRIMARY KEY, v int)", "INSERT INTO t VALUES (0, 0)", f"{REPEATABLE}; TABLE t")
        self.do("DELETE FROM t", LARGE.format("t"), by=self.b)
        self.assertEqual(self.a("SELECT id FROM t"), [(0,)])

    def test_writers_commit(self):
        for table in "", "PARTITION BY RANGE (id); CREATE TABLE p PARTITION OF t DEFAULT":
            for change, rows in ("INSERT INTO t VALUES (0, 0)", 5001), ("DELETE FROM t", 5000):
                if table and "DELETE" in change:
                    continue
                self.do(f"CREATE TABLE t (id int, v int) {table}", "CREATE TABLE other (id int)",
                        f"BEGIN; {change}; INSERT INTO other VALUES (1)")
                self.do(LARGE.format("t"), by=self.b)
                self.assertEqual(self.a("COMMIT; SELECT count(*) FROM t"), [(rows,)])
                self.do("DROP TABLE t, other")

    def test_writers_do_not_wait_for_its_block(self):
        self.do("CREATE TABLE t (id int PRIMARY KEY, v int)", "BEGIN", LARGE.format("t"))
        self.do("SET lock_timeout = '2s'", "INSERT INTO t VALUES (0, 0)", by=self.b)
        self.assertEqual(self.a("COMMIT; SELECT count(*) FROM t"), [(5001,)])

    def test_a_table_may_refer_to_itself(self):
        for level in "read committed", "repeatable read", "serializable":
            for timing in "", "DEFERRABLE", "INITIALLY DEFERRED":
                for parent in "1", "5000", "5001":
                    self.do(f"SET default_transaction_isolation = '{level}'",
                            f"CREATE TABLE t (id int PRIMARY KEY, up int REFERENCES t {timing})")
                    self.assertEqual(self.a(f"INSERT INTO t SELECT i, {parent} FROM generate_series(1, 5000) i"),
                                     "23503" if parent == "5001" else None, (level, timing, parent))
                    self.do("DROP TABLE t")


class Undo(Case):
    def undo(self, name="t"):
        return self.a(f"CALL cairn.undo('{self.schema}.{name}')")

    def test_truncated_rows_must_obey_new_rules(self):
        self.do("CREATE DOMAIN small AS int; CREATE DOMAIN tiny AS small; CREATE TABLE keys (id int PRIMARY KEY)",
                "CREATE TABLE t (k int, d tiny); INSERT INTO t VALUES (1, 9), (1, NULL)", "TRUNCATE t")
        for rule, sqlstate in (("UNIQUE (k) DEFERRABLE", "23505"), ("PRIMARY KEY (k) DEFERRABLE", "23505"),
                               ("EXCLUDE (k WITH =)", "23P01"), ("CHECK (k > 1)", "23514"),
                               ("FOREIGN KEY (k) REFERENCES keys", "23503")):
            self.do(f"ALTER TABLE t ADD CONSTRAINT rule {rule}")
            self.assertEqual(self.undo(), sqlstate, rule)
            self.do("ALTER TABLE t DROP CONSTRAINT rule")
        for change, back, sqlstate in (("ADD CONSTRAINT rule CHECK (VALUE < 5)", "DROP CONSTRAINT rule", "23514"),
                                       ("SET NOT NULL", "DROP NOT NULL", "23502")):
            for domain in "small", "tiny":
                self.do(f"ALTER DOMAIN {domain} {change}")
                self.assertEqual(self.undo(), sqlstate, (domain, change))
                self.do(f"ALTER DOMAIN {domain} {back}")
        self.do("ALTER TABLE t ADD EXCLUDE (d WITH =)")
        self.assertIsNone(self.undo())
        self.assertEqual(self.a("SELECT count(*) FROM t"), [(2,)])

    def test_a_dropped_table_needs_the_types_below_its_own(self):
        self.do("CREATE DOMAIN small AS int; CREATE TYPE pair AS (n small)",
                "CREATE TABLE t (p pair[]); INSERT INTO t VALUES ('{(9)}')", "DROP TABLE t",
                "ALTER DOMAIN small ADD CONSTRAINT rule CHECK (VALUE < 5)")
        self.assertEqual(self.undo(), "55000")
        self.do("ALTER DOMAIN small DROP CONSTRAINT rule")
        self.assertIsNone(self.undo())

    def test_names_in_a_policy_must_mean_what_they_meant(self):
        def swap(form, first, second):
            return "; ".join(form.format(*pair) for pair in ((first, "spare"), (second, first), ("spare", second)))

        self.do("CREATE SCHEMA here; CREATE SCHEMA there; CREATE TABLE there.allowed (yes int, no int, more int)",
                "CREATE TABLE here.allowed AS SELECT 1 AS yes, 2 AS no, 3 AS more",
                "CREATE TABLE here.others (LIKE here.allowed); CREATE TABLE listed AS SELECT 1 AS a, 0 AS b",
                "CREATE FUNCTION lowest() RETURNS int STABLE RETURN (SELECT a - b FROM listed)",
                "CREATE TABLE t AS SELECT generate_series(1, 3) AS id; ALTER TABLE t ENABLE ROW LEVEL SECURITY",
                "CREATE POLICY p ON t USING (id >= lowest() AND id IN (SELECT yes FROM here.allowed WHERE no > 0))",
                f"CREATE ROLE reader; GRANT USAGE ON SCHEMA {self.schema}, here TO reader",
                "GRANT SELECT ON t, here.allowed, listed TO PUBLIC", "DROP TABLE t; DROP FUNCTION lowest")
        for change in (swap("ALTER TABLE here.allowed RENAME {} TO {}", "yes", "no"),
                       swap("ALTER TABLE listed RENAME {} TO {}", "a", "b"),
                       swap("ALTER SCHEMA {} RENAME TO {}", "here", "there"),
                       swap("ALTER TABLE here.{} RENAME TO {}", "allowed", "others")):
            self.do(change)
            self.assertEqual(self.undo(), "55000", change)
            self.do(change, f"BEGIN; {change}")
            self.assertEqual(self.undo(), "55000", change)
            self.do("ROLLBACK")
        self.do("ALTER TABLE here.allowed DROP more, ADD later int")
        self.assertIsNone(self.undo())
        self.assertEqual(self.a("SET ROLE reader; TABLE t"), [(1,)])


class Check(Case):
    def findings(self, table):
        return self.a(f"SELECT object, problem, count FROM cairn.check_table('{table}') ORDER BY 1")

    def test_deferred_constraints(self):
        self.do("CREATE TABLE t (k int UNIQUE INITIALLY DEFERRED, w int, EXCLUDE (w WITH =) INITIALLY DEFERRED)",
                "INSERT INTO t VALUES (1, 1), (2, 2), (NULL, NULL), (NULL, NULL)")
        self.assertEqual(self.findings("t"), [])
        self.do("BEGIN; INSERT INTO t VALUES (1, 2)")
        self.assertEqual(self.findings("t"), [("t_k_key", "violating rows", 1), ("t_w_excl", "violating rows", 2)])

    def test_domains_and_bounds(self):
        function = "CREATE OR REPLACE FUNCTION f(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT {}'"
        self.do(function.format("n"), "CREATE DOMAIN small AS int CHECK (f(VALUE) < 5); CREATE TYPE pair AS (n small)",
                "CREATE DOMAIN lax AS int; CREATE TABLE t (k int, a small, b small[], c pair, d lax) "
                "PARTITION BY LIST (f(k))", "CREATE TABLE p PARTITION OF t FOR VALUES IN (1)",
                "INSERT INTO t VALUES (1, 1, '{1}', '(1)', 1)", "ALTER DOMAIN lax ADD CHECK (false) NOT VALID")
        self.assertEqual(self.findings("p"), [])
        self.do(function.format("n + 10"))
        self.assertEqual(self.findings("p"), [(name, "violating rows", 1) for name in ("a", "b", "c", None)])


with Cluster(sys.argv.pop(1)) as cluster:
    unittest.main()
