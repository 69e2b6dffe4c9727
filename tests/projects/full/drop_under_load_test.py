"""A project is dropped and brought back again and again, while clients of MongoDB, Kafka, CQL and DynamoDB write to it.
Its servers are freed each time, no acknowledged write is lost, and none lands in the default project."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import itertools
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymongo
from cassandra.auth import PlainTextAuthProvider
from cluster import PATIENT, Cluster, by_tier, wait_until
from kafka.protocol.admin import SaslAuthenticateRequest, SaslHandShakeRequest
from projects import Project, change_projects, create_project

sys.path += [str(Path(__file__).parents[2] / area) for area in ("projects", "cql", "dynamo", "kafka")]
import cql_client  # noqa: E402
import dynamo_client  # noqa: E402
from enumeration import drop_project  # noqa: E402
from kafka_client import Connection, batch  # noqa: E402

NOBODY = Project("", "", "", "test", "test-secret")


# Each of these gives three functions: one creates its object, one writes a number, and one reads all numbers.
@contextlib.contextmanager
def mongo(node, login):
    def write(number):
        with client.start_session() as session, session.start_transaction():  # mostly on another shard
            items.insert_one({"_id": number}, session=session)

    with pymongo.MongoClient(node.address, username=login.user or None, password=login.password) as client:
        items = client.app.items
        yield lambda: client.app.create_collection("items"), write, lambda: items.distinct("_id")


@contextlib.contextmanager
def kafka(node, login):
    def write(number):
        assert client.produce("items", batch([(None, b"%d" % number)]))[0] == 0

    client = Connection(node.port)
    if login.user:
        client.call(SaslHandShakeRequest[1]("PLAIN"))
        client.call(SaslAuthenticateRequest[0](f"\0{login.user}\0{login.password}".encode()))
    yield lambda: client.create("items"), write, lambda: [int(record.value) for record in client.read("items")]


@contextlib.contextmanager
def cql(node, login):
    def create():
        session.execute(cql_client.KEYSPACE.format("app"))
        session.execute("CREATE TABLE app.items (k int PRIMARY KEY)")

    session = cql_client.connect(node, protocol_version=4, schema_metadata_enabled=False,
                                 auth_provider=PlainTextAuthProvider(login.user, login.password))
    with session.cluster:
        yield (create, lambda number: session.execute(f"INSERT INTO app.items (k) VALUES ({number})"),
               lambda: [row[0] for row in session.execute("SELECT k FROM app.items")])


@contextlib.contextmanager
def dynamo(node, login):
    client = dynamo_client.connect(node, attempts=1, aws_access_key_id=login.key, aws_secret_access_key=login.secret)
    pages = client.get_paginator("scan").paginate(TableName="items", ConsistentRead=True)
    yield (lambda: dynamo_client.create_table(client, "items", k="N"),
           lambda number: client.put_item(TableName="items", Item={"k": {"N": str(number)}}),
           lambda: map(int, pages.search("Items[].k.N")))


def write_until_refused(write, written):
    while True:
        write(number := next(numbers))
        written.append(number)


def drop_under_load():
    with contextlib.ExitStack() as clients:
        writers = [(protocol, clients.enter_context(protocol(node, shop))[1], [])
                   for protocol in acknowledged for node in cluster.nodes]
        calls = [pool.submit(write_until_refused, write, written) for _, write, written in writers]
        wait_until(lambda: any(call.done() for call in calls) or all(len(written) > 5 for _, _, written in writers),
                   "all clients have written")
        assert not (errors := [call.exception() for call in calls if call.done()]), errors
        drop_project(cluster, "shop")
        wait_until(lambda: all(call.done() for call in calls), "all clients are refused")
    for protocol, _, written in writers:
        acknowledged[protocol].update(written)


numbers = itertools.count()
acknowledged = {protocol: set() for protocol in (mongo, kafka, cql, dynamo)}
# The allocator overwrites what is freed, so that a later use of it crashes the node.
with ThreadPoolExecutor(12) as pool, Cluster(sys.argv[1], 3, ["--shards", "3", *PATIENT],
                                             variables=lambda: {"MALLOC_CONF": "junk:free"}) as cluster:
    first = cluster.nodes[0]
    shop = create_project(first, "shop")
    for each, login in itertools.product(acknowledged, (shop, NOBODY)):
        with each(first, login) as (create, _, _):
            create()
    for _ in range(by_tier(6, 20)):
        drop_under_load()
        change_projects(first, "undo", name="shop")
    for each, expected in acknowledged.items():
        with each(first, shop) as (_, _, read), each(first, NOBODY) as (_, _, read_default):
            assert expected <= set(read()) and not set(read_default()), each.__name__
