"""What the soak does through each protocol, with that protocol's usual client. clients.py decides whether it was right.

A *pair* is two counters that one atomic request raises together. A *shelf* holds numbered items. No driver repeats a
request by itself, so that every error is seen.
"""
# SPDX-License-Identifier: Apache-2.0
import logging
import os
import select
import struct
import sys
import time
from pathlib import Path
from typing import Any, Protocol

import boto3
import botocore.config
import psycopg2
import psycopg2.extras
import pymongo
import redis  # type: ignore[import]
import requests  # type: ignore[import]
from cassandra import ConsistencyLevel
from cassandra.cluster import EXEC_PROFILE_DEFAULT, ExecutionProfile
from cassandra.cluster import Cluster as CassandraDriver
from cassandra.policies import FallthroughRetryPolicy, WhiteListRoundRobinPolicy
from cassandra.query import tuple_factory
from cluster import Node
from kafka.protocol.fetch import FetchRequest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "kafka"))
import kafka_client  # type: ignore[import]  # noqa: E402

TIMEOUT_SECONDS = 60

for variable in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[variable]
os.environ.update(AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test-secret", AWS_DEFAULT_REGION="us-east-1",
                  AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
logging.getLogger("cassandra").setLevel(logging.CRITICAL)


class Connection(Protocol):
    def __init__(self, node: Node) -> None: ...

    def close(self) -> None: ...


class Pair(Connection, Protocol):
    def raise_pair(self) -> None: ...

    def read_pair(self) -> tuple[int, int]: ...


class Shelf(Connection, Protocol):
    def put(self, number: int, content: bytes) -> None: ...

    def get(self, number: int) -> bytes | None: ...

    def delete(self, number: int) -> None: ...

    def numbers(self) -> list[int]: ...


def is_conflict(error: Exception) -> bool:
    """Whether a transaction has lost to another and did nothing, which its client is expected to bear."""
    if isinstance(error, pymongo.errors.OperationFailure):
        return bool(error.code == 112)
    # Expected error: the clients compete for rows.
    return getattr(error, "pgcode", None) in ("40001", "40P01")


class Sql:
    def __init__(self, node: Node) -> None:
        self.connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()

    def __call__(self, statement: str, *parameters: object) -> list[tuple[Any, ...]]:
        self.cursor.execute(statement, parameters or None)
        return list(self.cursor.fetchall()) if self.cursor.description else []

    def close(self) -> None:
        self.connection.close()

    def create(self) -> None:
        self("CREATE TABLE pair (id int PRIMARY KEY, n bigint) WITH (partitioning = 'range', split_at = '2')")
        self("INSERT INTO pair VALUES (1, 0), (2, 0)")
        self("CREATE TABLE shelf (number bigint PRIMARY KEY, content bytea)")

    def raise_pair(self) -> None:
        self("UPDATE pair SET n = n + 1")

    def read_pair(self) -> tuple[int, int]:
        (first,), (second,) = self("SELECT n FROM pair")
        return first, second

    def put(self, number: int, content: bytes) -> None:
        self("INSERT INTO shelf VALUES (%s, %s) ON CONFLICT DO NOTHING", number, content)

    def get(self, number: int) -> bytes | None:
        rows = self("SELECT content FROM shelf WHERE number = %s", number)
        return bytes(rows[0][0]) if rows else None

    def delete(self, number: int) -> None:
        self("DELETE FROM shelf WHERE number = %s", number)

    def numbers(self) -> list[int]:
        return [number for number, in self("SELECT number FROM shelf")]


class Slot:
    """Reads the updates that a publication sends through the slot of the same name, from a position on."""

    def __init__(self, node: Node, name: str, position: int) -> None:
        self.connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn",
                                           connection_factory=psycopg2.extras.LogicalReplicationConnection)
        self.cursor = self.connection.cursor()
        self.tables: dict[bytes, str] = {}
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            try:
                self.cursor.start_replication(name, start_lsn=position,
                                              options={"proto_version": "1", "publication_names": name})
                return
            except psycopg2.Error as error:
                if error.pgcode != "55006" or time.monotonic() > deadline:  # the last reader has not let go yet
                    self.close()
                    raise
                time.sleep(0.2)

    def close(self) -> None:
        self.connection.close()

    def next_message(self) -> bytes:
        deadline = time.monotonic() + 2 * TIMEOUT_SECONDS
        while (message := self.cursor.read_message()) is None:
            if time.monotonic() > deadline:
                raise TimeoutError("the slot sends nothing")
            select.select([self.cursor], [], [], 1)
        return bytes(message.payload)

    def next_transaction(self) -> tuple[int, list[list[str]]]:
        """The position after it, and for each row its table's name and its values."""
        rows = []
        while (message := self.next_message())[:1] != b"C":
            kind, oid = message[:1], message[1:5]
            if kind == b"R":
                self.tables[oid] = message[5:].split(b"\0")[1].decode()
            elif kind != b"B":
                rows.append([self.tables[oid], *self.values(message[8:])] if kind == b"U" else [repr(message)])
        position, = struct.unpack_from("!Q", message, 10)
        self.cursor.send_feedback(flush_lsn=position)
        return position, rows

    def values(self, texts: bytes) -> list[str]:
        end = 5 + int.from_bytes(texts[1:5], "big")
        return [texts[5:end].decode(), *self.values(texts[end:])] if texts else []


