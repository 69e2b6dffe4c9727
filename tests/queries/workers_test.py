#!/usr/bin/python3
"""Workers read tables that have heirs, and the task of a lost worker is sent to no further node."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it chooses for each statement
import re
import sys
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, wait_until
from statements import connect, fails, run


def workers_in(plan):
    return sum(map(int, re.findall(r"Workers: (\d+)", str(plan))))


def check_heirs(first, second):
    run(first, "CREATE TABLE p (id int PRIMARY KEY) WITH (partitions = 4); CREATE TABLE c () INHERITS (p)")
    assert run(first, "SELECT count(*) FROM p") == [(0,)]
    run(first, "CREATE TABLE large (id int PRIMARY KEY, v int); CREATE TABLE small () INHERITS (large)")
    run(first, "INSERT INTO p SELECT generate_series(1, 100); INSERT INTO c VALUES (101); "
               "INSERT INTO large SELECT g, g % 1000 FROM generate_series(1, 5000) g; INSERT INTO small VALUES (0, 7)")
    run(second, "SET cairn.distribute = always; SET enable_nestloop = off")
    for query, count in (("p", 101), ("ONLY p", 100), ("large a JOIN large b USING (v)", 25011)):
        assert run(second, f"SELECT count(*) FROM {query}") == [(count,)], query
        assert workers_in(run(second, f"EXPLAIN ANALYZE SELECT count(*) FROM {query}")) > 0, query
    # The workers' reader has missed the rows of a further heir, whose writer has missed the reader's row.
    run(second, "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM p")
    run(first, "CREATE TABLE later () INHERITS (p)")
    run(first, "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO later SELECT count(*) FROM small; COMMIT")
    assert fails(second, "INSERT INTO small VALUES (-1, 0); COMMIT") == "40001"
    run(second, "ROLLBACK")


def check_lost_worker(cluster, first, second):
    """The statement waits above its gather until a worker's node has ended."""
    run(first, """CREATE SEQUENCE arrivals; CREATE TABLE opened (n int PRIMARY KEY);
        CREATE FUNCTION gate() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
            PERFORM setval('arrivals', 2);
            WHILE NOT EXISTS (SELECT FROM opened) LOOP PERFORM pg_sleep(0.05); END LOOP;
            RETURN true;
        END $$""")
    query = "EXPLAIN ANALYZE SELECT id FROM ONLY p"
    wait_until(lambda: workers_in(run(second, query)) == 3, "each node has a worker")
    with ThreadPoolExecutor() as pool:
        plan = pool.submit(run, second, f"{query} WHERE gate()")
        try:
            wait_until(lambda: run(first, "SELECT last_value FROM arrivals") == [(2,)], "the workers have started")
            cluster.nodes[2].kill()
        finally:
            run(first, "INSERT INTO opened VALUES (1)")
        assert workers_in(plan.result()) == 0 and "rows=100 " in plan.result()[0][0], plan.result()
    assert workers_in(run(second, query)) == 2


with Cluster(sys.argv[1], 3, ["--shards", "1"]) as cluster:
    sessions = [connect(node.port) for node in cluster.nodes[:2]]
    check_heirs(*sessions)
    check_lost_worker(cluster, *sessions)
