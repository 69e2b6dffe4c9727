#!/usr/bin/python3
"""The requests with which Terraform's AWS provider creates, reads and changes a table, and the fields it waits for.

They are sent as plain JSON, because Debian's boto3 is older than these fields."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import sys

from cluster import wait_until
from shared_cluster import shared_cluster
from dynamo_client import Plain, connect, declared, key_schema, same


def call(operation, **request):
    error, answer = plain.call(operation, {"TableName": "orders", **request})
    assert error is None, answer
    return answer


def refused(saying, **request):
    error, answer = plain.call("UpdateTable", {"TableName": "orders", **request})
    assert error == "ValidationException" and saying in answer["message"], answer


def table():
    return call("DescribeTable")["Table"]


def warm(reads, writes):
    return {"ReadUnitsPerSecond": reads, "WriteUnitsPerSecond": writes, "Status": "ACTIVE"}


with shared_cluster(sys.argv[1]) as cluster:
    plain = Plain(cluster.port, keep_alive=False)
    call("CreateTable", BillingMode="PAY_PER_REQUEST", KeySchema=key_schema("id"),
         AttributeDefinitions=declared(id="S"),
         OnDemandThroughput={"MaxReadRequestUnits": 5},
         TableClass="STANDARD_INFREQUENT_ACCESS")
    same({name: table()[name] for name in ("WarmThroughput", "OnDemandThroughput", "TableClassSummary")},
         {"WarmThroughput": warm(12000, 4000),
          "OnDemandThroughput": {"MaxReadRequestUnits": 5, "MaxWriteRequestUnits": -1},
          "TableClassSummary": {"TableClass": "STANDARD_INFREQUENT_ACCESS"}})
    refused("--encryption-key-file", SSESpecification={"Enabled": True})
    error, answer = plain.call("CreateTable", {
        "TableName": "secrets", "BillingMode": "PAY_PER_REQUEST", "KeySchema": key_schema("id"),
        "AttributeDefinitions": declared(id="S"), "SSESpecification": {"Enabled": True}})
    assert error == "ValidationException" and "--encryption-key-file" in answer["message"], answer
    refused("does not encrypt", SSESpecification={"Enabled": True, "SSEType": "KMS", "KMSMasterKeyId": "mine"})
    refused("ReadUnitsPerSecond", WarmThroughput={"ReadUnitsPerSecond": 0})

    call("UpdateTable", AttributeDefinitions=declared(id="S", day="N"), GlobalSecondaryIndexUpdates=[{"Create": {
        "IndexName": "by_day", "KeySchema": key_schema("day"), "Projection": {"ProjectionType": "ALL"},
        "WarmThroughput": {"WriteUnitsPerSecond": 5000}}}])
    wait_until(lambda: table()["GlobalSecondaryIndexes"][0]["WarmThroughput"] == warm(12000, 5000),
               "the index is active")
    call("UpdateTable", OnDemandThroughput={"MaxReadRequestUnits": -1}, SSESpecification={"Enabled": False},
         TableClass="STANDARD")
    same({"OnDemandThroughput", "SSEDescription", "TableClassSummary"} & set(table()), set())

    call("UpdateTable", BillingMode="PROVISIONED",
         ProvisionedThroughput={"ReadCapacityUnits": 3, "WriteCapacityUnits": 2})
    same(table()["WarmThroughput"], warm(3, 2))
    refused("PAY_PER_REQUEST", OnDemandThroughput={"MaxReadRequestUnits": 5})
    same(connect(cluster.nodes[0]).describe_limits()["TableMaxWriteCapacityUnits"], 2 ** 53 - 1)