class Kafka:
    TOPIC = "events"
    INIT_PRODUCER_ID = 22

    def __init__(self, node: Node) -> None:
        self.client = kafka_client.Connection(node.port, host=node.host)

    def close(self) -> None:
        self.client.input.close()
        self.client.socket.close()

    def create(self) -> None:
        self.client.create(self.TOPIC, settings={"retention.ms": "600000"})

    def new_producer(self) -> tuple[int, int]:
        """Its id and epoch."""
        self.client.send_body(self.INIT_PRODUCER_ID, 0, struct.pack(">hi", -1, 0))
        _, error, producer, epoch = struct.unpack(">ihqh", self.client.receive_body() or b"")
        assert error == 0, error
        return producer, epoch

    def append(self, producer: tuple[int, int], sequence: int, value: bytes) -> int:
        records = kafka_client.batch([(None, value)], producer=(*producer, sequence))
        error, offset = self.client.produce(self.TOPIC, records)
        assert error == 0, error
        return int(offset)

    def end(self) -> int:
        return int(self.client.offset(self.TOPIC, -1))

    def read(self, offsets: range) -> list[tuple[int, bytes]]:
        request = FetchRequest[4](-1, 0, 0, 1 << 20, 0, [(self.TOPIC, [(0, offsets.start, 1 << 20)])])
        error, *_, batches = self.client.partition_of(request)
        assert error == 0, error
        return [(record.offset, record.value) for record in kafka_client.records_in(batches)]


class Redis:
    DB = 5  # a table of its own, as the release before has no transactions in one where a test has salted a key

    def __init__(self, node: Node) -> None:
        self.client = redis.Redis(node.host, node.port, self.DB, socket_timeout=TIMEOUT_SECONDS)

    def close(self) -> None:
        self.client.connection_pool.disconnect()

    def raise_pair(self) -> None:
        self.client.pipeline().incr("first").incr("second").execute()

    def read_pair(self) -> tuple[int, int]:
        first, second = self.client.pipeline().get("first").get("second").execute()
        return int(first or 0), int(second or 0)

    def put(self, number: int, content: bytes) -> None:
        self.client.hset("shelf", str(number), content)

    def get(self, number: int) -> bytes | None:
        content: bytes | None = self.client.hget("shelf", str(number))
        return content

    def delete(self, number: int) -> None:
        self.client.hdel("shelf", str(number))

    def numbers(self) -> list[int]:
        return [int(field) for field in self.client.hkeys("shelf")]


class Http(Redis):
    """The HTTP API only reads keys, so Redis writes the one that it reads."""
    DB = 0

    def __init__(self, node: Node) -> None:
        super().__init__(node)
        self.url = f"http://{node.address}/api/key?key=over-http"

    def raise_pair(self) -> None:
        self.client.incr("over-http")

    def read_pair(self) -> tuple[int, int]:
        response = requests.get(self.url, timeout=TIMEOUT_SECONDS)
        if response.status_code == 404:
            return 0, 0
        response.raise_for_status()
        value = int(response.text)
        return value, value


