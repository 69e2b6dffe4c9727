"""The later timestamp wins: random requests against a model, and the rules for writes that choose none.

The optional second argument is the number of seeds.
"""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-cluster: aged
import itertools
import sys

import psycopg2
from cassandra import InvalidRequest
from cassandra.query import UNSET_VALUE
from cluster import wait_until
from shared_cluster import shared_cluster
from cql_client import KEYSPACE, connect, fails, same
from language import rows
from timestamp_model import PARTITIONS, SELECT, TABLE, Model

FUTURE = 2**62


def check_model(session, cursor, seed):
    table = f"random{seed}"
    model = Model(seed, table)
    session.execute(TABLE.format(table))
    for column in "v", "e", "b":
        session.execute(f"CREATE INDEX ON {table} ({column})")
    for step in range(200):
        request = model.request(step)
        session.execute(request)
        expected = [row for p in PARTITIONS for row in model.rows(p)]
        found = sorted(rows(session, SELECT.format(table)), key=lambda row: row[0])
        assert found == expected, f"seed {seed}, after {request}:\n{found}\n{expected}"
        if step % 20 != 19:
            continue
        for where, holds in (("v = 1", lambda row: row[5] == 1), ("e CONTAINS 1", lambda row: 1 in (row[9] or ())),
                             ("b = 1", lambda row: row[2] == 1)):
            same(set(rows(session, f"SELECT p, a, b FROM {table} WHERE {where}", 2)),
                 {row[:3] for row in expected if holds(row)})
        same(set(rows(session, f"SELECT DISTINCT p FROM {table}", 1)), {row[:1] for row in expected})
        cursor.execute(f"SELECT p, a, b, s, v FROM test.{table} ORDER BY p, a DESC, b")
        same(cursor.fetchall(), [(*row[:4], row[5]) for row in expected])


def check_order_of_the_log(session):
    """A write without a timestamp wins over whatever it replaces, and raises no other cell's timestamp."""
    session.execute("CREATE TABLE plain (p int, c int, v int, w int, e set<int>, PRIMARY KEY (p, c))")
    at = f"USING TIMESTAMP {FUTURE}"
    for p, earlier in enumerate((f"UPDATE plain {at} SET v = 9 WHERE p = {{}} AND c = 1",
                                 f"DELETE v FROM plain {at} WHERE p = {{}} AND c = 1",
                                 f"DELETE FROM plain {at} WHERE p = {{}} AND c = 1",
                                 f"DELETE FROM plain {at} WHERE p = {{}} AND c > 0",
                                 f"DELETE FROM plain {at} WHERE p = {{}}")):
        session.execute(earlier.format(p))
        session.execute(f"UPDATE plain SET v = 1, w = 2 WHERE p = {p} AND c = 1")
        (v, written, other), = rows(session, f"SELECT v, writetime(v), writetime(w) FROM plain WHERE p = {p}")
        same((v, written, other > FUTURE), (1, FUTURE + 1, p >= 2))
    for p, where in enumerate(("AND c = 1", "AND c < 2", "")):
        session.execute(f"DELETE FROM plain WHERE p = {p} {where}")
        session.execute(f"INSERT INTO plain (p, c, v) VALUES ({p}, 1, 5) USING TIMESTAMP {FUTURE + 2}")
        same(rows(session, f"SELECT * FROM plain WHERE p = {p}"), [])
        same(rows(session, f"INSERT INTO plain (p, c) VALUES ({p}, 1) IF NOT EXISTS"), [(True,)])
        same(rows(session, f"SELECT c, v FROM plain WHERE p = {p}"), [(1, None)])
    session.execute(f"UPDATE plain {at} SET e = {{1}} WHERE p = 7 AND c = 1")
    session.execute("UPDATE plain SET e = {2} WHERE p = 7 AND c = 1")
    same(rows(session, "SELECT e FROM plain WHERE p = 7"), [({2},)])
    session.execute(f"DELETE FROM plain USING TIMESTAMP {2**63 - 1} WHERE p = 8")
    fails(InvalidRequest, "greatest timestamp", session.execute, "INSERT INTO plain (p, c) VALUES (8, 1)")


def check_drivers_timestamps(session):
    """One near the cluster's time is kept unless it has to be raised. One far from it was chosen by the application."""
    session.execute("CREATE TABLE sent (k int PRIMARY KEY, v int)")
    clock = session.cluster.timestamp_generator
    now = clock()
    for value, (sent, expected) in enumerate(((5, (0, 5)), (4, (0, 5)), (now, (2, now)), (now - 10**9, (3, now + 1)))):
        session.cluster.timestamp_generator = lambda: sent
        session.execute(session.prepare("UPDATE sent USING TIMESTAMP ? SET v = ? WHERE k = 1"), [UNSET_VALUE, value])
        same(rows(session, "SELECT v, writetime(v) FROM sent"), [expected])
    session.cluster.timestamp_generator = clock
    same(session.execute("SELECT writetime(v) FROM sent").column_names, ["writetime(v)"])


