#!/usr/bin/python3
"""The drill of two sites, with users, TLS, a project and migrations: nodes of both clusters are killed, and then the
primary is destroyed. The promoted standby must equal one whole second of it, and a consumer must go on.

One COMMIT writes a row, a document, a key, a record and a file, in the default project and in another. All the while,
a reader of the standby must find the same number of each.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import re
import secrets
import shutil
import sys
import threading
import time
from pathlib import Path

import kafka
import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import ENVIRONMENT  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from mock_aws import Identities, Store  # noqa: E402
from schedule_client import restorable, runner  # noqa: E402
from sites import MODELS, PASSWORD, USER, Files, Site, Topic, Writer  # noqa: E402
from standby_client import standby, wait_applied  # noqa: E402

PLACE = "s3://vault/east"
ORDER = """
    BEGIN;
    INSERT INTO orders (n) VALUES (%(n)s);
    SELECT cairn.insert_document('shop', 'orders', jsonb_build_object('_id', %(n)s));
    SELECT cairn.add_to_stream('default', 'orders', jsonb_build_object('n', %(n)s));
    SELECT cairn.produce('orders', %(n)s::text, %(n)s::text);
    SELECT cairn.put_file('/orders/' || %(n)s, %(n)s::text);
    COMMIT"""
MODEL_QUERIES = ("SELECT n FROM orders",
                 "SELECT (document->>'_id')::int FROM cairn.documents('shop', 'orders')",
                 "SELECT n FROM read_stream('orders') AS entries (n int)",
                 "SELECT _value::int FROM read_topic('orders') AS records (_value text)")


def connect(site, login):
    node = site.any_node()
    client = psycopg2.connect(host=node.host, port=node.port, dbname="cairn", user=login[0], password=login[1],
                              sslmode="verify-full", sslrootcert=site.authority, connect_timeout=10)
    client.autocommit = True
    return contextlib.closing(client)


def orders_of(site, login):
    """The orders of one snapshot, which each model must agree on."""
    with connect(site, login) as client, client.cursor() as cursor:
        cursor.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        found = []
        for query in MODEL_QUERIES:
            cursor.execute(query)
            found.append(sorted(n for n, in cursor))
    assert all(numbers == found[0] for numbers in found), [len(numbers) for numbers in found]
    return found[0]


class Shop(threading.Thread):
    """Places orders, and changes its table now and then."""

    def __init__(self, login):
        super().__init__(daemon=True)
        self.login, self.times, self.stopping = login, {}, threading.Event()
        with connect(east, login) as client:
            client.cursor().execute("CREATE TABLE orders (n int PRIMARY KEY); SELECT cairn.create_topic('orders')")

    def run(self):
        number = 0
        while not self.stopping.wait(0.2):
            with contextlib.suppress(psycopg2.Error, IndexError), connect(east, self.login) as client:
                while not self.stopping.wait(0.03):
                    number += 1
                    self.times[number] = (time.time(), None)
                    client.cursor().execute(ORDER, {"n": number})
                    self.times[number] = (self.times[number][0], time.time())
                    if number % 50 == 0:
                        client.cursor().execute(f"ALTER TABLE orders ADD COLUMN c{number} int DEFAULT {number};"
                                                f"CREATE INDEX ON orders (c{number})")

    def acknowledged(self):
        return {number: end for number, (_, end) in list(self.times.items()) if end}


def watch_standby():
    while not ended.is_set():
        with contextlib.suppress(psycopg2.OperationalError, psycopg2.InterfaceError):
            snapshots.append(len(orders_of(west, shops[len(snapshots) % 2].login)))


def all_go_on():
    began, seen = time.time(), len(snapshots)
    wait_until(lambda: all(max(shop.acknowledged().values(), default=0) > began + 2 for shop in shops), "orders go on")
    wait_applied(west.any_node())
    wait_until(lambda: len(snapshots) > seen + 2, "the standby is read")


def consume(site, count):
    """Goes on from the group's committed offset."""
    with contextlib.closing(Topic(site)) as topic:
        options = topic.options()
    with contextlib.closing(kafka.KafkaConsumer("orders", group_id="billing", auto_offset_reset="earliest",
                                                enable_auto_commit=False, **options)) as consumer:
        found = []
        while len(found) < count:
            for records in consumer.poll(1000, count - len(found)).values():
                found += [int(record.value) for record in records]
        consumer.commit()
        return found