class Mongo:
    def __init__(self, node: Node) -> None:
        self.client: Any = pymongo.MongoClient(node.host, node.port, directConnection=True, retryWrites=False,
                                               retryReads=False, serverSelectionTimeoutMS=20_000)
        self.db = self.client.soak

    def close(self) -> None:
        self.client.close()

    def create(self) -> None:
        self.db.pair.insert_many([{"_id": 1, "n": 0}, {"_id": 2, "n": 0}])
        self.db.shelf.create_index("number", unique=True)

    def raise_pair(self) -> None:
        with self.client.start_session() as session, session.start_transaction():
            for key in (1, 2):
                self.db.pair.update_one({"_id": key}, {"$inc": {"n": 1}}, session=session)

    def read_pair(self) -> tuple[int, int]:
        first, second = self.db.pair.find()
        return first["n"], second["n"]

    def put(self, number: int, content: bytes) -> None:
        self.db.shelf.replace_one({"_id": -number}, {"number": number, "content": content}, upsert=True)

    def get(self, number: int) -> bytes | None:
        document = self.db.shelf.find_one({"number": number})
        return bytes(document["content"]) if document else None

    def delete(self, number: int) -> None:
        self.db.shelf.delete_one({"number": number})

    def numbers(self) -> list[int]:
        return [document["number"] for document in self.db.shelf.find({}, {"number": 1})]


