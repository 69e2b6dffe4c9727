#!/usr/bin/python3
"""Views follow collections, CQL tables and DynamoDB tables, alone and on all nodes."""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

import pymongo
from cluster import Cluster

TESTS = Path(__file__).parent.parent.parent
sys.path[:0] = [str(TESTS / folder) for folder in ("streams", "cql", "dynamo")]
import cql_client  # noqa: E402
import dynamo_client  # noqa: E402
from stream_client import FAST, OPTIONS, Client  # noqa: E402


class Views:
    """Each query twice: in one task, and in one for each shard."""

    def __init__(self, client, name, *queries):
        self.client = client
        self.queries = {f"{name}{number}_{rows}": (query, rows)
                        for number, query in enumerate(queries) for rows in (1, 1000)}
        for view, (query, rows) in self.queries.items():
            client.sql(f"CREATE MATERIALIZED VIEW {view} WITH ({FAST}, spread_rows = {rows}) AS {query}")
        self.check()

    def check(self):
        for view, (query, _) in self.queries.items():
            self.client.expect(f"SELECT v::text FROM {view} v", self.client.sql(f"SELECT v::text FROM ({query}) v"))


def test_collections(client):
    shop = pymongo.MongoClient("127.0.0.1", client.node.port, directConnection=True).shop
    shop.stock.insert_many({"_id": n, "kind": f"k{n % 4}", "count": n} for n in range(50))
    client.sql("CREATE TABLE kinds (kind text, name text); INSERT INTO kinds VALUES ('k1', 'one'), ('k2', 'two')")
    views = Views(client, "stock", "SELECT id FROM cairn.documents('shop', 'stock')",
                  """SELECT name, sum((document ->> 'count')::int) FROM kinds
                     JOIN cairn.documents('shop', 'stock') ON document ->> 'kind' = kind GROUP BY name""")
    for change in (lambda: shop.stock.update_many({"count": {"$lt": 9}}, {"$set": {"kind": "k2"}}),
                   lambda: shop.stock.create_index("kind"),
                   lambda: shop.stock.delete_many({"kind": "k1"}),
                   lambda: shop.other.insert_one({"_id": 2, "kind": "k1", "count": 70}),
                   lambda: shop.other.rename("stock", dropTarget=True),
                   lambda: shop.stock.insert_one({"kind": "k2", "count": 5}),
                   lambda: shop.stock.update_many({}, {"$inc": {"count": 1}})):
        change()
        views.check()
    for arguments, reason in [("'shop', 'none'", "does not exist"), ("'shop', 'stock', '{}'", "a filter"),
                              ("'shop', NULL", "not constant"), ("'', ''", "no name")]:
        assert reason in client.refusal(
            f"CREATE MATERIALIZED VIEW v WITH (continuous) AS SELECT * FROM cairn.documents({arguments})")


def test_cql_tables(client):
    cql = cql_client.connect(client.node)
    cql.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    cql.execute("CREATE TABLE k.t (p int, c int, owner text static, n int, tags set<text>, PRIMARY KEY (p, c))")
    for n in range(20):
        cql.execute(f"INSERT INTO k.t (p, c, n, tags) VALUES ({n % 4}, {n}, {n}, {{'a'}})")
    views = Views(client, "cells", "TABLE k.t", "SELECT p, count(*), sum(n) FROM k.t GROUP BY p")
    for statement in ["UPDATE k.t SET owner = 'ada' WHERE p = 1", "DELETE FROM k.t WHERE p = 2 AND c > 9",
                      "DELETE n FROM k.t WHERE p = 3 AND c = 3", "DELETE FROM k.t WHERE p = 0",
                      "UPDATE k.t USING TTL 10000 SET n = 500 WHERE p = 1 AND c = 9"]:
        cql.execute(statement)
        views.check()
    cql.execute("""BEGIN BATCH INSERT INTO k.t (p, c, n) VALUES (7, 7, 7) USING TTL 2;
                   UPDATE k.t USING TTL 3 SET n = 100 WHERE p = 1 AND c = 1;
                   UPDATE k.t USING TTL 4 SET tags = tags + {'b'} WHERE p = 1 AND c = 5;
                   UPDATE k.t SET owner = 'bob' WHERE p = 3; APPLY BATCH""")
    client.expect("SELECT count(*) FROM k.t WHERE tags ? 'b'", [(0,)])
    views.check()
    cql.execute("TRUNCATE k.t")
    views.check()
    cql.cluster.shutdown()


def test_dynamodb_tables(client):
    dynamo = dynamo_client.connect(client.node)
    dynamo_client.create_table(dynamo, "orders", customer="S", id="N")
    for n in range(12):
        dynamo.put_item(TableName="orders",
                        Item={"customer": {"S": f"c{n % 3}"}, "id": {"N": str(n)}, "price": {"N": str(n)}})
    views = Views(client, "spent",
                  "SELECT pk, sum((item -> 'price' ->> 'N')::numeric) FROM dynamodb.orders GROUP BY pk")
    dynamo.delete_item(TableName="orders", Key={"customer": {"S": "c1"}, "id": {"N": "4"}})
    dynamo.update_item(TableName="orders", Key={"customer": {"S": "c9"}, "id": {"N": "1"}},
                       UpdateExpression="SET price = :p", ExpressionAttributeValues={":p": {"N": "2.5"}})
    views.check()


def main():
    with Cluster(sys.argv[1], options=[*OPTIONS, "--shards", "2"]) as cluster:
        for name, test in list(globals().items()):
            if name.startswith("test_"):
                test(Client(cluster.nodes[0]))
                print("ok", name, flush=True)
        cluster.nodes[0].stop()


main()
