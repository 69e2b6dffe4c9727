#!/usr/bin/python3
"""With default settings a loaded database is one partition, on the node and the shard of its clients, and its large
tables are still read by several workers."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it asserts which plans are distributed
# test-sanitizer: no, as it would take a minute or more
import contextlib
import sys

import psycopg2
import statements
from cluster import Cluster, wait_until

ROWS = 600_000
ONE_PHASE = "cairn_transaction_one_phase_commits_total"


def connect(node, user="u"):
    connection = psycopg2.connect(host=node.host, port=node.port, user=user, dbname="cairn")
    connection.autocommit = True

    def run(statement):
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None
    return run


def database_partitions(node):
    return [partition for partition in node.status()["partitions"] if "from" in partition]


def leader_of(cluster):
    """Ids are given in the order of joining."""
    return cluster.nodes[wait_until(lambda: database_partitions(cluster.nodes[0])[0]["leader_node"], "it is led") - 1]


def test_cuts_of_a_load_are_merged(node, sql):
    sql("CREATE TABLE small (id int PRIMARY KEY, v int); INSERT INTO small VALUES (1, 0)")
    sql("CREATE TABLE large (id int PRIMARY KEY, v int, filler text)")
    sql(f"INSERT INTO large SELECT g, 1, repeat('x', 30) FROM generate_series(1, {ROWS}) g")
    wait_until(lambda: "partition.split" in node.log.read_text(), "the load has cut the database")
    wait_until(lambda: [("split" in each, "merge" in each) for each in database_partitions(node)] == [(False, False)],
               "the database is one partition")
    before = node.metric(ONE_PHASE)
    for _ in range(100):
        sql("UPDATE small SET v = v + 1; UPDATE large SET filler = 'y' WHERE id = 7")
    wait_until(lambda: node.metric(ONE_PHASE) >= before + 100, "these commits are counted as of one phase")


def test_a_large_table_has_several_workers(sql):
    sql("ANALYZE large")
    query = "SELECT count(*), sum(v), sum(id) FROM large"
    plan = "\n".join(line for line, in sql("EXPLAIN ANALYZE " + query))
    assert "Workers: 2" in plan, plan
    for _ in range(3):  # as rows, and then as segments
        assert sql(query) == [(ROWS, ROWS, ROWS * (ROWS + 1) // 2)]
    assert sql("SELECT count(*) FROM large a JOIN large b USING (id), small WHERE b.id % 2 = 0") == [(ROWS // 2,)]


def test_leader_and_connections_meet(cluster):
    node = next(each for each in cluster.nodes if each is not leader_of(cluster))
    sql = connect(node)

    def leads():
        for _ in range(50):
            sql("SELECT v FROM small WHERE id = 1")
        return leader_of(cluster) is node

    wait_until(leads, "the leader has come to its clients")
    store = next(each["store"] for each in database_partitions(node)[0]["replicas"] if each["preferred"])

    def shard_of(session):
        return session("SELECT pg_backend_pid()")[0][0] % 2

    # The kernel gives about half of them to the other shard. Each is closed before the next opens.
    wait_until(lambda: all(shard_of(connect(node, f"lone{i}")) == store for i in range(20)),
               "a user's first session is on its shard")
    # The kernel spreads 15 of 16 such pools. Only one of 32 would stay so, if the leader's shard took all that it can.
    pools = ([connect(node, f"team{i}") for _ in range(5)] for i in range(30))
    assert sum(map(lambda sessions: len(set(map(shard_of, sessions))) == 2, pools)) >= 15
    pool = [connect(node) for _ in range(40)]
    assert {shard_of(session) for session in pool} == {0, 1}


def test_jobs_of_a_dump_get_a_shard_each(node):
    def shards_of_two_jobs():
        with contextlib.ExitStack() as stack:
            jobs = [stack.enter_context(contextlib.closing(statements.connect(node.port, application_name="pg_dump")))
                    for _ in range(2)]
            return {statements.run(job, "SELECT pg_backend_pid()")[0][0] % 2 for job in jobs}

    wait_until(lambda: all(shards_of_two_jobs() == {0, 1} for _ in range(20)), "no two jobs share a shard")


with Cluster(sys.argv[1], 3, ["--shards", "2"], aged=False) as cluster:
    first = connect(cluster.nodes[0])
    test_cuts_of_a_load_are_merged(cluster.nodes[0], first)
    test_a_large_table_has_several_workers(first)
    test_jobs_of_a_dump_get_a_shard_each(cluster.nodes[1])
    test_leader_and_connections_meet(cluster)
