#!/usr/bin/python3
"""A holder whose node was paused while another got the lock does not commit. An ended transaction holds nothing."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import io
import itertools
import signal
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from cluster import Cluster

KEYLESS = "CREATE TABLE {t} (k int, n int)"
KEYED = "CREATE TABLE {t} (k int PRIMARY KEY, n int)"
SPREAD = KEYED + " WITH (partitions = 4)"
PARTITIONED = KEYLESS + " PARTITION BY RANGE (k); CREATE TABLE {t}_part PARTITION OF {t} DEFAULT"
INHERITED = KEYLESS + "; CREATE TABLE {t}_part () INHERITS ({t})"
INSERT = "INSERT INTO {t} VALUES (2, 1)"
NOTHING = "DELETE FROM {t} WHERE k = 9"
MODES = ["ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE", "SHARE", "SHARE ROW EXCLUSIVE", "EXCLUSIVE",
         "ACCESS EXCLUSIVE"]

HOLDERS = [(layout, INSERT) for layout in (KEYLESS, KEYED, SPREAD, PARTITIONED, INHERITED)] + [
    (PARTITIONED, "INSERT INTO {t}_part VALUES (2, 1)"),
    (INHERITED, "INSERT INTO {t}_part VALUES (2, 1)"),
    (KEYLESS, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE;" + INSERT),
    (KEYLESS, INSERT + "; INSERT INTO far SELECT generate_series({i}00, {i}20)"),
    (KEYED, "UPDATE {t} SET n = 2"),
    (SPREAD, "DELETE FROM {t}"),
    (KEYED, "SELECT FROM {t} FOR UPDATE"),
    (KEYED, "SELECT FROM {t} FOR SHARE"),
    (KEYED, "SELECT FROM {t} WHERE k = 9 FOR UPDATE"),
    (KEYED, NOTHING + "; INSERT INTO near VALUES (1)"),
    (SPREAD, NOTHING + "; INSERT INTO near VALUES (1)"),
    (KEYED, NOTHING + "; SELECT cairn.set_key('default', 'written', '1')"),
    (KEYLESS, "COPY {t} FROM STDIN"),
    (KEYED, "SET LOCAL cairn.bulk_threshold = 0; COPY {t}_empty FROM STDIN"),
    (KEYLESS, "TRUNCATE {t};" + INSERT),
    (KEYLESS, "SELECT pg_advisory_xact_lock({i}); INSERT INTO near VALUES (1)"),
] + [(KEYLESS, f"LOCK {{t}} IN {mode} MODE") for mode in MODES]

BARRIER = "SELECT pg_advisory_xact_lock({i}); LOCK {t}, {t}_empty IN EXCLUSIVE MODE"
TAKERS = [f"BEGIN; {BARRIER}; ROLLBACK",
          f"BEGIN; {BARRIER}; SELECT count(*) FROM {{t}}; COMMIT",
          f"BEGIN; SAVEPOINT s; {BARRIER}; ROLLBACK TO s; INSERT INTO near VALUES (0); COMMIT"]
CONTENT = "SELECT array_agg(r::text ORDER BY r::text) FROM (TABLE {t} UNION ALL TABLE {t}_empty) r"
numbers = itertools.count(1)


class Session:
    def __init__(self, node):
        port = cluster.nodes[node % 3].port
        self.connection = psycopg2.connect(host="127.0.0.1", port=port, user="u", dbname="cairn")
        self.connection.autocommit = True

    def __call__(self, statement, i=0):
        statement = statement.format(t=f"t{i}", i=i)
        with self.connection.cursor() as cursor:
            if "COPY" in statement:
                cursor.copy_expert(statement, io.StringIO("".join(f"{k}\t1\n" for k in range(2, 3000))))
            else:
                cursor.execute(statement)
            row = cursor.fetchone() if cursor.description else None
        return row[0] if row else None


class Barrier(unittest.TestCase):
    def pause_holders(self, victim):
        cases = [(next(numbers), Session(victim), Session(victim + 1 + n % 2)) for n in range(len(HOLDERS))]
        for (i, holder, taker), (layout, _) in zip(cases, HOLDERS):
            taker(layout + "; CREATE TABLE {t}_empty (k int PRIMARY KEY, n int)", i)
            holder("INSERT INTO {t} VALUES (1, 1)", i)
        bystander = Session(victim)
        bystander("BEGIN; INSERT INTO near VALUES (-1)")
        for (i, holder, _), (_, statement) in zip(cases, HOLDERS):
            holder("BEGIN")
            holder(statement, i)

        def pass_barrier(case):
            i, _, taker = case
            taker(TAKERS[(i + victim) % len(TAKERS)], i)
            return taker(CONTENT, i)

        cluster.nodes[victim].process.send_signal(signal.SIGSTOP)
        try:
            with ThreadPoolExecutor(len(cases)) as pool:
                seen = list(pool.map(pass_barrier, cases))
        finally:
            cluster.nodes[victim].process.send_signal(signal.SIGCONT)

        for (i, holder, taker), case, content in zip(cases, HOLDERS, seen):
            with self.subTest(case):
                self.assertRaises(psycopg2.errors.SerializationFailure, holder, "COMMIT")
                self.assertEqual(taker(CONTENT, i), content)
                holder("BEGIN; INSERT INTO {t} VALUES (-1, 1); COMMIT", i)
        bystander("COMMIT")
        cluster.wait_healthy()

    def test_a_paused_holder_does_not_commit(self):
        for victim in (0, 2):  # the founder leads at first
            self.pause_holders(victim)


class Ended(unittest.TestCase):
    LOCKS = {"SELECT FROM job FOR UPDATE": "SELECT true FROM job FOR UPDATE SKIP LOCKED",
             "SELECT FROM job FOR SHARE": "SELECT true FROM job FOR UPDATE NOWAIT",
             "SELECT pg_advisory_xact_lock(-1)": "SELECT pg_try_advisory_xact_lock(-1)",
             "LOCK job IN ROW EXCLUSIVE MODE": "LOCK job NOWAIT; SELECT true",
             "LOCK job": "SELECT count(*) = 0 FROM pg_locks WHERE relation = 'job'::regclass"}
    ENDS = ["COMMIT", "ROLLBACK", "ROLLBACK TO s", "INSERT INTO far SELECT generate_series({i}00, {i}20); COMMIT"]

    def test_an_ended_transaction_holds_nothing(self):
        sessions = [Session(node) for node in range(3)]
        sessions[0]("CREATE TABLE job (k int PRIMARY KEY); INSERT INTO job VALUES (1)")
        for (holder, rival), (take, probe), end in itertools.product(itertools.permutations(sessions, 2),
                                                                     self.LOCKS.items(), self.ENDS):
            holder("BEGIN; SAVEPOINT s;" + take)
            holder(end, next(numbers))
            self.assertTrue(rival(probe), f"{take}; {end}")
            holder("ROLLBACK; SELECT pg_advisory_lock(-2)")
            holder("SELECT pg_advisory_unlock(-2)")
            self.assertTrue(rival("SELECT pg_try_advisory_xact_lock(-2)"))


with Cluster(sys.argv[1], 3, aged=False) as cluster:
    Session(0)("CREATE TABLE near (n int); CREATE TABLE far (k int PRIMARY KEY) WITH (partitions = 4)")
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
