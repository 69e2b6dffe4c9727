#!/usr/bin/python3
"""Statements and DDL cost what they touch, in a database of many partitions and beside one that is down."""
# SPDX-License-Identifier: Apache-2.0
import sys

import psycopg2
from cluster import Cluster, wait_until
from statements import ONE_SHARD

PARTITIONS = 24
LEVELS = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")


def connect(node):
    connection = psycopg2.connect(host=node.host, port=node.port, user="u", dbname="cairn")
    connection.autocommit = True

    def run(statement):
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None
    return run


def requests_for(node, sql, statements):
    """For each statement."""
    def count():
        return sum(node.metric(f"cairn_{name}_total") for name in ("reads", "reads_here", "writes"))

    before = count()
    for statement in statements:
        sql(statement)
    return (count() - before) / len(statements)


def test_statements_ask_few_partitions(node, sql):
    reads = [f"BEGIN ISOLATION LEVEL {level}; SELECT sum(v) FROM small WHERE id < 3; COMMIT" for level in LEVELS]
    changes = [f"CREATE TABLE t{i} (id serial PRIMARY KEY)" for i in range(10)]
    changes += [f"ALTER TABLE small ADD c{i} int" for i in range(10)]
    assert (cost := requests_for(node, sql, reads * 20)) < PARTITIONS / 2, cost
    assert (cost := requests_for(node, sql, changes)) < PARTITIONS, cost


def test_another_node_notices_a_change(here, there):
    """Also in a transaction that has read only another table, which the change did not visit."""
    here("CREATE TABLE log (n int)")
    for value in 1, 2:
        there(f"BEGIN; SELECT * FROM small WHERE id = 1; INSERT INTO log VALUES ({value}); COMMIT")
        here(f"ALTER TABLE log ADD c{value} int DEFAULT 7")
    assert there("SELECT * FROM log ORDER BY n") == [(1, 7, 7), (2, 7, 7)]
    here("TRUNCATE log")
    assert there("SELECT * FROM log ORDER BY n") == []


def test_a_partition_that_is_down_fails_nothing_else(cluster, sql):
    sql("CREATE TABLE lone (id int PRIMARY KEY) WITH (partitioning = 'range', split_at = '1,2,3,4,5', replicas = 1)")
    sql("INSERT INTO lone SELECT generate_series(0, 5)")
    leaders = [leader for leader, in sql("SELECT leader FROM cairn.placements JOIN cairn.partitions USING (table_name) "
                                         "WHERE name = 'lone' ORDER BY range_start NULLS FIRST")]
    victim = next(leader for leader in leaders if leader != 1)
    kept = next(key for key, leader in enumerate(leaders) if leader != victim)
    cluster.nodes[victim - 1].kill()
    for level in LEVELS:
        assert sql(f"BEGIN ISOLATION LEVEL {level}; SELECT id FROM lone WHERE id = {kept}") == [(kept,)]
        assert sql("SELECT count(*) FROM small") == [(3,)]
        sql("COMMIT")
    sql("CREATE TABLE late (id int PRIMARY KEY); ALTER TABLE small ADD late int")


with Cluster(sys.argv[1], 3, [*ONE_SHARD, "--split-keys", "200"]) as cluster:
    first, second = connect(cluster.nodes[0]), connect(cluster.nodes[1])
    first("CREATE TABLE small (id int PRIMARY KEY, v int); INSERT INTO small VALUES (1, 1), (2, 2), (3, 3)")
    first("CREATE TABLE filler (id int PRIMARY KEY)")
    first(f"INSERT INTO filler SELECT generate_series(1, {PARTITIONS * 200})")
    wait_until(lambda: first("SELECT count(*) FROM cairn.partitions")[0][0] > PARTITIONS + 2, "the database is split")
    test_statements_ask_few_partitions(cluster.nodes[0], first)
    test_another_node_notices_a_change(first, second)
    test_a_partition_that_is_down_fails_nothing_else(cluster, first)
