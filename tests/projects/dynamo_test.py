"""Every operation of DynamoDB and of its streams stays within the project of the access key."""
# SPDX-License-Identifier: Apache-2.0
import dataclasses
import http.client
import re
import sys
import time
from pathlib import Path

import boto3
import botocore
import psycopg2
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until
from enumeration import OWN, Enumeration, drop_project, shows_only, source_between

sys.path.append(str(Path(__file__).parents[1] / "dynamo"))
from dynamo_client import connect, create_table, declared, fails, key_schema, same  # noqa: E402

TABLE, KEY = {"TableName": "items"}, {"k": {"S": "one"}}
ITEM, SELECT = TABLE | {"Key": KEY}, {"Statement": "SELECT * FROM items WHERE k = 'one'"}
READS = {
    "GetItem": ITEM, "Scan": TABLE, "BatchGetItem": {"RequestItems": {"items": {"Keys": [KEY]}}},
    "Query": TABLE | {"KeyConditionExpression": "k = :k", "ExpressionAttributeValues": {":k": KEY["k"]}},
    "TransactGetItems": {"TransactItems": [{"Get": ITEM}]}, "ExecuteStatement": SELECT,
    "BatchExecuteStatement": {"Statements": [SELECT]}, "ExecuteTransaction": {"TransactStatements": [SELECT]}}
INDEX = {"IndexName": "by_v", "KeySchema": key_schema("v"), "Projection": {"ProjectionType": "ALL"}}
OTHERS = {
    "DescribeContinuousBackups": TABLE, "DescribeEndpoints": {}, "DescribeLimits": {},
    "UpdateItem": ITEM | {"UpdateExpression": "REMOVE v", "ReturnValues": "ALL_OLD"},
    "DeleteItem": ITEM | {"ReturnValues": "ALL_OLD"},
    "BatchWriteItem": {"RequestItems": {"items": [{"PutRequest": {"Item": KEY}}]}},
    "PutItem": TABLE | {"Item": KEY | {"ends": {"N": str(int(time.time()) - 60)}}},
    "UpdateTimeToLive": TABLE | {"TimeToLiveSpecification": {"Enabled": True, "AttributeName": "ends"}},
    "UpdateTable": TABLE | {"AttributeDefinitions": declared(v="S"),
                            "GlobalSecondaryIndexUpdates": [{"Create": INDEX}]}}


def log_in(project):
    keys = {"aws_access_key_id": project.key, "aws_secret_access_key": project.secret} if project else {}
    client = connect(node, **keys)
    client.streams = boto3.client("dynamodbstreams", endpoint_url=f"http://{node.address}", **keys)
    return client


def fill(client, marker):
    same(client.list_tables()["TableNames"], [])
    for name in ("items", marker):
        create_table(client, name, k="S")
    client.update_table(**TABLE, StreamSpecification={"StreamEnabled": True, "StreamViewType": "NEW_IMAGE"})
    client.arn = client.describe_table(**TABLE)["Table"]["TableArn"]
    client.tag_resource(ResourceArn=client.arn, Tags=[{"Key": "owner", "Value": marker}])
    client.transact_write_items(ClientRequestToken="the same in all projects",
                                TransactItems=[{"Put": TABLE | {"Item": KEY | {"v": {"S": marker}}}}])


def look(client):
    return (client.list_tables()["TableNames"], client.scan(**TABLE, ConsistentRead=True)["Items"],
            client.describe_table(**TABLE)["Table"].get("GlobalSecondaryIndexes"),
            client.list_tags_of_resource(ResourceArn=client.arn)["Tags"], client.streams.list_streams()["Streams"],
            client.describe_time_to_live(**TABLE)["TimeToLiveDescription"])


def check_stream(streams, marker):
    arn, = [stream["StreamArn"] for stream in streams.list_streams()["Streams"]]
    shard, = streams.describe_stream(StreamArn=arn)["StreamDescription"]["Shards"]
    iterator = streams.get_shard_iterator(StreamArn=arn, ShardId=shard["ShardId"],
                                          ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    wait_until(lambda: marker in repr(shows_only(marker, streams.get_records(ShardIterator=iterator))),
               "a record comes")
    if marker != OWN:
        fails("ResourceNotFoundException", test.own.streams.describe_stream, StreamArn=arn)
        fails("ResourceNotFoundException", test.own.streams.get_records, ShardIterator=iterator)


def check_statistics():
    for marker, client in test.clients.items():
        client.scan(TableName=marker)
    for marker in test.clients:
        project = test.projects.get(marker)
        sql = psycopg2.connect(host=node.host, port=node.port, dbname="cairn", password=project and project.password,
                               user=project.user if project else "cairn").cursor()
        sql.execute("SELECT query FROM pg_stat_statements UNION SELECT query FROM pg_stat_activity")
        assert f"Scan {marker}" in repr(shows_only(marker, sql.fetchall()))
        sql.connection.close()


def list_tables(path="/", **headers):
    connection = http.client.HTTPConnection(node.host, node.port, timeout=PATIENCE_SECONDS)
    connection.request("POST", path, "{}", {"X-Amz-Target": "DynamoDB_20120810.ListTables"} | headers)
    return shows_only(OWN, connection.getresponse().read().decode())


def check_logins(shop):
    assert OWN in list_tables(Authorization=f"Bearer {shop.key}.{shop.secret}")
    for header in (f"Bearer {shop.key}.wrong", f"AWS4-HMAC-SHA256 Credential={shop.key}", f"AWS {shop.key}:x"):
        assert "Exception" in list_tables(Authorization=header)
    assert "Exception" in list_tables(f"/?X-Amz-Credential={shop.key}%2F20240101")
    fails("InvalidSignatureException", log_in(dataclasses.replace(shop, secret="wrong")).list_tables)
    drop_project(cluster, "shop")
    fails("UnrecognizedClientException", log_in(shop).list_tables)


with Cluster(sys.argv[1], options=["--shards", "2", *PATIENT]) as cluster:
    node = cluster.nodes[0]
    test = Enumeration(node, log_in)
    own = test.own
    for each in (own, own.streams):
        each.meta.events.register("after-call", lambda model, parsed, **_: test.note(model.name, parsed))
    test.fill(fill, look)
    for operation, parameters in (READS | OTHERS).items():
        answer = getattr(own, botocore.xform_name(operation))(**parameters)
        assert operation in OTHERS or OWN in repr(answer), answer
        test.check_others()
    own.untag_resource(ResourceArn=own.arn, TagKeys=["owner"])
    wait_until(lambda: own.describe_table(**TABLE)["Table"]["GlobalSecondaryIndexes"][0]["IndexStatus"] == "ACTIVE",
               "the index is built")
    wait_until(lambda: own.scan(**TABLE)["Count"] == 0, "the item has expired")
    for marker, client in test.clients.items():
        check_stream(client.streams, marker)
    own.delete_table(**TABLE)
    test.finish(re.findall(r'\{"(\w+)"', source_between("dynamo/dynamo_engine.c", "} operations[]")))
    check_statistics()
    check_logins(test.projects[OWN])
    for marker, client in test.others.items():
        shows_only(marker, look(client))
