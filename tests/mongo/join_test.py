"""The guide's SQL query joins a collection, a CQL table and a DynamoDB table, each written through another node."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import re
import sys
from contextlib import closing
from pathlib import Path

import psycopg2
from bson import Decimal128
from shared_cluster import shared_cluster
from cluster_checks import sql
from mongod import connect

sys.path += [str(Path(__file__).resolve().parent.parent / folder) for folder in ("cql", "dynamo")]
import cql_client  # noqa: E402
import dynamo_client  # noqa: E402

QUERY = re.findall(r"```sql\n(.*?)```", Path("docs/guides/mongodb.md").read_text(), re.DOTALL)[-1]

with shared_cluster(sys.argv[1]) as cluster:
    first, second, third = cluster.nodes
    products = connect(first.port).shop.products
    products.insert_many([{"_id": "pen", "price": Decimal128("1.50")}, {"_id": "ink", "price": 4}])

    orders = cql_client.connect(second)
    orders.execute(cql_client.KEYSPACE.format("shop"))
    orders.execute("CREATE TABLE shop.orders (customer text, id int, sku text, quantity int, "
                   "PRIMARY KEY (customer, id))")
    for order in [("a", 1, "pen", 2), ("a", 2, "ink", 1), ("b", 1, "ink", 3), ("b", 2, "withdrawn", 1)]:
        orders.execute("INSERT INTO shop.orders (customer, id, sku, quantity) VALUES (%s, %s, %s, %s)", order)
    orders.cluster.shutdown()

    customers = dynamo_client.connect(third)
    dynamo_client.create_table(customers, "customers", id="S")
    for key, name in [("a", "Ada"), ("b", "Bo"), ("c", "Cy")]:
        customers.put_item(TableName="customers", Item={"id": {"S": key}, "name": {"S": name}})

    for node in cluster.nodes:
        cql_client.same(sql(node, QUERY), "Ada|7.00\nBo|12")
    products.update_one({"_id": "ink"}, {"$inc": {"price": 1}})
    cql_client.same(sql(third, QUERY), "Ada|8.00\nBo|15")

    # Documents are read at the snapshot of the SQL transaction, also after the first page of 1 MiB.
    accounts = connect(first.port).shop.accounts
    accounts.insert_many({"_id": i, "n": 1, "pad": "x" * 100_000} for i in range(30))
    TOTAL = "SELECT sum((document->>'n')::int) FROM cairn.documents('shop', 'accounts')"
    with closing(psycopg2.connect(host=third.host, port=third.port, user="u", dbname="cairn")) as connection:
        connection.set_session(isolation_level="REPEATABLE READ")
        cursor = connection.cursor()
        for expected, ends in [(30, False), (30, True), (90, True)]:
            cursor.execute(TOTAL)
            cql_client.same(cursor.fetchone()[0], expected)
            accounts.update_many({}, {"$inc": {"n": 1}})
            if ends:
                connection.commit()
