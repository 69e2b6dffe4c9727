"""The data of the test of large nodes: rows, keys, records of topics and files.

Each model has numbered items, whose content follows from the number and does not compress. Its client retries nothing.
"""
# SPDX-License-Identifier: Apache-2.0
import os
import random
import sys
from base64 import b64encode
from itertools import islice
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Protocol

import boto3
import botocore.config
import psycopg2
import redis  # type: ignore[import]
from cluster import PATIENCE_SECONDS, Node
from kafka.protocol.fetch import FetchRequest
from kafka.protocol.produce import ProduceRequest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "kafka"))
import kafka_client  # type: ignore[import]  # noqa: E402

os.environ.update(AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test-secret", AWS_DEFAULT_REGION="us-east-1")


def content(number: int, size: int) -> bytes:
    return random.Random(number).randbytes(size)


class Model(Protocol):
    name: str
    item_bytes: int
    batch: int  # the items that a load writes at once

    def connect(self, node: Node) -> None: ...

    def create(self) -> None: ...

    def write(self, numbers: range) -> None:
        """They follow all earlier ones."""

    def check(self, number: int) -> None: ...


class Rows:
    name, item_bytes, batch = "rows", 1200, 5000  # as text, a row has 1.6 KB

    def connect(self, node: Node) -> None:
        connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
        connection.autocommit = True
        self.cursor = connection.cursor()

    def run(self, statement: str, *parameters: object) -> Any:
        self.cursor.execute(statement, parameters or None)
        return self.cursor.fetchone()[0] if self.cursor.description else self.cursor.rowcount

    def create(self) -> None:
        self.run("CREATE TABLE events (id bigint PRIMARY KEY, account int NOT NULL, body text NOT NULL)")

    def body(self, number: int) -> str:
        return b64encode(content(number, self.item_bytes)).decode()

    def write(self, numbers: range) -> None:
        lines = (f"{number}\t{number * 7919 % 100003}\t{self.body(number)}\n" for number in numbers)
        file = SimpleNamespace(read=lambda _size: "".join(islice(lines, 500)), readline=None)
        self.cursor.copy_expert("COPY events FROM STDIN", file)

    def check(self, number: int) -> None:
        """Every third row may have been deleted."""
        body = self.run("SELECT (SELECT body FROM events WHERE id = %s)", number)
        assert body == self.body(number) or body is None and number % 3 == 0, f"row {number}"


class Keys:
    item_bytes, batch = 16384, 50

    def __init__(self, table: str, *options: str) -> None:
        self.name, self.options = table, options

    def connect(self, node: Node) -> None:
        self.connection = redis.Connection(node.host, node.port, socket_timeout=PATIENCE_SECONDS)
        self.has_chosen = False

    def run(self, *commands: tuple[Any, ...]) -> list[Any]:
        self.connection.send_packed_command(self.connection.pack_commands(commands))
        return [self.connection.read_response() for _ in commands]

    def run_on_table(self, *commands: tuple[Any, ...]) -> list[Any]:
        if not self.has_chosen:
            self.run(("TABLE", "USE", self.name))
            self.has_chosen = True
        return self.run(*commands)

    def create(self) -> None:
        self.run(("TABLE", "CREATE", self.name, *self.options))

    def write(self, numbers: range) -> None:
        self.run_on_table(*(("SET", number, content(number, self.item_bytes)) for number in numbers))

    def check(self, number: int) -> None:
        assert self.run_on_table(("GET", number)) == [content(number, self.item_bytes)], f"{self.name} {number}"


class Records:
    """An item's number is its offset."""
    name, item_bytes, batch = "records", 8192, 60

    def connect(self, node: Node) -> None:
        self.client = kafka_client.Connection(node.port, host=node.host)

    def create(self) -> None:
        self.client.create(self.name)
        assert self.client.offset(self.name, -1) == 0

    def write(self, numbers: range) -> None:
        records = kafka_client.batch([(None, content(number, self.item_bytes)) for number in numbers])
        request = ProduceRequest[3](None, -1, 0, [(self.name, [(0, records)])])
        _, error, offset, _ = self.client.call(request).topics[0][1][0]
        assert (error, offset) == (0, numbers.start), (error, offset)

    def check(self, number: int) -> None:
        request = FetchRequest[4](-1, 0, 0, 1, 0, [(self.name, [(0, number, 1)])])
        _, error, *_, batches = self.client.call(request).topics[0][1][0]
        assert error == 0, error
        values = {record.offset: record.value for record in kafka_client.records_in(batches)}
        assert values[number] == content(number, self.item_bytes), f"record {number}"


class Files:
    name, item_bytes, batch = "files", 2 << 20, 1

    def connect(self, node: Node) -> None:
        config = botocore.config.Config(s3={"addressing_style": "path"}, read_timeout=PATIENCE_SECONDS,
                                        retries={"total_max_attempts": 1})
        self.client = boto3.session.Session().client("s3", endpoint_url=f"http://{node.address}", config=config)

    def create(self) -> None:
        self.client.create_bucket(Bucket=self.name)

    def write(self, numbers: range) -> None:
        for number in numbers:
            self.client.put_object(Bucket=self.name, Key=str(number), Body=content(number, self.item_bytes))

    def check(self, number: int) -> None:
        found = self.client.get_object(Bucket=self.name, Key=str(number))["Body"].read()
        assert found == content(number, self.item_bytes), f"file {number}"


def models() -> dict[Model, float]:
    """With each one's share of the data."""
    replications = {"raft": ("raft",), "sync": ("primary:sync:2",), "semi-sync": ("primary:semi-sync:1",),
                    "async": ("primary:async",), "multi": ("multi",), "paxos": ("multi", "conflicts", "paxos")}
    keys = [Keys(table, "replication", *words) for table, words in replications.items()]
    shares: dict[Model, float] = {Rows(): 0.5, Records(): 0.18, Files(): 0.26}
    return shares | {table: 0.06 / len(keys) for table in keys}
