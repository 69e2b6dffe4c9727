#!/usr/bin/python3
"""A node that is told to stop lets open transactions and requests end, so that a rolling restart fails none."""
# SPDX-License-Identifier: Apache-2.0
import os
import random
import select
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cassandra.auth
import cassandra.cluster
import cassandra.policies
import confluent_kafka
import psycopg2
import pymongo
from kafka.protocol.admin import SaslAuthenticateRequest, SaslHandShakeRequest
from kafka.protocol.fetch import FetchRequest
from kafka.protocol.produce import ProduceRequest

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("lib", "cql", "kafka")]
import cql_client  # noqa: E402
import kafka_client  # noqa: E402
from cluster import PATIENCE_SECONDS, Cluster, wait_until  # noqa: E402

ACCOUNTS = 20
PASSWORD = "a password"
OPTIONS = ("--stop-grace", "60s")


def connect(node, user="cairn"):
    connection = psycopg2.connect(host="127.0.0.1", port=node.port, user=user, password=PASSWORD, dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def is_unhealthy(node):
    code, body = node.http("GET", "/health")
    return code == 503 and b"stopping" in body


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


class RequestsUnderWay:
    """A CQL write that waits for a lock, a Kafka fetch that waits for records, and a busy Kafka producer."""

    def __init__(self, node, other, pool, authority=None):
        """With the file of a certificate authority, clients use TLS and log in. The lock is held through `other`."""
        self.node, self.authority, self.user = node, authority, "root" if authority else "cairn"
        secured = {"ssl_context": ssl.create_default_context(cafile=authority),
                   "ssl_options": {"server_hostname": node.host},
                   "auth_provider": cassandra.auth.PlainTextAuthProvider("root", PASSWORD)} if authority else {}
        self.cql = cql_client.connect(node, protocol_version=4, **secured)
        self.host = next(host for host in self.cql.hosts if host.endpoint.port == node.port)
        self.cql.execute(cql_client.KEYSPACE.format("depot"))
        self.cql.execute("CREATE TABLE depot.items (k int PRIMARY KEY, v int)")
        self.cql.execute("INSERT INTO depot.items (k, v) VALUES (1, 1)")
        self.locker = connect(other, self.user)
        self.locker.execute('BEGIN; DELETE FROM depot."items$rows"')
        self.write = self.cql.execute_async("UPDATE depot.items SET v = 2 WHERE k = 1", host=self.host)

        self.consumer = self.kafka()
        self.consumer.create("quiet")
        self.consumer.create("busy")
        self.consumer.produce("quiet", kafka_client.batch([(None, b"first")]))
        self.fetch = FetchRequest[4](-1, 600_000, 1, 1 << 20, 0, [("quiet", [(0, 1, 1 << 20)])])
        self.consumer.send(self.fetch)
        self.appended = 0
        self.producing = pool.submit(self.produce, self.kafka())

        def have_begun():
            watcher.execute("SELECT count(*) FROM pg_stat_activity "
                            "WHERE state = 'active' AND query ~ '^(UPDATE|Fetch)'")
            return watcher.fetchone() == (2,)
        watcher = connect(node, self.user)
        wait_until(have_begun, "the requests are under way")

    def kafka(self):
        client = kafka_client.Connection(self.node.port, self.authority)
        if self.authority:
            client.call(SaslHandShakeRequest[1]("PLAIN"))
            assert client.call(SaslAuthenticateRequest[0](f"\0root\0{PASSWORD}".encode())).error_code == 0
        return client

    def produce(self, client):
        """Keeps four requests under way, until the node closes the connection."""
        request = ProduceRequest[3](None, -1, 0, [("busy", [(0, kafka_client.batch([(None, b"record")]))])])
        for _ in range(4):
            client.send(request)
        while (body := client.receive_body()) is not None:
            assert request.RESPONSE_TYPE.decode(body).topics[0][1][0][1:3] == (0, self.appended)
            self.appended += 1
            client.send(request)

    def check_while_draining(self):
        assert self.consumer.receive(self.fetch).topics[0][1][0][1] == 0
        cql_client.fails(cassandra.Unavailable, "stopping", self.cql.execute,
                         "INSERT INTO depot.items (k, v) VALUES (2, 2)", host=self.host)
        before = self.appended
        wait_until(lambda: self.appended > before + 10 or self.producing.done(), "Kafka's clients are still served")
        assert not self.producing.done(), self.producing.exception()

    def finish(self):
        self.locker.execute("ROLLBACK")
        self.write.result()
        self.producing.result()
        assert self.consumer.receive_body() is None
        self.cql.cluster.shutdown()

    def check_after_restart(self):
        """What was answered has happened, and nothing else."""
        assert self.kafka().offset("busy", -1) == self.appended
        reader = connect(self.node, self.user)
        reader.execute("SELECT k, v FROM depot.items")
        assert reader.fetchall() == [(1, 2)]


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
    requests = RequestsUnderWay(node, other, pool)

    stopped = pool.submit(node.stop)
    wait_until(lambda: is_unhealthy(node), "/health turns")
    assert select.select([idle.connection], [], [], PATIENCE_SECONDS)[0]
    assert b"SFATAL" in (last_words := os.read(idle.connection.fileno(), 1000)) and b"C57P01" in last_words
    assert "shutting down" in str(error_of(lambda: connect(node)))
    late.start_transaction()
    assert error_of(lambda: mongo.shop.orders.find_one(session=late)).has_error_label("TransientTransactionError")
    requests.check_while_draining()
    busy.execute("INSERT INTO account VALUES (-2, 0)")
    busy.execute("COMMIT")
    assert not stopped.done()
    session.commit_transaction()
    assert late_redis("MULTI", "SET late 1", "EXEC").startswith("-UNAVAILABLE not executed") and late_redis() == ""
    assert queuing("SET queued 1") == "+QUEUED" and queuing("EXEC") == "*1"
    assert watching("MULTI") == "+OK" and watching("SET watched 1") == "+QUEUED" and watching("EXEC") == "*1"
    time.sleep(0.3)
    assert is_unhealthy(node) and not stopped.done()  # only the CQL write is left to wait for
    requests.finish()
    stopped.result()
    assert redis_client(other)("EXISTS queued watched late") == ":2"
    assert "node.grace_ended" not in node.log.read_text()
    watcher = connect(other)
    watcher.execute("DELETE FROM account WHERE id < 0")
    assert watcher.rowcount == 2 and pymongo.MongoClient(other.address).shop.orders.count_documents({}) == 2
    node.start()
    node.wait_ready()
    requests.check_after_restart()


def check_secured_stop(binary, pool, directory):
    subprocess.run([binary, "cert", "node"], cwd=directory, check=True, stdout=subprocess.DEVNULL)
    with Cluster(binary, 1, (*OPTIONS, "--tls", f"{directory}/certs/node")) as cluster:
        node = cluster.nodes[0]
        subprocess.run([binary, "user", "create", "root", "--role", "admin", "--password-stdin",
                        "--address", node.address, "--tls", f"{directory}/certs/node"],
                       input=PASSWORD, text=True, check=True, stdout=subprocess.DEVNULL)
        requests = RequestsUnderWay(node, node, pool, f"{directory}/certs/ca.crt")
        stopped = pool.submit(node.stop)
        wait_until(lambda: is_unhealthy(node), "/health turns")
        requests.check_while_draining()
        requests.finish()
        stopped.result()
        assert "node.grace_ended" not in node.log.read_text()
        node.start()
        node.wait_ready()
        requests.check_after_restart()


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


def count(session, done):
    """The driver repeats what a node has refused or left unanswered. Had that been executed, it would count twice."""
    increments = 0
    while not done.is_set():
        for future in [session.execute_async("UPDATE depot.hits SET n = n + 1 WHERE k = 1") for _ in range(4)]:
            future.result()
        increments += 4
    assert session.execute("SELECT n FROM depot.hits").one() == (increments,)


def publish(cluster, done):
    """Likewise for a producer that is not idempotent."""
    producer = confluent_kafka.Producer({"bootstrap.servers": ",".join(node.address for node in cluster.nodes),
                                         "enable.idempotence": False, "linger.ms": 0, "log_level": 0})
    results, sent = [], 0
    while not done.wait(0.002):
        producer.produce("events", b"%d" % sent, partition=0, on_delivery=lambda error, _: results.append(error))
        sent += 1
    assert producer.flush(PATIENCE_SECONDS) == 0 and results == [None] * sent
    records = kafka_client.Connection(cluster.port).read("events")
    assert sorted(int(record.value) for record in records) == list(range(sent))


def check_rolling_restart(cluster, pool):
    done, commits = threading.Event(), []
    clients = [pool.submit(transfer, cluster.nodes, done, commits) for _ in range(6)]
    cql = cassandra.cluster.Cluster([(node.host, node.port) for node in cluster.nodes], protocol_version=4,
                                    reconnection_policy=cassandra.policies.ConstantReconnectionPolicy(0.1, None))
    session = cql.connect(wait_for_all_pools=True)
    session.default_timeout = PATIENCE_SECONDS
    session.execute("CREATE TABLE depot.hits (k int PRIMARY KEY, n counter)")
    kafka_client.Connection(cluster.port).create("events")
    clients += [pool.submit(count, session, done), pool.submit(publish, cluster, done)]
    try:
        for node in cluster.nodes:
            before = len(commits)
            wait_until(lambda: len(commits) > before + 10 or any(client.done() for client in clients), "clients commit")
            node.stop()
            node.start()
            node.wait_ready()
            cluster.wait_healthy()
            wait_until(lambda: sum(bool(state["open_count"]) for state in session.get_pool_state().values()) == 3,
                       "the CQL driver has reconnected")
    finally:
        done.set()
    for client in clients:
        client.result()
    cql.shutdown()
    watcher = connect(cluster.nodes[0])
    watcher.execute("SELECT sum(n) FROM account")
    assert watcher.fetchone() == (2 * len(commits),)


def check_end_of_grace(binary):
    with Cluster(binary, 1, ("--stop-grace", "200ms")) as cluster:
        cursor = connect(cluster.nodes[0])
        cursor.execute("BEGIN")
        cluster.nodes[0].stop()
        assert "transactions=1" in cluster.nodes[0].log.read_text()
        error_of(lambda: cursor.execute("COMMIT"))


check_end_of_grace(sys.argv[1])
with ThreadPoolExecutor(8) as pool, tempfile.TemporaryDirectory() as directory:
    check_secured_stop(Path(sys.argv[1]).resolve(), pool, directory)
with ThreadPoolExecutor(8) as pool, Cluster(sys.argv[1], 3, OPTIONS) as cluster:
    connect(cluster.nodes[0]).execute("CREATE TABLE account (id int PRIMARY KEY, n int) WITH (partitions = 4); "
                                      f"INSERT INTO account SELECT generate_series(0, {ACCOUNTS - 1}), 0")
    check_one_stop(cluster, pool)
    cluster.wait_healthy()
    check_rolling_restart(cluster, pool)
