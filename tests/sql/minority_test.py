#!/usr/bin/python3
"""Without a majority, old and new sessions read at the level `eventual`, and do nothing that needs more."""
# SPDX-License-Identifier: Apache-2.0
import socket
import sys
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402


def session(node, database, level):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname=database,
                                  options=f"-c cairn.consistency={level}")
    connection.autocommit = True
    return connection.cursor()


def answer(cursor, query):
    try:
        cursor.execute(query)
    except psycopg2.Error as error:
        return error.pgcode
    return cursor.fetchone()[0]


def set_timeout(node, timeout):
    with socket.create_connection((node.host, node.port)) as client:
        client.sendall(f"CONFIG SET request-timeout {timeout}\r\n".encode())
        assert client.recv(100) == b"+OK\r\n"


READS = {
    "SELECT 1": 1,
    "SELECT v FROM t WHERE k = 2": "2",
    "SELECT count(*) FROM t a JOIN t b USING (v)": 3,
    "SELECT count(*) FROM pg_class WHERE relname = 't'": 1,
    "BEGIN; DECLARE c CURSOR WITH HOLD FOR SELECT max(k) FROM t; COMMIT; FETCH c": 3,
    "SELECT * FROM missing": "42P01",
}
REFUSED = ["UPDATE t SET v = '9'", "DROP TABLE t", "SELECT * FROM t FOR UPDATE",
           "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM t",
           "BEGIN; SET cairn.consistency = strong; SELECT * FROM t"]

with Cluster(sys.argv[1], 3) as cluster:
    first, second, last = cluster.nodes
    session(first, "cairn", "strong").execute("CREATE DATABASE unvisited")  # the last node has no view of it
    for database in ("unvisited", "cairn"):
        session(first, database, "eventual").execute(
            "CREATE TABLE t (k int PRIMARY KEY, v text); INSERT INTO t SELECT i, i FROM generate_series(1, 3) i")
    old = session(last, "cairn", "eventual")
    wait_until(lambda: answer(old, "SELECT count(*) FROM t") == 3, "the last node has the rows")
    cluster.wait_healthy()
    first.stop()
    session(second, "unvisited", "strong").execute("UPDATE t SET v = v; COMMIT; UPDATE t SET v = v")  # needs the last
    second.kill()
    wait_until(lambda: sum(node["state"] == "down" for node in last.status()["nodes"]) == 2, "both count as down")
    new = session(last, "unvisited", "eventual")
    for cursor in (old, new, session(last, "cairn", "available")):
        assert (found := {query: answer(cursor, query) for query in READS}) == READS, found
    set_timeout(last, "200ms")  # for the refusals
    for cursor in (old, new):
        for query in REFUSED:
            assert (found := answer(cursor, query)) == "57P03", (query, found)
            cursor.execute("ROLLBACK")
    set_timeout(last, "60s")
    assert answer(new, "BEGIN; SELECT count(*) FROM t") == 3
    first.start()
    second.start()
    cluster.wait_healthy()
    new.execute("INSERT INTO t VALUES (4, '4'); COMMIT")
    assert answer(new, "SET cairn.consistency = strong; SELECT sum(k) FROM t") == 10