class Cql:
    def __init__(self, node: Node) -> None:
        profile = ExecutionProfile(WhiteListRoundRobinPolicy([node.host]), FallthroughRetryPolicy(),
                                   ConsistencyLevel.QUORUM, request_timeout=TIMEOUT_SECONDS, row_factory=tuple_factory)
        self.driver = CassandraDriver([node.host], port=node.port, execution_profiles={EXEC_PROFILE_DEFAULT: profile},
                                      connect_timeout=TIMEOUT_SECONDS, control_connection_timeout=TIMEOUT_SECONDS,
                                      protocol_version=4, schema_metadata_enabled=False)
        try:
            self.run = self.driver.connect().execute
        except Exception:
            self.close()
            raise

    def close(self) -> None:
        self.driver.shutdown()

    def create(self) -> None:
        self.run("CREATE KEYSPACE soak WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        self.run("CREATE TABLE soak.pair (id int PRIMARY KEY, first counter, second counter)")
        self.run("CREATE TABLE soak.shelf (id int, number bigint, content blob, PRIMARY KEY (id, number)) "
                 "WITH gc_grace_seconds = 10")

    def raise_pair(self) -> None:
        self.run("UPDATE soak.pair SET first = first + 1, second = second + 1 WHERE id = 1")

    def read_pair(self) -> tuple[int, int]:
        first, second = self.run("SELECT first, second FROM soak.pair WHERE id = 1").one() or (0, 0)
        return first, second

    def put(self, number: int, content: bytes) -> None:
        self.run("INSERT INTO soak.shelf (id, number, content) VALUES (1, %s, %s) IF NOT EXISTS", (number, content))

    def get(self, number: int) -> bytes | None:
        row = self.run("SELECT content FROM soak.shelf WHERE id = 1 AND number = %s", (number,)).one()
        return bytes(row[0]) if row else None

    def delete(self, number: int) -> None:
        self.run("DELETE FROM soak.shelf WHERE id = 1 AND number = %s", (number,))

    def numbers(self) -> list[int]:
        return [number for number, in self.run("SELECT number FROM soak.shelf WHERE id = 1")]


def aws_client(service: str, node: Node) -> Any:
    config = botocore.config.Config(s3={"addressing_style": "path"}, read_timeout=TIMEOUT_SECONDS,
                                    retries={"total_max_attempts": 1})
    return boto3.session.Session().client(service, endpoint_url=f"http://{node.address}", config=config)


class Dynamo:
    KEYS = [{"TableName": "items", "Key": {"kind": {"S": kind}, "number": {"N": "0"}}} for kind in ("first", "second")]

    def __init__(self, node: Node) -> None:
        self.client = aws_client("dynamodb", node)

    def close(self) -> None:
        self.client.close()

    def create(self) -> None:
        keys = (("kind", "S", "HASH"), ("number", "N", "RANGE"))
        self.client.create_table(
            TableName="items", BillingMode="PAY_PER_REQUEST",
            AttributeDefinitions=[{"AttributeName": name, "AttributeType": kind} for name, kind, _ in keys],
            KeySchema=[{"AttributeName": name, "KeyType": role} for name, _, role in keys])

    def raise_pair(self) -> None:
        change = {"UpdateExpression": "ADD n :one", "ExpressionAttributeValues": {":one": {"N": "1"}}}
        self.client.transact_write_items(TransactItems=[{"Update": key | change} for key in self.KEYS])

    def read_pair(self) -> tuple[int, int]:
        answers = self.client.transact_get_items(TransactItems=[{"Get": key} for key in self.KEYS])["Responses"]
        first, second = (int(answer["Item"]["n"]["N"]) if answer.get("Item") else 0 for answer in answers)
        return first, second

    def key(self, number: int) -> dict[str, Any]:
        return {"kind": {"S": "shelf"}, "number": {"N": str(number)}}

    def put(self, number: int, content: bytes) -> None:
        self.client.put_item(TableName="items", Item=self.key(number) | {"content": {"B": content}})

    def get(self, number: int) -> bytes | None:
        item = self.client.get_item(TableName="items", Key=self.key(number), ConsistentRead=True).get("Item")
        return bytes(item["content"]["B"]) if item else None

    def delete(self, number: int) -> None:
        self.client.delete_item(TableName="items", Key=self.key(number))

    def numbers(self) -> list[int]:
        pages = self.client.get_paginator("query").paginate(
            TableName="items", ConsistentRead=True, KeyConditionExpression="kind = :kind", ProjectionExpression="#n",
            ExpressionAttributeNames={"#n": "number"}, ExpressionAttributeValues={":kind": {"S": "shelf"}})
        return [int(item["number"]["N"]) for page in pages for item in page["Items"]]


class S3:
    def __init__(self, node: Node) -> None:
        self.client = aws_client("s3", node)

    def close(self) -> None:
        self.client.close()

    def create(self) -> None:
        for bucket in ("objects", "files"):
            self.client.create_bucket(Bucket=bucket)

    def put(self, number: int, content: bytes) -> None:
        self.client.put_object(Bucket="objects", Key=str(number), Body=content)

    def get(self, number: int) -> bytes | None:
        try:
            return bytes(self.client.get_object(Bucket="objects", Key=str(number))["Body"].read())
        except self.client.exceptions.NoSuchKey:
            return None

    def delete(self, number: int) -> None:
        self.client.delete_object(Bucket="objects", Key=str(number))

    def numbers(self) -> list[int]:
        return [int(entry["Key"]) for entry in self.client.list_objects_v2(Bucket="objects").get("Contents", [])]


class WebHdfs:
    def __init__(self, node: Node) -> None:
        self.url = f"http://{node.address}/webhdfs/v1/files"
        self.session = requests.Session()

    def close(self) -> None:
        self.session.close()

    def call(self, method: str, target: str, content: bytes | None = None) -> Any:
        response = self.session.request(method, self.url + target, data=content, timeout=TIMEOUT_SECONDS)
        if not response.ok and (response.status_code, method) != (404, "GET"):
            raise OSError(f"status {response.status_code}: {response.text}")
        return response

    def put(self, number: int, content: bytes) -> None:
        self.call("PUT", f"/{number}?op=CREATE&overwrite=true&data=true", content)

    def get(self, number: int) -> bytes | None:
        response = self.call("GET", f"/{number}?op=OPEN")
        return bytes(response.content) if response.ok else None

    def delete(self, number: int) -> None:
        self.call("DELETE", f"/{number}?op=DELETE")

    def numbers(self) -> list[int]:
        entries = self.call("GET", "?op=LISTSTATUS").json()["FileStatuses"]["FileStatus"]
        return [int(entry["pathSuffix"]) for entry in entries]