def check_late_repetitions(session):
    """A request that comes again with its first timestamp changes nothing, whatever was written in between."""
    session.execute("CREATE TABLE late (p int, c int, s int STATIC, v int, l list<int>, e set<int>,"
                    " PRIMARY KEY (p, c))")
    clock = session.cluster.timestamp_generator
    row = "WHERE p = {0} AND c = 1"
    insert = "INSERT INTO late (p, c, s, v, l, e) VALUES ({0}, 1, {1}, {1}, [{1}], {{{1}}})"
    update = "UPDATE late SET s = {1}, v = {1}, l = [{1}], e = e + {{{1}}} " + row
    writes = [insert, update, f"BEGIN BATCH {update}; INSERT INTO late (p, c) VALUES ({{0}}, 2) APPLY BATCH",
              "DELETE v, l, e[1] FROM late " + row, "DELETE FROM late " + row,
              "DELETE FROM late WHERE p = {0} AND c > 0", "DELETE FROM late WHERE p = {0}"]

    def after(text, p, value, timestamp):
        session.cluster.timestamp_generator = lambda: timestamp
        session.execute(text.format(p, value))
        return rows(session, f"SELECT * FROM late WHERE p = {p}")

    for p, (first, second) in enumerate(itertools.product(writes, [*writes, insert + " IF NOT EXISTS"])):
        sent = clock() - 10**6
        same(after(first, p, 1, sent), after(first, p, 1, sent))
        same(after(second, p, 2, sent + 1000), after(first, p, 1, sent))
    # A deletion that has to be raised above one row covers the others too.
    after(f"INSERT INTO late (p, c) VALUES (-1, 2) USING TIMESTAMP {FUTURE}", -1, 0, sent)
    after(insert, -1, 1, sent + 1000)
    same(after("DELETE FROM late WHERE p = {0}", -1, 0, sent), [])
    session.cluster.timestamp_generator = clock


def check_refusals(session):
    session.execute("CREATE TABLE counts (k int PRIMARY KEY, n counter)")
    update = "UPDATE sent {} SET v = 1 WHERE k = 1"
    for words, text in (
            ("counter", "UPDATE counts USING TIMESTAMP 1 SET n = n + 1 WHERE k = 1"),
            ("counter", "BEGIN COUNTER BATCH USING TIMESTAMP 1 UPDATE counts SET n = n + 1 WHERE k = 1 APPLY BATCH"),
            ("conditional", update.format("USING TIMESTAMP 1") + " IF EXISTS"),
            ("conditional", f"BEGIN BATCH USING TIMESTAMP 1 {update.format('')} IF EXISTS APPLY BATCH"),
            ("either", f"BEGIN BATCH USING TIMESTAMP 1 {update.format('USING TIMESTAMP 1')} APPLY BATCH"),
            ("null", update.format("USING TIMESTAMP null")), ("bound", update.format(f"USING TIMESTAMP {-2**63}")),
            ("PRIMARY KEY", "SELECT writetime(k) FROM sent"), ("non-frozen", "SELECT writetime(e) FROM plain")):
        fails(InvalidRequest, words, session.execute, text)
    remove = session.prepare("UPDATE plain USING TIMESTAMP ? SET e = e - ? WHERE p = 9 AND c = 1")
    add = session.prepare("UPDATE plain USING TIMESTAMP ? SET e = e + ? WHERE p = 9 AND c = 1")
    session.execute(remove, [10, set(range(600))])
    session.execute(remove, [20, set(range(600, 1200))])
    fails(InvalidRequest, "1000 deleted elements", session.execute, add, [10, {1}])
    session.execute(add, [11, {1, 601}])
    same(rows(session, "SELECT e FROM plain WHERE p = 9"), [({1},)])


def check_expired_cell(session):
    session.execute("INSERT INTO sent (k, v) VALUES (2, 1) USING TIMESTAMP 9 AND TTL 1")
    wait_until(lambda: rows(session, "SELECT v FROM sent WHERE k = 2") == [], "the row expires")
    for timestamp, expected in (8, []), (7, []), (10, [(2,)]):
        session.execute(f"INSERT INTO sent (k, v) VALUES (2, 2) USING TIMESTAMP {timestamp}")
        same(rows(session, "SELECT v FROM sent WHERE k = 2"), expected)


def main():
    with shared_cluster(sys.argv[1]) as cluster:
        session = connect(cluster.nodes[0])
        session.execute(KEYSPACE.format("test"))
        session.set_keyspace("test")
        session.execute("CREATE TYPE pair (x int, y int)")
        connection = psycopg2.connect(host=cluster.nodes[0].host, port=cluster.port, user="cairn", dbname="cairn")
        connection.autocommit = True
        for seed in range(int(sys.argv[2]) if len(sys.argv) > 2 else 1):
            check_model(session, connection.cursor(), seed)
        for check in (check_order_of_the_log, check_drivers_timestamps, check_late_repetitions, check_refusals,
                      check_expired_cell):
            check(session)
        connection.close()
        session.cluster.shutdown()


main()
