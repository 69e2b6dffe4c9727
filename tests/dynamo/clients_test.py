"""boto3 and the JavaScript SDK on three nodes: what dynalite lacks, SQL's view of the tables, and bad input."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-cluster: aged
import io
import json
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path

import psycopg2.errors
from cluster import wait_until
from shared_cluster import shared_cluster
from dynamo_client import Plain, connect, create_table, declared, fails, key_schema, same


def number(value):
    return {"N": str(value)}


def key(name):
    return {"id": {"S": str(name)}}


def get(client, table, item_key):
    return client.get_item(TableName=table, Key=item_key, ConsistentRead=True).get("Item")


def read_all(client, operation, **parameters):
    return [item for page in client.get_paginator(operation).paginate(**parameters) for item in page["Items"]]


def transfer(source, target, amount):
    def change(name, sign, **more):
        return {"Update": {"TableName": "accounts", "Key": key(name), **more,
                           "UpdateExpression": f"SET balance = balance {sign} :amount",
                           "ExpressionAttributeValues": {":amount": number(amount)}}}
    return [change(source, "-", ConditionExpression="balance >= :amount",
                   ReturnValuesOnConditionCheckFailure="ALL_OLD"), change(target, "+")]


def transactions_are_atomic(clients):
    def balances(client):
        gets = [{"Get": {"TableName": "accounts", "Key": key(name)}} for name in "abc"]
        return [int(got["Item"]["balance"]["N"]) for got in client.transact_get_items(TransactItems=gets)["Responses"]]

    def work(index):
        for _ in range(10):
            clients[index].transact_write_items(TransactItems=transfer("abc"[index], "bca"[index], index + 1))
            same(sum(balances(clients[index])), 300)

    first, second, third = clients
    create_table(first, "accounts", id="S")
    for name in "abc":
        second.put_item(TableName="accounts", Item={**key(name), "balance": number(100)})
    with ThreadPoolExecutor(3) as threads:
        list(threads.map(work, range(3)))
    same(balances(third), [120, 90, 90])

    error = fails("TransactionCanceledException", first.transact_write_items, TransactItems=transfer("a", "b", 121))
    same([reason["Code"] for reason in error["CancellationReasons"]], ["ConditionalCheckFailed", "None"])
    same(error["CancellationReasons"][0]["Item"]["balance"], number(120))
    fails("ValidationException", first.transact_write_items, "duplicates", TransactItems=transfer("a", "a", 1))
    for client in clients:
        client.transact_write_items(TransactItems=transfer("a", "b", 20), ClientRequestToken="once")
    fails("IdempotentParameterMismatchException", third.transact_write_items, TransactItems=transfer("a", "b", 1),
          ClientRequestToken="once")
    same(balances(second), [100, 110, 90])


def an_index_is_added_under_writes(clients):
    def put(client, at):
        client.put_item(TableName="people", Item={**key(at), "town": {"S": f"town {at % 2}"}, "age": number(at % 7)})

    def status():
        return second.describe_table(TableName="people")["Table"]["GlobalSecondaryIndexes"][0]["IndexStatus"]

    first, second, third = clients
    create_table(first, "people", id="S")
    for at in range(30):
        put(second, at)
    second.put_item(TableName="people", Item={**key("no number"), "town": {"S": "town 0"}, "age": {"S": "old"}})
    second.put_item(TableName="people", Item={**key("too long"), "town": {"S": "x" * 9000}, "age": number(1)})
    for roles in ("HASH", "HASH"), ("HASH", "RANGE", "RANGE"):
        keys = [{"AttributeName": name, "KeyType": role} for name, role in zip(("town", "age", "id"), roles)]
        fails("ValidationException", first.update_table, "several attributes are not supported", TableName="people",
              AttributeDefinitions=declared(town="S", age="N"), GlobalSecondaryIndexUpdates=[{"Create": {
                  "IndexName": "by_all", "KeySchema": keys, "Projection": {"ProjectionType": "ALL"}}}])
    first.update_table(TableName="people", AttributeDefinitions=declared(town="S", age="N"),
                       GlobalSecondaryIndexUpdates=[{"Create": {
                           "IndexName": "by_town", "KeySchema": key_schema("town", "age"),
                           "Projection": {"ProjectionType": "KEYS_ONLY"}}}])
    stored = list(range(30))

    def write_and_look():
        stored.append(len(stored))
        put(third, stored[-1])
        return status() == "ACTIVE"

    wait_until(write_and_look, "the index is built")
    query = {"TableName": "people", "IndexName": "by_town", "KeyConditionExpression": "town = :town", "Limit": 3,
             "ExpressionAttributeValues": {":town": {"S": "town 0"}}}
    expected = sorted((at % 7, str(at)) for at in stored[::2])
    for forward in (True, False):
        found = read_all(third, "query", ScanIndexForward=forward, **query)
        same([(int(item["age"]["N"]), item["id"]["S"]) for item in found], expected if forward else expected[::-1])
    segments = [read_all(first, "scan", TableName="people", IndexName="by_town", Segment=at, TotalSegments=3, Limit=4)
                for at in range(3)]
    same(sorted(int(item["id"]["S"]) for segment in segments for item in segment), stored)
    shares = [read_all(first, "scan", TableName="people", ConsistentRead=True, Segment=at, TotalSegments=3)
              for at in range(3)]
    assert all(shares) and sum(map(len, shares)) == len(stored) + 2, "the segments divide the table"
    fails("ValidationException", third.put_item, "mismatch", TableName="people", Item={**key(1), "age": {"S": "x"}})
    second.update_table(TableName="people", GlobalSecondaryIndexUpdates=[{"Delete": {"IndexName": "by_town"}}])
    fails("ValidationException", first.query, "does not have the specified index", **query)


def items_expire(clients):
    first, second, third = clients
    now = int(time.time())
    times = {"past": number(now - 5), "future": number(now + 9999), "ancient": number(5), "text": {"S": str(now - 5)}}
    create_table(first, "sessions", id="S")
    for name, until in times.items():
        second.put_item(TableName="sessions", Item={**key(name), "until": until})
    third.update_time_to_live(TableName="sessions", TimeToLiveSpecification={"Enabled": True, "AttributeName": "until"})
    wait_until(lambda: get(first, "sessions", key("past")) is None, "the item has expired")
    same(sorted(item["id"]["S"] for item in read_all(second, "scan", TableName="sessions", ConsistentRead=True)),
         ["ancient", "future", "text"])


def a_table_that_is_made_again_is_empty(clients):
    first, second, _ = clients
    name = "long." * 51
    for kind, value in (("S", "1"), ("N", "1"), ("B", b"\0")):
        create_table(first, name, id=kind)
        same(get(second, name, {"id": {kind: value}}), None)
        second.put_item(TableName=name, Item={"id": {kind: value}})
        assert name in second.list_tables()["TableNames"]
        first.delete_table(TableName=name)
    fails("ResourceNotFoundException", second.put_item, TableName=name, Item={"id": {"B": b"\0"}})


def sql_writes_only_valid_items(client, cursor):
    def refused(action, *arguments):
        try:
            action(*arguments)
        except psycopg2.errors.CheckViolation:
            return
        raise AssertionError(f"accepted: {arguments}")

    create_table(client, "shapes", id="N", at="S")
    insert = "INSERT INTO dynamodb.shapes (item) VALUES (%s)"
    first = {"id": number(1), "at": {"S": "a"}}
    cursor.execute(insert, [json.dumps(first | {"n": number("1.50"), "set": {"SS": ["b", "a"]}})])
    for fault in ({"x": 1}, {"x": {"N": "one"}}, {"x": {"SS": []}}, {"x": {"L": [{"M": {"y": "z"}}]}},
                  {"x": {"S": "s" * 500_000}}, {"id": number("2.0")}, {"at": {"S": ""}}):
        item = json.dumps(first | {"id": number(2)} | fault)
        refused(cursor.execute, insert, [item])
        refused(cursor.execute, "UPDATE dynamodb.shapes SET item = %s", [item])
        refused(cursor.execute, f"{insert} ON CONFLICT (slot, pk, sk) DO UPDATE SET item = %s",
                [json.dumps(first), item])
        refused(cursor.copy_expert, "COPY dynamodb.shapes (item) FROM STDIN", io.StringIO(item))
    same([item["n"] for item in client.scan(TableName="shapes", ConsistentRead=True)["Items"]], [number("1.5")])
    client.delete_table(TableName="shapes")


def sql_reads_and_joins(client, node):
    awkward = "it's \"a\" \\ name"
    create_table(client, "Orders", **{awkward: "S", "line": "N"})
    for line, price in ((1, "0.1"), (2, "9" * 36 + ".25")):
        client.put_item(TableName="Orders", Item={awkward: {"S": "a"}, "line": number(line), "price": number(price)})
    connection = psycopg2.connect(host=node.host, port=node.port, dbname="cairn", user="test")
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute("""SELECT a.pk, max(o.sk), sum((o.item->'price'->>'N')::numeric)
                      FROM dynamodb."Orders" o JOIN dynamodb.accounts a ON a.pk = o.pk GROUP BY a.pk""")
    same(cursor.fetchall(), [("a", 2, Decimal("9" * 36 + ".35"))])
    cursor.execute("""INSERT INTO dynamodb.accounts (item) VALUES ('{"id": {"S": "sql"}}')""")
    same(get(client, "accounts", key("sql")), key("sql"))
    sql_writes_only_valid_items(client, cursor)
    # Without its comment it is a plain table, which stands in for one that was filled before the rule.
    cursor.execute("SELECT obj_description('dynamodb.accounts'::regclass)")
    cursor.execute("""COMMENT ON TABLE dynamodb.accounts IS NULL;
                      INSERT INTO dynamodb.accounts (item) VALUES ('{"id": {"S": "broken"}, "x": 1}');
                      COMMENT ON TABLE dynamodb.accounts IS %s""", cursor.fetchone())
    found = subprocess.run([node.binary, "check", "dynamodb.accounts", "--address", node.address], capture_output=True,
                           text=True)
    assert found.returncode == 1 and "accounts" in found.stdout and "broken" in found.stdout, found
    fails("ValidationException", client.get_item, "can't be read", TableName="accounts", Key=key("broken"),
          ConsistentRead=True)
    client.delete_item(TableName="accounts", Key=key("broken"))

    def leftover_indexes():
        cursor.execute("SELECT count(*) FROM pg_class WHERE relname LIKE 'people:by_town:%'")
        return cursor.fetchone()[0]

    # The first is named as REINDEX CONCURRENTLY names what it builds. Indexes are dropped in their order.
    for name in "people:other:0123456789ab_ccnew", "people:by_town:0123456789ab":
        cursor.execute(f'CREATE INDEX "{name}" ON dynamodb.people (slot)')
    wait_until(lambda: leftover_indexes() == 0, "the deleted index is dropped")
    cursor.execute('DROP INDEX dynamodb."people:other:0123456789ab_ccnew"')


def large_answers_come_in_parts(client):
    create_table(client, "large", id="S")
    keys = [key(at) for at in range(42)]
    for item_key in keys:
        client.put_item(TableName="large", Item={**item_key, "text": {"S": "x" * 400_000}})
    answer = client.batch_get_item(RequestItems={"large": {"Keys": keys, "ConsistentRead": True}})
    rest = client.batch_get_item(RequestItems=answer["UnprocessedKeys"])
    same([item["id"] for item in answer["Responses"]["large"] + rest["Responses"]["large"]], [k["id"] for k in keys])
    same(client.scan(TableName="large", ConsistentRead=True)["Count"], 3)


def bad_input_is_refused(node):
    def refused(exception, saying, operation, request):
        name, answer = Plain(node.port).call(operation, request)
        assert name == exception and saying in answer["message"], (exception, saying, answer)

    def put(value, **more):
        return {"TableName": "accounts", "Item": {**key("bad"), "value": value}, **more}

    nested = {"NULL": True}
    for _ in range(33):
        nested = {"L": [nested]}
    for saying, request in {
            "nested": put(nested), "400 KiB": put({"S": "x" * (400 << 10)}), "38 significant": put(number("1" * 39)),
            "overflow": put(number("1e99999999999999999999")), "U+0000": put({"S": "\0"}),
            "duplicates": put({"NS": ["1", "1.0"]}), "Colour is not supported": put(number(1), Colour="red"),
            "too deeply": put(number(1), ConditionExpression="(" * 4000),
            "expression size": put(number(1), ConditionExpression="a" * 4097)}.items():
        refused("ValidationException", saying, "PutItem", request)
    for text in (b"", b"{", b"\xff", b"[" * 100_000):
        refused("SerializationException", "not valid JSON", "PutItem", text)
    refused("RequestEntityTooLargeException", "16 MiB", "PutItem", b" " * ((16 << 20) + 1))
    refused("UnknownOperationException", "CreateBackup", "CreateBackup", {})
    refused("ValidationException", "StreamSpecification", "UpdateTable",
            {"TableName": "accounts", "StreamSpecification": {"StreamEnabled": True}})
    refused("ValidationException", "TableName", "Scan", {"TableName": ":tokens"})


with shared_cluster(sys.argv[1]) as cluster:
    everywhere = [connect(node) for node in cluster.nodes]
    transactions_are_atomic(everywhere)
    an_index_is_added_under_writes(everywhere)
    items_expire(everywhere)
    a_table_that_is_made_again_is_empty(everywhere)
    sql_reads_and_joins(everywhere[0], cluster.nodes[1])
    large_answers_come_in_parts(everywhere[2])
    bad_input_is_refused(cluster.nodes[0])
    subprocess.run(["node", Path(__file__).with_name("sdk.mjs"), *(f"http://{node.address}" for node in cluster.nodes)],
                   check=True)
