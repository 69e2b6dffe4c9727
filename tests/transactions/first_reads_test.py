#!/usr/bin/python3
"""In a split database, a statement whose first read takes its snapshot sees one moment, and fails no client."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, a distributed query asks for its snapshot
# test-retry: no, it checks invariants
import sys
import threading
import unittest

import psycopg2
from cluster import Cluster, by_tier, wait_until

ROWS = 6000
RUNS = by_tier(100, 1000)
ASKED, RESTARTS = "cairn_transaction_time_messages_total", "cairn_transaction_snapshot_restarts_total"


class Session:
    def __init__(self, node):
        self.connection = psycopg2.connect(host="127.0.0.1", port=node.port, user="u", dbname="cairn")
        self.connection.autocommit = True

    def __call__(self, statement):
        with self.connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else None


class FirstReads(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.node = cluster.nodes[0]
        cls.sql = sql = Session(cls.node)
        sql("CREATE TABLE accounts (id int PRIMARY KEY, name text UNIQUE, balance int)")
        sql(f"INSERT INTO accounts SELECT n, 'n' || n, 0 FROM generate_series(1, {ROWS}) n")
        sql("CREATE TABLE hashed (id int PRIMARY KEY, balance int) WITH (partitions = 4)")
        sql("INSERT INTO hashed VALUES (1, 0); ANALYZE")
        count = "SELECT count(*) FROM cairn.partitions WHERE table_name LIKE '%sql.1'"
        wait_until(lambda: sql(count)[0][0] >= 6, "the database has split")

    def keep_moving_money(self):
        """From the first account to the last, and to the hashed table. Every balance is right if their sum is 0."""
        writer, stop = Session(cluster.nodes[1]), threading.Event()

        def move():
            while not stop.is_set():
                writer("UPDATE accounts SET balance = balance - 2 WHERE id = 1;"
                       f"UPDATE accounts SET balance = balance + 1 WHERE id = {ROWS};"
                       "UPDATE hashed SET balance = balance + 1 WHERE id = 1")
        thread = threading.Thread(target=move)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)

    def test_lookups_ask_no_node_for_its_time(self):
        before = self.node.metric(ASKED)
        for n in range(2, RUNS + 2):
            self.assertEqual(self.sql(f"SELECT id FROM accounts WHERE name = 'n{n}'"), [(n,)])
        self.assertLess(self.node.metric(ASKED) - before, RUNS / 2)  # the node's own chores ask too

    def test_hot_rows_are_read_at_one_moment(self):
        self.keep_moving_money()
        before = self.node.metric(RESTARTS)
        for _ in range(RUNS):
            total = self.sql("SELECT a.balance + b.balance + h.balance FROM accounts a, accounts b, hashed h "
                             f"WHERE a.name = 'n1' AND b.name = 'n{ROWS}' AND h.id = 1")
            self.assertEqual(total, [(0,)])
        self.assertLessEqual(self.node.metric(RESTARTS) - before, 5 + RUNS / 16)

    def test_a_statement_in_a_function_starts_again_by_itself(self):
        self.sql("CREATE TABLE calls (n int); CREATE FUNCTION total() RETURNS int LANGUAGE plpgsql AS $$ "
                 "DECLARE total int; BEGIN INSERT INTO calls VALUES (1); "
                 "SELECT a.balance + b.balance + h.balance INTO total FROM accounts a, accounts b, hashed h "
                 f"WHERE a.name = 'n1' AND b.name = 'n{ROWS}' AND h.id = 1; "
                 "RETURN total; EXCEPTION WHEN OTHERS THEN RETURN -1; END $$")
        self.keep_moving_money()
        before, calls = self.node.metric(RESTARTS), 0
        while calls < RUNS or self.node.metric(RESTARTS) == before:
            self.assertEqual(self.sql("SELECT total()"), [(0,)])
            calls += 1
            self.assertLess(calls, 100 * RUNS)
        self.assertEqual(self.sql("SELECT count(*) FROM calls"), [(calls,)])

    def test_a_statement_that_has_waited_for_a_lock_keeps_its_snapshot(self):
        holder, waiter, rows = Session(cluster.nodes[1]), Session(self.node), []
        self.sql("CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (id int PRIMARY KEY, name text);"
                 "INSERT INTO a VALUES (1, 0); INSERT INTO b VALUES (1, 'old')")
        holder("BEGIN; UPDATE a SET v = 1; UPDATE b SET name = 'new'")
        thread = threading.Thread(
            target=lambda: rows.extend(waiter("SELECT v, name FROM a LEFT JOIN b USING (id) FOR UPDATE OF a")))
        thread.start()
        blocked = f"SELECT unnest(pg_blocking_pids({waiter.connection.get_backend_pid()}))"
        wait_until(lambda: self.sql(blocked), "the statement waits")
        holder("COMMIT")
        thread.join()
        self.assertEqual(rows, [(1, "old")])

    def test_a_result_that_is_longer_than_expected_does_not_fail_halfway(self):
        self.keep_moving_money()
        before = self.node.metric(RESTARTS)
        for _ in range(20):
            rows = self.sql("SELECT id, balance, repeat('x', 100) FROM accounts "
                            "WHERE id + 0 = id AND id BETWEEN (SELECT 1) AND (SELECT 1000000)")
            self.assertEqual(len(rows), ROWS)
            self.assertEqual(rows[0][1], -2 * rows[-1][1])
        self.assertGreater(self.node.metric(RESTARTS), before)

    def test_no_update_through_an_index_is_lost(self):
        def add(session):
            for _ in range(RUNS // 2):
                session("BEGIN; UPDATE accounts SET balance = balance + 1 WHERE name = 'n3000'; COMMIT")
        threads = [threading.Thread(target=add, args=(Session(node),)) for node in cluster.nodes]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(self.sql("SELECT balance FROM accounts WHERE id = 3000"), [(RUNS // 2 * len(threads),)])


if __name__ == "__main__":
    with Cluster(sys.argv.pop(1), nodes=3) as cluster:
        unittest.main()
