#!/usr/bin/python3
"""A node that is told to stop lets open transactions end, so that a rolling restart fails none."""
# SPDX-License-Identifier: Apache-2.0
import os
import random
import select
import socket
import sys
import threading
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2
import pymongo

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import DEFAULT_OPTIONS, PATIENCE_SECONDS, PATIENT, Cluster, wait_until  # noqa: E402

ACCOUNTS = 20


def connect(node):
    connection = psycopg2.connect(host="127.0.0.1", port=node.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def is_unhealthy(node):
    try:
        urllib.request.urlopen(f"http://{node.address}/health").close()
    except urllib.error.HTTPError as error:
        return error.code == 503 and b"stopping" in error.read()
    return False


def error_of(action):
    try:
        action()
    except (psycopg2.Error, pymongo.errors.PyMongoError) as error:
        return error
    raise AssertionError("it has succeeded")


def redis_client(node):
    """Returns a function that sends lines, and reads one line of the reply."""
    stream = socket.create_connection((node.host, node.port), PATIENCE_SECONDS).makefile("rw", newline="\r\n")

    def call(*lines):
        stream.write("".join(line + "\n" for line in lines))
        stream.flush()
        return stream.readline().strip()
    return call


def check_one_stop(cluster, pool):
    node, other = cluster.nodes[1], cluster.nodes[0]
    idle, busy = connect(node), connect(node)
    busy.execute("BEGIN; INSERT INTO account VALUES (-1, 0)")
    mongo = pymongo.MongoClient(node.address, directConnection=True)
    mongo.shop.orders.insert_one({"_id": 0})
    session, late = mongo.start_session(), mongo.start_session()
    session.start_transaction()
    mongo.shop.orders.insert_one({"_id": 1}, session=session)
    queuing, watching, late_redis = redis_client(node), redis_client(node), redis_client(node)
    assert queuing("MULTI") == watching("WATCH watched") == "+OK" and late_redis("PING") == "+PONG"

    stopped = pool.submit(node.stop)
    wait_until(lambda: is_unhealthy(node), "/health turns")
    assert select.select([idle.connection], [], [], PATIENCE_SECONDS)[0]
    assert b"SFATAL" in (last_words := os.read(idle.connection.fileno(), 1000)) and b"C57P01" in last_words
    assert "shutting down" in str(error_of(lambda: connect(node)))
    late.start_transaction()
    assert error_of(lambda: mongo.shop.orders.find_one(session=late)).has_error_label("TransientTransactionError")
    busy.execute("INSERT INTO account VALUES (-2, 0)")
    busy.execute("COMMIT")
    assert not stopped.done()
    session.commit_transaction()
    assert late_redis("MULTI", "SET late 1", "EXEC").startswith("-UNAVAILABLE not executed") and late_redis() == ""
    assert queuing("SET queued 1") == "+QUEUED" and queuing("EXEC") == "*1"
    assert watching("MULTI") == "+OK" and watching("SET watched 1") == "+QUEUED" and watching("EXEC") == "*1"
    stopped.result()
    assert redis_client(other)("EXISTS queued watched late") == ":2"
    assert "node.grace_ended" not in node.log.read_text()
    watcher = connect(other)
    watcher.execute("DELETE FROM account WHERE id < 0")
    assert watcher.rowcount == 2 and pymongo.MongoClient(other.address).shop.orders.count_documents({}) == 2
    node.start()
    node.wait_ready()


def transfer(nodes, done, commits):
    """Only connecting and BEGIN may fail."""
    while not done.is_set():
        try:
            cursor = connect(random.choice(nodes))
            cursor.execute("BEGIN")
        except psycopg2.OperationalError:
            time.sleep(0.02)
            continue
        first, second = sorted(random.sample(range(ACCOUNTS), 2))
        cursor.execute(f"UPDATE account SET n = n + 1 WHERE id = {first}")
        time.sleep(0.1)
        cursor.execute(f"UPDATE account SET n = n + 1 WHERE id = {second}")
        cursor.execute("COMMIT")
        commits.append(1)
        cursor.connection.close()


def check_rolling_restart(cluster, pool):
    done, commits = threading.Event(), []
    clients = [pool.submit(transfer, cluster.nodes, done, commits) for _ in range(6)]
    try:
        for node in cluster.nodes:
            before = len(commits)
            wait_until(lambda: len(commits) > before + 10 or any(client.done() for client in clients), "clients commit")
            node.stop()
            node.start()
            node.wait_ready()
            cluster.wait_healthy()
    finally:
        done.set()
    for client in clients:
        client.result()
    watcher = connect(cluster.nodes[0])
    watcher.execute("SELECT sum(n) FROM account")
    assert watcher.fetchone() == (2 * len(commits),)


def check_end_of_grace(binary):
    with Cluster(binary, 1, (*DEFAULT_OPTIONS, "--stop-grace", "200ms")) as cluster:
        cursor = connect(cluster.nodes[0])
        cursor.execute("BEGIN")
        cluster.nodes[0].stop()
        assert "transactions=1" in cluster.nodes[0].log.read_text()
        error_of(lambda: cursor.execute("COMMIT"))


check_end_of_grace(sys.argv[1])
options = (*DEFAULT_OPTIONS, *PATIENT, "--stop-grace", "60s")
with Cluster(sys.argv[1], 3, options) as cluster, ThreadPoolExecutor(8) as pool:
    connect(cluster.nodes[0]).execute("CREATE TABLE account (id int PRIMARY KEY, n int) WITH (partitions = 4); "
                                      f"INSERT INTO account SELECT generate_series(0, {ACCOUNTS - 1}), 0")
    check_one_stop(cluster, pool)
    cluster.wait_healthy()
    check_rolling_restart(cluster, pool)
