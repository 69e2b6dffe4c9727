#!/usr/bin/python3
"""Locks outlast pauses, their leader's death, and their own number. Deadlocks of sessions' advisory locks are found."""
# SPDX-License-Identifier: Apache-2.0
import signal
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from cluster import PATIENCE_SECONDS, Cluster, by_tier, wait_until

ROWS = by_tier(110_000, 1_000_000)
PAUSE_SECONDS = 3  # longer than any lease of a lock


class Session:
    def __init__(self, node):
        self.connection = psycopg2.connect(host="127.0.0.1", port=node.port, user="u", dbname="cairn")
        self.connection.autocommit = True

    def __call__(self, statement):
        with self.connection.cursor() as cursor:
            cursor.execute(statement)
            row = cursor.fetchone() if cursor.description else None
        return row[0] if row else None


def pause(nodes):
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    time.sleep(PAUSE_SECONDS)
    for node in nodes:
        node.process.send_signal(signal.SIGCONT)


class KeptLocks(unittest.TestCase):
    def setUp(self):
        cluster.wait_healthy()
        sql = self.session(cluster.nodes[0])
        first = "SELECT leader FROM cairn.partitions WHERE table_name LIKE '%sql.1' LIMIT 1"
        self.leader = cluster.nodes[wait_until(lambda: sql(first), "the database has a leader") - 1]
        self.followers = [node for node in cluster.nodes if node is not self.leader]
        self.sql = self.session(self.followers[0])
        self.sql("DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, n int)")
        self.sql("INSERT INTO t SELECT generate_series(0, 5), 0")

    def session(self, node):
        session = Session(node)
        self.addCleanup(session.connection.close)
        return session

    def kill_leader(self):
        self.leader.kill()
        self.addCleanup(self.leader.start)

    def commit_after(self, hiccup, nodes):
        holders = [self.session(node) for node in nodes + nodes]
        for i, holder in enumerate(holders):
            holder(f"SELECT pg_advisory_lock({i}); BEGIN; UPDATE t SET n = 1 WHERE id = {i}")
        hiccup()
        for i, holder in enumerate(holders):
            holder("COMMIT")
            self.assertTrue(holder(f"SELECT pg_advisory_unlock({i})"))
        self.assertEqual(self.sql("SELECT sum(n) FROM t"), len(holders))

    def test_the_leader_is_paused(self):
        self.commit_after(lambda: pause([self.leader]), cluster.nodes)

    def test_all_nodes_are_paused(self):
        self.commit_after(lambda: pause(cluster.nodes), cluster.nodes)

    def test_the_leader_is_killed(self):
        def kill_and_try_to_steal():
            self.kill_leader()
            self.assertEqual(self.sql("SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED"), 4)

        self.commit_after(kill_and_try_to_steal, self.followers)

    def test_a_large_update_keeps_every_lock(self):
        large, rival = self.session(self.followers[1]), self.session(self.followers[0])
        wanted = ROWS - 5000
        self.sql(f"INSERT INTO t SELECT generate_series(6, {ROWS}), 0; CREATE TABLE unrelated ()")
        large(f"BEGIN; UPDATE t SET n = n + 1 WHERE id <> {wanted + 1}")
        self.sql("TRUNCATE unrelated")
        update = pool.submit(rival, f"UPDATE t SET n = n * 10 WHERE id = {wanted} RETURNING n")
        wait_until(lambda: self.sql("SELECT 1 FROM cairn.locks WHERE NOT granted"), "the rival waits")
        self.kill_leader()
        self.sql(f"UPDATE t SET n = 1 WHERE id = {wanted + 1}")
        self.assertFalse(update.done())
        large("COMMIT")
        self.assertEqual(update.result(PATIENCE_SECONDS), 10)
        self.assertEqual(self.sql("SELECT sum(n) FROM t"), ROWS + 10)

    def test_ddl_goes_on_waiting_for_a_writer_that_has_locked_no_row(self):
        writer, migration = map(self.session, self.followers)
        waiters = "SELECT 1 FROM cairn.locks WHERE NOT granted"
        writer("BEGIN; UPDATE t SET n = 1 WHERE n = 7")
        alter = pool.submit(migration, "ALTER TABLE t ALTER n TYPE text")
        wait_until(lambda: self.sql(waiters), "the migration waits")
        self.kill_leader()
        wait_until(lambda: alter.done() or self.sql(waiters), "the migration has asked the new leader")
        writer("INSERT INTO t VALUES (6, 7); COMMIT")
        alter.result(PATIENCE_SECONDS)
        self.assertEqual(self.sql("SELECT n FROM t WHERE id = 6"), "7")

    def test_a_deadlock_of_sessions_has_one_victim(self):
        def take_and_leave(session, lock):
            try:
                session(lock)
                return "granted"
            except psycopg2.errors.DeadlockDetected:
                return "victim"
            finally:
                session.connection.close()

        advisory = [f"SELECT pg_advisory_lock({i})" for i in range(10, 14)]
        waits = []
        for locks in advisory[:3], [advisory[3], "BEGIN; UPDATE t SET n = 1"]:
            sessions = [self.session(node) for node in cluster.nodes[:len(locks)]]
            for session, lock in zip(sessions, locks):
                session(lock)
            waits.append([pool.submit(take_and_leave, *pair) for pair in zip(sessions, locks[1:] + locks[:1])])
        for cycle in waits:
            self.assertEqual([wait.result(PATIENCE_SECONDS) for wait in cycle].count("victim"), 1)


# Two shards, so that a roll call has to go from one to the next. Not aged, so that one partition has all the locks.
with ThreadPoolExecutor(5) as pool, Cluster(sys.argv[1], 3, ["--shards", "2"], aged=False) as cluster:
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
