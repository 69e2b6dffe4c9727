#!/usr/bin/python3
"""Loads, rewrites and index builds survive the death of their leader, and a load that fails gives its space back."""
# SPDX-License-Identifier: Apache-2.0
import base64
import io
import os
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from bulk import PLACEMENTS, ROWS, BulkCase, Pipe, Session
from cluster import Cluster, wait_until

MANY = 60000


class FailoverTest(BulkCase):
    def setUp(self):
        """The client is on a node that does not lead the database's first partition."""
        self.cluster.wait_healthy()
        first = "SELECT leader FROM cairn.partitions WHERE table_name LIKE '%sql.1' LIMIT 1"
        leader = wait_until(lambda: Session()(first)[0][0], "the database has a leader") - 1
        self.victim, self.survivor = self.cluster.nodes[leader], (leader + 1) % 3
        self.sql = Session(self.survivor)
        self.addCleanup(self.sql.connection.close)

    def kill_leader(self):
        self.victim.kill()
        Session(self.survivor)("SELECT FROM pg_class LIMIT 1")
        self.victim.start()

    def filled_table(self, rows, placement=""):
        table = self.table(placement)
        self.sql.copy(table, range(rows))
        return table

    def test_copy(self):
        self.sql("CREATE TABLE kinds (id int PRIMARY KEY); INSERT INTO kinds SELECT generate_series(0, 6)")
        for placement, before, rows_before in [("", "", 0), (PLACEMENTS[1], "", 0), ("", "BEGIN", 0),
                                               ("", "BEGIN; TRUNCATE {}", 5), ("", "BEGIN", 5), ("", "", 5)]:
            with self.subTest(placement=placement, before=before, rows_before=rows_before):
                self.setUp()
                table = self.table(placement, "kind int REFERENCES kinds")
                self.sql.copy(table, range(20000, 20000 + rows_before))
                self.sql(before.format(table) or "SELECT")

                def interrupt():
                    other = Session(self.survivor)
                    wait_until(lambda: other("SELECT 1 FROM cairn.progress WHERE rows_read > 15000"), "it has begun")
                    self.kill_leader()
                    other(f"CREATE TABLE beside_{table} ()")  # which also has the garbage collected

                self.sql.copy(table, Pipe(range(20000), interrupt))
                self.sql("COMMIT")
                self.expect_rows(table, range(20000 + (0 if "TRUNCATE" in before else rows_before)))

    def test_a_write_that_comes_between_is_not_lost(self):
        table = self.table()
        with ThreadPoolExecutor() as pool:
            writes = []

            def interrupt():
                other, writer = Session(self.survivor), Session(self.survivor)
                wait_until(lambda: other("SELECT 1 FROM cairn.locks WHERE range_end IS NOT NULL"), "it has begun")
                writes.append(pool.submit(writer, f"INSERT INTO {table} VALUES (-1, 1, 0, repeat('x', 40))"))
                self.kill_leader()

            self.sql.copy(table, Pipe(range(ROWS), interrupt))
            writes[0].result()
        self.expect_rows(table, range(-1, ROWS))

    def test_statements_in_a_block(self):
        table = self.filled_table(ROWS)
        self.sql(f"CREATE MATERIALIZED VIEW {table}_view AS TABLE {table}")
        self.sql(f"CREATE TABLE {table}_other AS TABLE {table}")
        self.sql(f"""BEGIN; CREATE INDEX ON {table} (kind); REFRESH MATERIALIZED VIEW {table}_view;
                     CREATE TABLE {table}_copy AS TABLE {table}; ALTER TABLE {table}_other ALTER kind TYPE numeric;
                     TRUNCATE {table}_copy; INSERT INTO {table}_copy TABLE {table}""")
        self.kill_leader()
        self.sql("COMMIT")
        for suffix in "", "_view", "_other", "_copy":
            self.expect_rows(table + suffix, range(ROWS))

    def test_a_lock_that_the_client_took_is_reclaimed(self):
        table = self.table()
        self.sql(f"BEGIN; LOCK {table}")
        self.sql.copy(table, range(ROWS))
        self.kill_leader()
        self.sql("COMMIT")
        self.expect_rows(table, range(ROWS))

    def test_statements_that_run_alone(self):
        """Each is slowed by a function, so that the leader dies in its middle."""
        self.sql("""CREATE FUNCTION slow(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql
                    AS 'BEGIN IF n % 2000 = 0 THEN PERFORM pg_sleep(0.1); END IF; RETURN n; END'""")
        table = self.filled_table(MANY)
        self.sql(f"CREATE TABLE {table}_empty (LIKE {table}); CREATE TABLE {table}_other AS TABLE {table}")
        rows = f"SELECT slow(id) AS id, name, kind, filler FROM {table}"
        self.sql(f"CREATE MATERIALIZED VIEW {table}_view AS {rows} WITH NO DATA")
        for statement in [f"CREATE UNIQUE INDEX CONCURRENTLY slowly ON {table} (slow(id))",
                          "REINDEX INDEX CONCURRENTLY slowly", "REINDEX INDEX slowly",
                          f"INSERT INTO {table}_empty {rows}", f"CREATE TABLE {table}_copy AS {rows}",
                          f"REFRESH MATERIALIZED VIEW {table}_view",
                          f"ALTER TABLE {table}_other ALTER id TYPE bigint USING slow(id)"]:
            with self.subTest(statement), ThreadPoolExecutor() as pool:
                self.setUp()
                other = Session(self.survivor)
                wait_until(lambda: not other("TABLE cairn.progress"), "the last report is gone")
                done = pool.submit(self.sql, statement)
                wait_until(lambda: other("TABLE cairn.progress"), "it has begun")
                self.kill_leader()
                done.result()
        self.assertEqual(self.sql("SELECT indexrelid FROM pg_index WHERE NOT indisvalid"), [])
        for suffix in "", "_empty", "_copy", "_view", "_other":
            self.expect_rows(table + suffix, range(MANY))

    def test_concurrent_build_waits_for_a_late_leader(self):
        """The election takes longer than an ordinary statement waits, because a second node is down too."""
        self.sql("""CREATE FUNCTION late(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql
                    AS 'BEGIN IF n % 2000 = 0 THEN PERFORM pg_sleep(0.1); END IF; RETURN n; END'""")
        table, other = self.filled_table(MANY), Session(self.survivor)
        down = [node for i, node in enumerate(self.cluster.nodes) if i != self.survivor]
        wait_until(lambda: not other("TABLE cairn.progress"), "the last report is gone")
        with ThreadPoolExecutor() as pool:
            done = pool.submit(self.sql, f"CREATE INDEX CONCURRENTLY ON {table} (late(id))")
            wait_until(lambda: other("TABLE cairn.progress"), "it has begun")
            for node in down:
                node.kill()
            time.sleep(20)
            for node in down:
                node.start()
            done.result()
        self.assertEqual(self.sql("SELECT indexrelid FROM pg_index WHERE NOT indisvalid"), [])
        self.expect_rows(table, range(MANY))

    def test_space_of_a_failed_load_returns(self):
        """The retention for undo does not keep rows that nobody has ever seen."""
        table = self.table()
        before = [node.disk_mib("*.sst") for node in self.cluster.nodes]

        def grown_mib():
            return max(node.disk_mib("*.sst") - mib for node, mib in zip(self.cluster.nodes, before))

        def give_up():
            wait_until(lambda: grown_mib() > 15, "the runs are stored")
            raise EOFError

        rows = Pipe([], give_up)
        rows.text = io.StringIO("".join(f"{i}\t{i}\t0\t{base64.b64encode(os.urandom(750)).decode()}\n"
                                        for i in range(30000)))
        self.sql("RESET cairn.statement_memory")
        self.expect_error("57014", self.sql.copy, table, rows)
        wait_until(lambda: grown_mib() < 5, "the space is back")


if __name__ == "__main__":
    with Cluster(sys.argv.pop(1), nodes=3) as BulkCase.cluster:
        unittest.main()
