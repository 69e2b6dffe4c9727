#!/usr/bin/python3
"""All disks stall for longer than request-timeout. Clients that retry nothing see no error, and write once."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_preload
# test-sanitizer: no, as its runtime refuses to start behind another preloaded library
import itertools
import struct
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import kafka
import psycopg2
import pymongo
import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402

STALL_SECONDS = 8
stop = threading.Event()


def session(node):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn")
    connection.autocommit = True
    return connection.cursor()


def value(cursor, query):
    cursor.execute(query)
    return cursor.fetchone()[0]


def counters(node):
    """Each counts up by one, and returns its count."""
    name, keys, inserts, updates = f"of_{node.port}", redis.Redis(node.host, node.port), session(node), session(node)
    inserts.execute(f"CREATE TABLE {name} (id serial PRIMARY KEY); INSERT INTO counts VALUES ({node.port}, 0)")
    documents = pymongo.MongoClient(node.host, node.port, retryWrites=False).test[name]
    producer = kafka.KafkaProducer(bootstrap_servers=node.address, acks="all", api_version=(2, 0))
    return [
        lambda: keys.incr(name),
        lambda: keys.pipeline().incr(name + "a").incr(name + "b").execute()[1],
        lambda: value(inserts, f"INSERT INTO {name} DEFAULT VALUES; COMMIT; SELECT count(*) FROM {name}"),
        lambda: value(updates, f"UPDATE counts SET n = n + 1 WHERE id = {node.port} RETURNING n"),
        lambda: documents.find_one_and_update({"_id": 1}, {"$inc": {"n": 1}}, upsert=True, return_document=True)["n"],
        lambda: producer.send(name, b"x", partition=0).get().offset + 1,
    ]


def update_in_transaction(client):
    with client.start_session() as own, own.start_transaction():
        return client.test.apart.update_one({"_id": 1}, {"$inc": {"n": 1}}, session=own).modified_count


def count_on(counter):
    for expected in itertools.count(2):
        is_last = stop.wait(0.05)
        assert counter() == expected
        if is_last:
            return


def delay_syncs(faults, seconds):
    with faults.open("r+b") as file:
        file.write(struct.pack("qq", seconds, 0))


def preload():
    return {"LD_PRELOAD": str(cluster.binary.with_name("faults_preload.so")), "FAULTS_FILE": str(faults)}


cluster = Cluster(sys.argv[1], 3, variables=preload)
faults = cluster.directory / "faults"
faults.write_bytes(bytes(16))
with cluster, ThreadPoolExecutor(20) as pool:
    holder = session(cluster.nodes[2])
    holder.execute("CREATE TABLE counts (id int PRIMARY KEY, n int); INSERT INTO counts VALUES (0, 0)")
    clients = counters(cluster.nodes[0]) + counters(cluster.nodes[1])
    assert [counter() for counter in clients] == [1] * len(clients)
    holder.execute("BEGIN; SELECT pg_advisory_lock(1); UPDATE counts SET n = n + 1 WHERE id = 0")
    mongo, hasty = pymongo.MongoClient(cluster.nodes[0].address, retryWrites=False), session(cluster.nodes[0])
    mongo.test.apart.insert_one({"_id": 1})
    committer = session(cluster.nodes[0])
    for impatient in hasty, committer:
        impatient.execute("SET statement_timeout = 500")
    committer.execute("BEGIN; INSERT INTO counts VALUES (-1, 0)")
    running = [pool.submit(count_on, counter) for counter in clients]
    try:
        delay_syncs(faults, STALL_SECONDS)
        wait_until(lambda: all("store.stalled" in node.log.read_text() for node in cluster.nodes), "the disks stall")
        delay_syncs(faults, 0)  # the syncs that have begun go on waiting
        begun_in_stall = pool.submit(update_in_transaction, mongo)  # it may wait one second for a lock
        timed_out = pool.submit(hasty.execute, "CREATE TABLE late ()")
        committed = pool.submit(committer.execute, "COMMIT")
        holder.execute("COMMIT")
    finally:
        stop.set()
    assert value(holder, "SELECT n FROM counts WHERE id = 0") == 1 and value(holder, "SELECT pg_advisory_unlock(1)")
    assert begun_in_stall.result() == 1
    # A timeout never leaves the outcome unknown, whether or not the statement had got as far as its commit.
    for statement, effect in ((timed_out, "pg_class WHERE relname = 'late'"), (committed, "counts WHERE id = -1")):
        error = statement.exception()
        assert error is None or error.pgcode == "57014", (error.pgcode, error)
        assert value(holder, f"SELECT count(*) FROM {effect}") == (error is None)
    for client in running:
        client.result()
