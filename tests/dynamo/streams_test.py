#!/usr/bin/python3
"""DynamoDB Streams with boto3 on three nodes: records, iterators, a node's death, and what is kept."""
# SPDX-License-Identifier: Apache-2.0
import sys
import time

import boto3
import psycopg2
from cluster import Cluster, wait_until
from dynamo_client import connect, create_table, declared, fails, key_schema, same


def item(name, **more):
    return {"id": {"S": str(name)}, **{key: {"N": str(value)} for key, value in more.items()}}


def iterator(streams, arn, kind, **more):
    shard, = streams.describe_stream(StreamArn=arn)["StreamDescription"]["Shards"]
    return streams.get_shard_iterator(StreamArn=arn, ShardId=shard["ShardId"], ShardIteratorType=kind,
                                      **more)["ShardIterator"]


def read(readers, place, count, limit=1000):
    """Asks the readers in turn. Returns the records and the next iterator."""
    records, state = [], {"place": place, "turn": 0}

    def more():
        state["turn"] += 1
        page = readers[state["turn"] % len(readers)].get_records(ShardIterator=state["place"], Limit=limit)
        assert len(page["Records"]) <= limit
        records.extend(page["Records"])
        state["place"] = page["NextShardIterator"]
        return len(records) >= count

    wait_until(more, "the records come")
    return records, state["place"]


def images(records):
    return [(each["eventName"], each["dynamodb"].get("OldImage"), each["dynamodb"].get("NewImage")) for each in records]


def check_records(client, readers):
    arn = client.create_table(
        TableName="orders", KeySchema=key_schema("id"), AttributeDefinitions=declared(id="S"),
        BillingMode="PAY_PER_REQUEST", StreamSpecification={"StreamEnabled": True,
                                                            "StreamViewType": "NEW_AND_OLD_IMAGES"},
    )["TableDescription"]["LatestStreamArn"]
    create_table(client, "other", id="S")
    same([each["StreamArn"] for each in readers[1].list_streams()["Streams"]], [arn])
    for table, written in [("orders", item(1, n=1)), ("other", item(1)), ("orders", item(1, n=1)),
                           ("orders", item(1, n=2))]:
        client.put_item(TableName=table, Item=written)
    client.delete_item(TableName="orders", Key=item(1))
    client.transact_write_items(TransactItems=[{"Put": {"TableName": "orders", "Item": item(k)}} for k in "cab"])
    records, _ = read(readers, iterator(readers[0], arn, "TRIM_HORIZON"), 6, limit=2)
    same(images(records[:3]), [("INSERT", None, item(1, n=1)), ("MODIFY", item(1, n=1), item(1, n=2)),
                               ("REMOVE", item(1, n=2), None)])
    same([each["dynamodb"]["Keys"]["id"]["S"] for each in records[3:]], list("cab"))
    numbers = [each["dynamodb"]["SequenceNumber"] for each in records]
    same(sorted(set(numbers), key=int), numbers)
    for i, number in enumerate(numbers[:-1]):
        for kind, first in [("AT_SEQUENCE_NUMBER", i), ("AFTER_SEQUENCE_NUMBER", i + 1)]:
            same(read(readers, iterator(readers[2], arn, kind, SequenceNumber=number), 5 - i)[0], records[first:])
    fails("TrimmedDataAccessException", iterator, streams=readers[0], arn=arn, kind="AT_SEQUENCE_NUMBER",
          SequenceNumber="1" * 21)
    for bad in ["x", "x|1", arn + "|", arn + "|" + "9" * 30]:
        fails("ValidationException", readers[0].get_records, ShardIterator=bad)
    return arn


def check_expiry(client, readers):
    """Only a deletion by the time to live has a userIdentity, although the client's item has expired too."""
    create_table(client, "sessions", id="S")
    arn = client.update_table(TableName="sessions", StreamSpecification={
        "StreamEnabled": True, "StreamViewType": "KEYS_ONLY"})["TableDescription"]["LatestStreamArn"]
    for name in "left", "deleted":
        client.put_item(TableName="sessions", Item=item(name, until=int(time.time()) - 60))
    client.delete_item(TableName="sessions", Key=item("deleted"))
    client.update_time_to_live(TableName="sessions",
                               TimeToLiveSpecification={"Enabled": True, "AttributeName": "until"})
    records, _ = read(readers, iterator(readers[0], arn, "TRIM_HORIZON"), 4)
    same([(each["eventName"], each["dynamodb"]["Keys"], each.get("userIdentity")) for each in records[2:]],
         [("REMOVE", item("deleted"), None),
          ("REMOVE", item("left"), {"Type": "Service", "PrincipalId": "dynamodb.amazonaws.com"})])
    client.delete_table(TableName="sessions")


def check_enabling(client, readers):
    def specify(**specification):
        return client.update_table(TableName="other", StreamSpecification=specification)["TableDescription"]

    arn = specify(StreamEnabled=True, StreamViewType="KEYS_ONLY")["LatestStreamArn"]
    fails("ValidationException", specify, StreamEnabled=True, StreamViewType="NEW_IMAGE")
    client.put_item(TableName="other", Item=item(2, n=1))
    (record,), place = read(readers, iterator(readers[1], arn, "TRIM_HORIZON"), 1)
    same((images([record]), record["dynamodb"]["Keys"]), ([("INSERT", None, None)], item(2)))
    assert "LatestStreamArn" not in specify(StreamEnabled=False)
    fails("ResourceNotFoundException", readers[0].get_records, ShardIterator=place)


def check_a_death(cluster, client, readers, arn):
    place = iterator(readers[2], arn, "LATEST")
    for i in range(40):
        client.put_item(TableName="orders", Item=item("counter", n=i))
        if i == 20:
            records, place = read(readers[2:], place, 10, limit=10)
            cluster.nodes[2].kill()
    later, place = read(readers[:2], place, 40 - len(records))
    same([int(each["dynamodb"]["NewImage"]["n"]["N"]) for each in records + later], list(range(40)))
    sql = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[0].port, user="cairn", dbname="cairn")
    sql.autocommit = True
    cursor = sql.cursor()
    cursor.execute("CREATE TEMP TABLE kept AS SELECT item FROM dynamodb.orders WHERE pk = 'a'")
    remove = "DELETE FROM dynamodb.orders WHERE pk = 'a'"
    cursor.execute(f"{remove}; INSERT INTO dynamodb.orders (item) TABLE kept; {remove}")
    records, place = read(readers[:2], place, 3, limit=1)
    same([each["eventName"] for each in records], ["REMOVE", "INSERT", "REMOVE"])
    cursor.execute("TRUNCATE dynamodb.orders")
    fails("TrimmedDataAccessException", read, readers=readers[:1], place=place, count=1)
    client.delete_table(TableName="orders")

    def holds():
        cursor.execute("SELECT name FROM cairn.holds")
        return cursor.fetchall()
    same([hold for hold in holds() if hold != ("retention",)], [])
    wait_until(lambda: holds() == [("retention",)], "the new cluster has begun its default retention")


with Cluster(sys.argv[1], 3) as nodes:
    writer = connect(nodes.nodes[0])
    all_readers = [boto3.client("dynamodbstreams", endpoint_url=f"http://{node.address}", config=writer.meta.config)
                   for node in nodes.nodes]
    stream_arn = check_records(writer, all_readers)
    check_expiry(writer, all_readers)
    check_enabling(writer, all_readers)
    check_a_death(nodes, writer, all_readers, stream_arn)
