#!/usr/bin/python3
"""Views that have come to rest on five nodes notice every kind of change, also those that write no row of theirs."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, only the clock tells a view that was woken from one whose rest ran out
import sys
import time
from pathlib import Path

import kafka
import pymongo
from cluster import Cluster, wait_until

TESTS = Path(__file__).parent.parent.parent
sys.path[:0] = [str(TESTS / folder) for folder in ("streams", "cql")]
import cql_client  # noqa: E402
from stream_client import OPTIONS, Client  # noqa: E402

REST_SECONDS = 60  # at least
SOURCES = {"of_table": "TABLE t", "of_view": "TABLE of_table", "of_cells": "SELECT n FROM k.t",
           "of_documents": "SELECT id FROM cairn.documents('shop', 'stock')",
           "of_stream": "SELECT n FROM read_stream('s') AS s (n int)",
           "of_topic": "SELECT n FROM read_topic('news') AS s (n int)"}


def wait_for_rest(client):
    def counters():
        return client.sql("TABLE cairn.job_counters ORDER BY 1, 2")

    def nothing_moves():
        before = counters()
        time.sleep(3)
        return before and counters() == before

    wait_until(nothing_moves, "the views rest")


def after_rest(client, change, query, rows):
    client.sql("TABLE cairn.continuous_views")  # all rests begin anew
    wait_for_rest(client)
    change()
    changed = time.monotonic()
    client.expect(query, rows)
    print(f"{time.monotonic() - changed:.2f} s: {query}", flush=True)
    assert time.monotonic() - changed < REST_SECONDS / 2, query


def main():
    with Cluster(sys.argv[1], nodes=5, options=[*OPTIONS, "--shards", "2"]) as cluster:
        client = Client(cluster.nodes[1])
        assert client.node.http("PUT", "/lake")[0] == 200
        shop = pymongo.MongoClient("127.0.0.1", client.node.port, directConnection=True).shop
        shop.stock.insert_one({"_id": "old"})
        shop.other.insert_one({"_id": "new"})
        cql = cql_client.connect(client.node)
        cql.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        cql.execute("CREATE TABLE k.t (n int PRIMARY KEY)")
        client.sql("CREATE TABLE t (n int); SELECT cairn.create_topic('news', 1)")
        for view, query in SOURCES.items():
            sink = ", files = '/lake/t', files_interval = '15 s'" if view == "of_table" else ""
            client.sql(f"CREATE MATERIALIZED VIEW {view} WITH (continuous{sink}) AS {query}")
        client.sql("CREATE DATABASE other")
        other = Client(client.node, "other")
        other.sql("CREATE TABLE t (n int); CREATE MATERIALIZED VIEW v WITH (continuous) AS TABLE t")

        def produce_to_new_partition():
            admin = kafka.KafkaAdminClient(bootstrap_servers=client.node.address)
            admin.create_partitions({"news": kafka.admin.NewPartitions(2)})
            admin.close()
            client.sql("""SELECT cairn.produce('news', 'k', '{"n": 1}', '{}', 1)""")

        def write_expiring_row():
            cql.execute("INSERT INTO k.t (n) VALUES (1) USING TTL 8")
            client.expect("TABLE of_cells", [(1,)])

        def drop_database():
            other.sql("TABLE cairn.continuous_views")
            other.cursor.connection.close()
            client.sql("DROP DATABASE other")

        def kill_a_holder():
            holders = {client.job(job).get("node") for job, in client.sql("SELECT id FROM cairn.jobs")}
            held = {address for node, address in client.sql("SELECT id, address FROM cairn.nodes") if node in holders}
            next(node for node in cluster.nodes if node.address in held and node is not client.node).kill()
            time.sleep(5)

        def sql(text):
            return lambda: client.sql(text)

        fresh = "SELECT bool_and(lag < '2 s') FROM cairn.continuous_views"
        running = "SELECT count(*) FROM cairn.jobs WHERE state = 'running'"
        wait_for_rest(client)
        assert client.sql(fresh) == [(True,)]
        for case in [(sql("INSERT INTO t VALUES (1)"), "TABLE of_view", [(1,)]),
                     (sql("INSERT INTO t VALUES (2)"), "SELECT n FROM read_parquet('/lake/t')", [(1,), (2,)]),
                     (lambda: client.add("s", [{"n": 1}]), "TABLE of_stream", [(1,)]),
                     (lambda: shop.other.rename("stock", dropTarget=True), "TABLE of_documents", [("new",)]),
                     (produce_to_new_partition, "TABLE of_topic", [(1,)]),
                     (write_expiring_row, "TABLE of_cells", []),
                     (drop_database, running, [(len(SOURCES),)]),
                     (sql("DROP MATERIALIZED VIEW of_view"), running, [(len(SOURCES) - 1,)]),
                     (kill_a_holder, fresh, [(True,)])]:
            after_rest(client, *case)
        cql.cluster.shutdown()
        client.node.stop()


main()
