#!/usr/bin/python3
"""Rivals take the locks of a paused session: it cannot commit, and one that held an advisory lock is ended."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import os
import select
import signal
import sys
import unittest

import psycopg2
from cluster import PATIENCE_SECONDS, Cluster

GUARDS = {"row": "SELECT FROM parent WHERE k = 1 FOR UPDATE",
          "table": "LOCK TABLE whole",
          "transaction": "SELECT pg_advisory_xact_lock(1)",
          "session": "SELECT pg_advisory_lock(2)"}


class Session:
    def __init__(self, node):
        self.connection = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[node].port, user="u", dbname="cairn")
        self.connection.autocommit = True

    def __call__(self, statement):
        with self.connection.cursor() as cursor:
            cursor.execute(statement)
            row = cursor.fetchone() if cursor.description else None
        return row[0] if row else None

    def read_guarded(self, name):
        self("BEGIN")
        self(GUARDS[name])
        return self(f"SELECT n FROM counter WHERE name = '{name}'")

    def write(self, name, value):
        self(f"UPDATE counter SET n = {value} WHERE name = '{name}'")
        self("COMMIT")


class LostLocks(unittest.TestCase):
    def test_no_update_is_lost(self):
        other = Session(1)
        other("CREATE TABLE parent (k int PRIMARY KEY); INSERT INTO parent VALUES (1); CREATE TABLE whole (k int)")
        other("CREATE TABLE counter (name text PRIMARY KEY, n int)")
        other("INSERT INTO counter VALUES " + ", ".join(f"('{name}', 0)" for name in GUARDS))
        holders = {name: Session(0) for name in GUARDS}
        seen = {name: holder.read_guarded(name) for name, holder in holders.items()}
        other("CREATE TABLE invoice (number int PRIMARY KEY)")
        inserter = Session(0)
        inserter("BEGIN; SELECT pg_advisory_xact_lock(5)")
        reader, idle = Session(0), Session(0)
        reader("BEGIN; SELECT pg_advisory_xact_lock(3)")
        idle("SELECT pg_advisory_lock(4)")

        cluster.nodes[0].process.send_signal(signal.SIGSTOP)
        try:
            for name in GUARDS:
                other.write(name, other.read_guarded(name) + 10)
                other("SELECT pg_advisory_unlock_all()")
            other("SELECT pg_advisory_xact_lock(3), pg_advisory_xact_lock(4)")
            other("BEGIN; SELECT pg_advisory_xact_lock(5); INSERT INTO invoice SELECT 1; COMMIT")
        finally:
            cluster.nodes[0].process.send_signal(signal.SIGCONT)

        with self.assertRaises(psycopg2.errors.SerializationFailure):  # and not UniqueViolation
            inserter("INSERT INTO invoice VALUES (1); COMMIT")
        for name, holder in holders.items():
            with self.subTest(name):
                refusal = psycopg2.OperationalError if name == "session" else psycopg2.errors.SerializationFailure
                self.assertRaises(refusal, holder.write, name, seen[name] + 1)
                self.assertEqual(other(f"SELECT n FROM counter WHERE name = '{name}'"), 10)
        self.assertRaises(psycopg2.errors.SerializationFailure, reader, "COMMIT")
        self.assertTrue(select.select([idle.connection], [], [], PATIENCE_SECONDS)[0])
        self.assertIn(b"advisory lock was lost", os.read(idle.connection.fileno(), 1000))


with Cluster(sys.argv[1], 3) as cluster:
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
