#!/usr/bin/python3
"""Orders are placed while nodes are killed. A PostgreSQL subscriber, watch(), kcat, redis-cli and S3 must all agree
with the table, and so must a table that two racing consumers fill from the topic."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import random
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import psycopg2
import pymongo
from cluster import Cluster, wait_until
from postgres import Postgres
from statements import connect, run

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "kafka"))
from kafka_client import Connection, kcat  # noqa: E402

TABLE = "CREATE TABLE orders (id int PRIMARY KEY)"
ORDER = """BEGIN; INSERT INTO orders VALUES ({}) RETURNING cairn.produce('orders', id, id),
    cairn.set_key('default', 'order:' || id, id), cairn.add_to_list('default', 'queue', id),
    cairn.insert_document('shop', 'orders', jsonb_build_object('_id', id)), cairn.put_file('/invoices/' || id, id);
    {}"""
CONSUME = """DO $$ DECLARE start bigint := cairn.committed_offset('copiers', 'orders', 0); taken bigint; BEGIN
    INSERT INTO copies SELECT _value::int FROM read_topic('orders') AS t (_offset bigint, _value text)
        WHERE _offset >= start;
    GET DIAGNOSTICS taken = ROW_COUNT;
    PERFORM cairn.commit_offset('copiers', 'orders', 0, start, start + taken);
END $$"""


class Shop:
    def __init__(self, cluster):
        self.cluster, self.numbers = cluster, itertools.count(1)
        self.closed, self.checked = threading.Event(), threading.Event()
        self.acknowledged, self.watched = [], []

    def attempt(self, statement):
        with suppress(psycopg2.Error), closing(connect(random.choice(self.cluster.nodes).port)) as sql:
            run(sql, statement)
            return True

    def order(self):
        while not self.closed.wait(0.005):
            number = next(self.numbers)
            if self.attempt(ORDER.format(number, "COMMIT" if number % 7 else "ROLLBACK")) and number % 7:
                self.acknowledged.append(number)

    def consume(self):
        while not self.checked.wait(0.05):
            self.attempt(CONSUME)

    def mongo(self):
        return pymongo.MongoClient(random.choice(self.cluster.nodes).address, directConnection=True,
                                   serverSelectionTimeoutMS=1000)

    def watch(self, token):
        while not self.checked.wait(0.05):
            with (suppress(pymongo.errors.PyMongoError), self.mongo() as client,
                  client.shop.orders.watch(resume_after=token) as stream):
                while not self.checked.is_set():
                    if event := stream.try_next():
                        self.watched.append(event["documentKey"]["_id"])
                        token = event["_id"]

    def await_orders(self):
        goal = len(self.acknowledged) + 60
        wait_until(lambda: len(self.acknowledged) >= goal, "more orders are placed")

    def disturb(self):
        for victims in [*([node] for node in self.cluster.nodes * 2), self.cluster.nodes]:
            self.await_orders()
            for node in victims:
                node.kill()
            if len(victims) == 1:
                self.await_orders()
            for node in victims:
                node.start()
            self.cluster.wait_healthy()
        self.await_orders()

    def check(self, subscriber):
        def column(session, query):
            return sorted(int(row[0]) for row in run(session, query))

        def redis_cli(*words):
            return subprocess.check_output(["redis-cli", "-p", str(self.cluster.port), *words], text=True).split()

        sql = connect(self.cluster.port)
        ids = column(sql, "SELECT id FROM orders")
        assert set(self.acknowledged) <= set(ids) and all(number % 7 for number in ids)
        words = list(map(int, kcat(self.cluster.port, "-C", "-t", "orders", "-e", "-q", "-f", "%o %s\n").split()))
        offsets, events = words[::2], words[1::2]
        assert offsets == list(range(len(ids))) and sorted(events) == ids
        assert list(map(int, redis_cli("LRANGE", "queue", "0", "-1"))) == events
        assert sorted(int(key.split(":")[1]) for key in redis_cli("KEYS", "order:*")) == ids
        assert [number for number in range(next(self.numbers))
                if self.cluster.nodes[0].http("GET", f"/invoices/{number}") == (200, b"%d" % number)] == ids
        wait_until(lambda: self.watched == events, "watch() has given each order once, in the topic's order")
        wait_until(lambda: column(subscriber, "SELECT id FROM orders") == ids, "the subscriber agrees")
        wait_until(lambda: column(sql, "SELECT id FROM copies") == ids, "each record was consumed once")
        print(f"{len(ids)} orders, of which {len(self.acknowledged)} were acknowledged")


def main():
    with (Cluster(sys.argv[1], 3) as cluster, ThreadPoolExecutor(8) as pool,
          Postgres(["fsync=off", "wal_retrieve_retry_interval=200ms"]) as postgres):
        shop, subscriber = Shop(cluster), connect(postgres.port)
        Connection(cluster.port).create("orders")
        assert cluster.nodes[0].http("PUT", "/invoices")[0] == 200
        run(connect(cluster.port), f"{TABLE}; CREATE TABLE copies (id int); CREATE PUBLICATION shop FOR TABLE orders")
        run(subscriber, TABLE)
        run(subscriber, f"CREATE SUBSCRIPTION shop CONNECTION 'host=127.0.0.1 port={cluster.port} dbname=cairn' "
                        "PUBLICATION shop")
        with shop.mongo() as client, client.shop.create_collection("orders").watch() as stream:
            token = stream.resume_token
        readers = [pool.submit(shop.watch, token), pool.submit(shop.consume), pool.submit(shop.consume)]
        writers = [pool.submit(shop.order) for _ in range(4)]
        try:
            shop.disturb()
            shop.closed.set()
            for writer in writers:
                writer.result()
            shop.check(subscriber)
        finally:
            shop.closed.set()
            shop.checked.set()
        for reader in readers:
            reader.result()


if __name__ == "__main__":
    main()
