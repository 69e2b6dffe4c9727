#!/usr/bin/python3
"""Work that does not fit in a node's memory at once queues or spills, and none of it fails."""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as its shadow memory would count toward the memory-limit
import contextlib
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2
import pymongo

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, by_tier, wait_until  # noqa: E402

ROWS = "SELECT i, repeat(md5(i::text), 125) AS v FROM generate_series(1, 10000) i"  # 40 MB
PADDING = "/*" + " " * 4_000_000 + "*/"


def session():
    connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, user="cairn")
    connection.autocommit = True
    return connection.cursor()


def ask(cursor, query):
    cursor.execute(query)
    return cursor.fetchall() if cursor.description else None


def at_once(cursors, query):
    return list(pool.map(lambda cursor: ask(cursor, query), cursors))


def with_queries_spill():
    query = f"""WITH w AS ({ROWS}) SELECT (SELECT sum(i) FROM w), pg_sleep(0.5),
                (SELECT count(*) FROM w WHERE right(v, 32) = md5(i::text))"""
    assert at_once([session() for _ in range(8)], query) == [[(50005000, "", 10000)]] * 8


def held_cursors_spill():
    cursors = [session() for _ in range(by_tier(12, 24))]
    at_once(cursors, f"DECLARE c SCROLL CURSOR WITH HOLD FOR {ROWS}")
    expected = ask(session(), ROWS)
    assert at_once(cursors, "FETCH ABSOLUTE 9000 c") == [[expected[8999]]] * len(cursors)
    assert ask(cursors[-1], "FETCH ALL c") == expected[9000:]
    assert ask(cursors[-1], "FETCH BACKWARD ALL c") == expected[::-1]
    at_once(cursors, "CLOSE c")


def inserts_queue():
    bystander, count = session(), by_tier(12, 40)
    ask(bystander, "CREATE TABLE t (a int, b int, v text)")
    insert = "INSERT INTO t VALUES " + ",".join(f"({i}, {i}, '{i:0180}')" for i in range(20_000))  # 4 MB
    running = pool.submit(at_once, [session() for _ in range(count)], insert)
    wait_until(lambda: ask(bystander, "SELECT length(repeat('x', 2000000))") and running.done(), "all have run")
    running.result()
    assert ask(bystander, "SELECT count(*) FROM t") == [(count * 20_000,)]


def updates_of_large_rows_queue():
    cursors = [session() for _ in range(40)]
    ask(cursors[0], "CREATE TABLE large (id int PRIMARY KEY, v text)")
    for number in range(len(cursors)):
        ask(cursors[0], f"INSERT INTO large VALUES ({number}, repeat('x', 4000000))")
    list(pool.map(ask, cursors, (f"UPDATE large SET v = 'y' || v WHERE id = {n}" for n in range(len(cursors)))))
    assert ask(cursors[0], "SELECT count(*) FROM large WHERE length(v) = 4000001") == [(len(cursors),)]


def slow_holders_are_awaited():
    """They give nothing back for three seconds, like commits on a stalled disk."""
    hold = """SELECT pg_advisory_xact_lock(1), length(v)
              FROM (SELECT repeat('x', 120000000 + (random() * 0)::int) v OFFSET 0) s"""
    brake = session()
    with contextlib.closing(brake.connection):
        ask(brake, "SELECT pg_advisory_lock(1)")
        holders = [pool.submit(ask, session(), hold) for _ in range(2)]
        wait_until(lambda: len(ask(brake, "SELECT 1 FROM pg_locks WHERE NOT granted")) == 2, "they have their values")
        waiter = pool.submit(ask, session(), "SELECT length(repeat('y', 200000000))")
        ask(brake, "SELECT pg_sleep(3)")
        assert not waiter.done(), waiter.result()
    assert [each.result()[0][-1] for each in (*holders, waiter)] == [120000000, 120000000, 200000000]


def cached_plans_leave_room():
    """A text is cached when it comes again, and each of these plans has a constant of 20 MB."""
    cursor = session()
    for number in range(25):
        for _ in range(2):
            assert ask(cursor, f"SELECT {number} WHERE repeat('x', 20000000) > random()::text") == [(number,)]


def commits_queue():
    bystander, cursors = session(), [session() for _ in range(by_tier(6, 40))]
    ask(bystander, "CREATE TABLE c (v text)")
    for cursor in cursors:
        ask(cursor, "BEGIN; SET LOCAL cairn.bulk_threshold = -1; INSERT INTO c SELECT repeat('x', 100000) "
                    "FROM generate_series(1, 120)")
    running = pool.submit(at_once, cursors, "COMMIT")
    wait_until(lambda: ask(bystander, "SELECT length(repeat('x', 2000000))") and running.done(), "all have committed")
    running.result()
    assert ask(bystander, "SELECT count(*) FROM c") == [(len(cursors) * 120,)]


def documents_queue():
    documents, count = pymongo.MongoClient("127.0.0.1", cluster.port, retryWrites=False).test.c, by_tier(6, 40)
    list(pool.map(lambda _: documents.insert_many([{"v": "x" * 8000} for _ in range(1000)]), range(count)))
    assert documents.count_documents({}) == count * 1000


def the_queue_makes_no_deadlock():
    holder = session()
    ask(holder, "CREATE TABLE n AS SELECT 0 AS n")
    ask(holder, "BEGIN; UPDATE n SET n = n + 1")
    rival = pool.submit(ask, session(), "UPDATE n SET n = n + 1 RETURNING n" + PADDING)
    wait_until(lambda: ask(session(), "SELECT 1 FROM pg_locks WHERE NOT granted"), "the rival has its turn, and waits")
    ask(holder, "COMMIT" + PADDING)
    assert rival.result() == [(2,)]


with Cluster(sys.argv[1], 1, ["--memory-limit", "1GiB"], aged=False) as cluster, ThreadPoolExecutor(41) as pool:
    for check in (with_queries_spill, held_cursors_spill, inserts_queue, updates_of_large_rows_queue,
                  slow_holders_are_awaited, commits_queue, documents_queue, cached_plans_leave_room,
                  the_queue_makes_no_deadlock):
        print(check.__name__, flush=True)
        check()