def restart(victim):
    victim.kill()
    all_go_on()
    victim.start()
    victim.wait_ready()


with Cluster(sys.argv[1], 0) as doomed, Cluster(sys.argv[1], 0) as other:
    key = other.directory / "backup-key"
    key.write_text(secrets.token_hex(32))
    identities = Identities(other.directory)
    store, aws_key = Store(identities), identities.issue("the nodes")
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull)
    ENVIRONMENT.update(store.variables, AWS_EC2_METADATA_DISABLED="true")
    options, variables = ("--backup-places", store.service.url), {"AWS_EC2_METADATA_DISABLED": "true"}
    variables |= aws_key.variables()

    east = Site(doomed, 5, *options, **variables)
    east.create_administrator()
    east.cairn("backup", "schedule", "set", "--to", PLACE, "--every", "30s", "--retain", "60s", "--archive",
               "--verify-every", "20s", "--key-file", key)
    wait_until(lambda: restorable(east.any_node()).get("spans"), "the archive has begun")
    west = Site(other, 3, *options, **variables)
    west.access_key = east.access_key
    assert "3 of 3 nodes" in west.cairn("standby", "start", "--from", PLACE, "--key-file", key)

    project = dict(re.findall(r"^(\w+)='?(.*?)'?$", east.cairn("project", "create", "blog"), re.MULTILINE))
    logins = [(USER, PASSWORD), (project["PGUSER"], project["PGPASSWORD"])]
    for user, password in logins:  # with a retention, a snapshot has the keys too
        with connect(east, (user, password)) as client:
            client.cursor().execute("SELECT cairn.set_key('default', 'first', 'creates the table')")
        east.cairn("table", "alter", "default", "--retention", "1m", "--user", user, CAIRN_PASSWORD=password)
        east.cairn("bucket", "create", "orders", "--user", user, CAIRN_PASSWORD=password)
    shops, writers = [Shop(login) for login in logins], [Writer(model, east) for model in MODELS]
    for client in [*shops, *writers]:
        client.start()
    wait_until(lambda: all(len(shop.acknowledged()) > 10 for shop in shops), "orders are placed")
    consumed = consume(east, 10)
    wait_applied(*west.nodes)
    snapshots, ended = [], threading.Event()
    watcher = threading.Thread(target=watch_standby, daemon=True)
    watcher.start()

    restart(runner(east.nodes))
    for _ in range(2):
        applier = standby(west.any_node())["node"]
        restart(next(node for node in west.nodes if node.status()["node"] == applier))
    all_go_on()
    assert watcher.is_alive()
    end = time.time()
    for node in east.nodes:
        node.kill()
        shutil.rmtree(node.directory)
    for client in [*shops, *writers]:
        client.stopping.set()

    said = west.cairn("standby", "promote")
    print(said, f"promoted {time.time() - end:.1f} s after the end; {len(snapshots)} snapshots were whole")
    ended.set()
    watcher.join()
    second = time.mktime(time.strptime(re.search(r"data of (\S+)Z", said)[1], "%Y-%m-%dT%H:%M:%S")) - time.timezone
    assert "is lost" in said and end - second < 30
    for shop in shops:
        orders = set(orders_of(west, shop.login))
        for number, (began, acknowledged) in shop.times.items():
            assert number in orders or acknowledged is None or acknowledged > second, f"{number} is lost"
            assert number not in orders or began < second + 0.1, f"{number} is of a later second"
    orders = orders_of(west, logins[0])
    with contextlib.closing(Files(west)) as files:
        pages = files.client.get_paginator("list_objects_v2").paginate(Bucket="orders")
        assert sorted(int(entry["Key"]) for page in pages for entry in page["Contents"]) == orders
    for writer in writers:
        with contextlib.closing(writer.model(west)) as client:
            found = set(client.numbers())
            assert all(number in found for number, when in list(writer.acknowledged.items()) if when < second)
            client.put(10 ** 6)
    with connect(west, logins[0]) as client:
        client.cursor().execute(ORDER, {"n": 10 ** 6})
    assert sorted(consumed + consume(west, len(orders) - 9)) == [*orders, 10 ** 6]
    west.cairn("check")
    assert not any(name.startswith("vault/") and "/east/" not in name for name in store.objects)
