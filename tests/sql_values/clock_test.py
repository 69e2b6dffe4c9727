#!/usr/bin/python3
"""SQL's clocks have microseconds, and a time that they give falls between the right commits."""
# SPDX-License-Identifier: Apache-2.0
import sys
from datetime import datetime, timezone

import psycopg2

from cluster import Cluster

ROUNDS = 50


def one(cursor, query, *arguments):
    cursor.execute(query, arguments or None)
    return cursor.fetchone()[0]


def check_resolution(cursor):
    for clock in "now()", "statement_timestamp()", "clock_timestamp()", "localtimestamp AT TIME ZONE 'UTC'":
        for _ in range(ROUNDS):
            before = datetime.now(timezone.utc)
            assert before <= one(cursor, f"SELECT {clock}") <= datetime.now(timezone.utc), clock
    cursor.execute("CREATE TABLE events (at timestamptz PRIMARY KEY DEFAULT now())")
    for _ in range(ROUNDS):
        cursor.execute("INSERT INTO events DEFAULT VALUES")


def check_the_past(cursor):
    cursor.execute("CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0)")
    times = []
    for n in range(ROUNDS):  # both a time just before a commit, and one just after
        times.append((one(cursor, "UPDATE counter SET n = n + 1 RETURNING clock_timestamp()"), n))
        times.append((one(cursor, "SELECT now()"), n + 1))
    for time, n in times:
        assert one(cursor, "SELECT n FROM cairn.past(NULL::counter, %s)", time) == n
        cursor.execute("SET cairn.as_of = %s", (time.isoformat(),))
        assert one(cursor, "SELECT n FROM counter") == n
        cursor.execute("RESET cairn.as_of")
    assert one(cursor, "SELECT n FROM cairn.past(NULL::counter, clock_timestamp())") == ROUNDS


def check_losses(cursor):
    for n in range(10):
        cursor.execute("INSERT INTO counter VALUES (2, %s)", (n,))
        before = one(cursor, "SELECT now()")
        cursor.execute("TRUNCATE counter")
        listed = one(cursor, "SELECT max(before) FROM cairn.undoable() u (name, statement, before)")
        assert listed >= before
        assert one(cursor, "SELECT n FROM cairn.past(NULL::counter, %s) WHERE id = 2", listed) == n


def main(binary):
    with Cluster(binary, aged=False) as cluster:  # an aged one keeps too little of the past
        connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, dbname="cairn", user="cairn")
        connection.autocommit = True
        for check in check_resolution, check_the_past, check_losses:
            check(connection.cursor())


main(*sys.argv[1:])
