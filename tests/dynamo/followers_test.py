#!/usr/bin/python3
"""Followers answer eventually consistent reads of rows that are no longer in memory, for DynamoDB and for SQL."""
# SPDX-License-Identifier: Apache-2.0
import sys
from contextlib import closing

import psycopg2
from cluster import Cluster, wait_until
from dynamo_client import connect, create_table


def eventual_rows(node, query):
    with closing(psycopg2.connect(host=node.host, port=node.port, user="u", dbname="cairn")) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute("SET cairn.consistency = 'eventual'")
        cursor.execute(query)
        return cursor.fetchall() if cursor.description else None


def flushes(node):
    lines = node.http("GET", "/metrics")[1].decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith("cairn_engine_flushes_total"))


with Cluster(sys.argv[1], 3, ["--engine-write-buffer", "1MiB"]) as cluster:
    client = connect(cluster.nodes[0])
    create_table(client, "items", id="S")
    for name in ("kept", "deleted"):
        client.put_item(TableName="items", Item={"id": {"S": name}})
    client.delete_item(TableName="items", Key={"id": {"S": "deleted"}})
    eventual_rows(cluster.nodes[0], "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2);")
    eventual_rows(cluster.nodes[0], "DELETE FROM t WHERE id = 2")
    before = {node: flushes(node) for node in cluster.nodes}
    eventual_rows(cluster.nodes[0], "CREATE TABLE filler AS SELECT repeat(i::text, 999) FROM generate_series(1, 999) i")
    wait_until(lambda: all(flushes(node) > before[node] for node in cluster.nodes), "every node has flushed")
    for node in cluster.nodes:
        client = connect(node, attempts=1)
        wait_until(lambda: client.scan(TableName="items")["Items"] == [{"id": {"S": "kept"}}], "the scan has one item")
        for query in ("SELECT id FROM t", "SELECT id FROM t ORDER BY id DESC", "SELECT id FROM t WHERE id IN (1, 2)"):
            wait_until(lambda: eventual_rows(node, query) == [(1,)], "the table has one row")
