#!/usr/bin/python3
"""ConsumedCapacity counts the entries of indexes, by the rules of DynamoDB's manual. SQL counts the requests."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import sys
from contextlib import closing

import psycopg2
from botocore.exceptions import ClientError
from shared_cluster import shared_cluster
from dynamo_client import connect

KEY = {"p": {"S": "a"}, "r": {"S": "b"}}


def schema(*names):
    return [{"AttributeName": name, "KeyType": kind} for name, kind in zip(names, ("HASH", "RANGE"))]


def costs(expected, operation, **parameters):
    """`expected` is for the table, the global index and the local one."""
    used = operation(TableName="items", ReturnConsumedCapacity="INDEXES", **parameters)["ConsumedCapacity"]
    parts = [used["Table"], used.get("GlobalSecondaryIndexes", {}).get("by_g", {}),
             used.get("LocalSecondaryIndexes", {}).get("by_l", {})]
    got = tuple(part.get("CapacityUnits", 0) for part in parts)
    assert (got, used["CapacityUnits"]) == (expected, sum(expected)), (parameters.keys(), used)


def equals(**values):
    return {name: {"ComparisonOperator": "EQ", "AttributeValueList": [{"S": text}]} for name, text in values.items()}


def check_usage(node):
    with closing(psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")) as connection:
        sql = connection.cursor()
        usage = ("SELECT seq_scan, n_tup_ins, n_tup_upd, n_tup_del, ARRAY(SELECT idx_scan FROM pg_stat_user_indexes i "
                 "WHERE i.relid = t.relid AND indexrelname LIKE '%by_%' ORDER BY indexrelname) "
                 "FROM pg_stat_user_tables t WHERE relname = 'items'")
        sql.execute(usage)
        ((whole_scans, *others),) = sql.fetchall()
        assert others == [1, 5, 1, [1, 2]], others
        client.scan(TableName="items")
        sql.execute(usage)
        assert sql.fetchall() == [(whole_scans + 1, *others)]


with shared_cluster(sys.argv[1]) as cluster:
    client = connect(cluster.nodes[0])
    client.create_table(
        TableName="items", BillingMode="PAY_PER_REQUEST", KeySchema=schema("p", "r"),
        AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in "prgl"],
        GlobalSecondaryIndexes=[{"IndexName": "by_g", "KeySchema": schema("g"),
                                 "Projection": {"ProjectionType": "ALL"}}],
        LocalSecondaryIndexes=[{"IndexName": "by_l", "KeySchema": schema("p", "l"),
                                "Projection": {"ProjectionType": "KEYS_ONLY"}}])
    costs((5, 0, 0), client.put_item, Item={**KEY, "pad": {"S": "x" * 5000}})
    for name, value, expected in [("g", "1", (5, 5, 0)), ("l", "1", (5, 5, 1)), ("g", "2", (5, 10, 0)),
                                  ("l", "2", (5, 5, 2)), ("l", "2", (5, 0, 0))]:
        costs(expected, client.update_item, Key=KEY, AttributeUpdates={name: {"Value": {"S": value}}})
    costs((0, 1, 0), client.query, IndexName="by_g", KeyConditions=equals(g="2"))
    costs((0, 0, 0.5), client.query, IndexName="by_l", KeyConditions=equals(p="a"))
    costs((1, 0, 0.5), client.query, IndexName="by_l", KeyConditions=equals(p="a"), Select="ALL_ATTRIBUTES")
    costs((5, 5, 1), client.delete_item, Key=KEY)
    check_usage(cluster.nodes[0])
    try:
        client.query(TableName="items", IndexName="by_g", KeyConditions=equals(g="2", p="a"))
        raise AssertionError("a key condition on an attribute that is no key of the index was accepted")
    except ClientError as error:
        assert error.response["Error"]["Code"] == "ValidationException"
