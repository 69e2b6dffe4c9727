#!/usr/bin/python3
"""A node that has missed writes is sent at most twice their size, with every kind of data and the default settings.

The leaders that it knew are gone when it returns. Usage: missed_writes_test.py CAIRN [KIND ...]"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import io
import os
import subprocess
import sys
import time

import boto3
import kafka
import psycopg2
import redis
from cluster import PATIENT, Cluster, wait_until
from kafka.admin import NewTopic

MIB = 1 << 20
STORED_MIB, MISSED_MIB = 120, 100  # a store's log keeps 64 MiB
VALUE_BYTES = 1600
PER_MIB = MIB // VALUE_BYTES
KEYS_PER_MIB = 16
KEY_TABLES = {
    "raft": ["--replication", "raft"],
    "sync": ["--replication", "primary:sync:2"],
    "semi-sync": ["--replication", "primary:semi-sync:1"],
    "async": ["--replication", "primary:async"],
    "all": ["--replicas", "all"],
    "multi": ["--replication", "multi"],
    "paxos": ["--replication", "multi", "--conflicts", "paxos"],
}


def write_rows(node, _kind, first, mib):
    with contextlib.closing(psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")) as client:
        client.autocommit = True
        cursor = client.cursor()
        cursor.execute("CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, v bytea)")
        for start in range(first * PER_MIB, (first + mib) * PER_MIB, PER_MIB):
            rows = "".join(f"{key}\t\\\\x{os.urandom(VALUE_BYTES).hex()}\n" for key in range(start, start + PER_MIB))
            cursor.copy_from(io.StringIO(rows), "t")


def write_keys(node, kind, first, mib):
    if first == 0:
        subprocess.run([node.binary, "table", "create", "t", "--partitions", "1", "--db", "7", *KEY_TABLES[kind]],
                       env=os.environ | {"CAIRN_ADDRESS": node.address}, check=True, capture_output=True)
    with redis.Redis(node.host, node.port, db=7) as client:
        for key in range(first * KEYS_PER_MIB, (first + mib) * KEYS_PER_MIB):
            client.set(f"k{key}", os.urandom(MIB // KEYS_PER_MIB))


def write_topic(node, _kind, first, mib):
    if first == 0:
        kafka.KafkaAdminClient(bootstrap_servers=node.address).create_topics([NewTopic("t", 1, 3)])
    producer = kafka.KafkaProducer(bootstrap_servers=node.address, acks="all", request_timeout_ms=120000)
    for _ in range(mib):
        for sent in [producer.send("t", os.urandom(MIB // KEYS_PER_MIB)) for _ in range(KEYS_PER_MIB)]:
            sent.get()
    producer.close()


def write_files(node, _kind, first, mib):
    client = boto3.client("s3", endpoint_url=f"http://{node.address}", region_name="us-east-1",
                          aws_access_key_id="none", aws_secret_access_key="none")
    if first == 0:
        client.create_bucket(Bucket="files")
    for number in range(first, first + mib):
        client.put_object(Bucket="files", Key=str(number), Body=os.urandom(MIB))


WRITERS = {"rows": write_rows, **dict.fromkeys(KEY_TABLES, write_keys), "topic": write_topic, "files": write_files}


def received_mib(node):
    return node.metric("cairn_peer_received_bytes_total") / MIB


def received_until_quiet(node, at_least_mib):
    """Multi-master tables and files catch up by their own means, which the cluster's health does not show."""
    wait_until(lambda: received_mib(node) >= at_least_mib, "the node has been sent what it has missed")
    before = -1.0
    while (now := received_mib(node)) > before + 1:
        before = now
        time.sleep(8)
    return now


def check(kind):
    with Cluster(sys.argv[1], 3, ["--shards", "1", *PATIENT], aged=False) as cluster:
        first, second, away = cluster.nodes
        WRITERS[kind](first, kind, 0, STORED_MIB)
        cluster.wait_healthy()
        away.kill()
        time.sleep(3)
        WRITERS[kind](first, kind, STORED_MIB, MISSED_MIB)
        for node in first, second:
            node.stop()
            node.start()
        first.wait_ready()
        away.start()
        away.wait_ready()
        cluster.wait_healthy()
        received = received_until_quiet(away, MISSED_MIB * 0.9)
        print(f"{kind}: missed {MISSED_MIB} MiB, was sent {received:.0f} MiB", flush=True)
        assert received <= 2 * MISSED_MIB, kind
        wait_until(lambda: not any(node.disk_mib("*.entries") for node in cluster.nodes), "the backlogs have gone")


for chosen in sys.argv[2:] or WRITERS:
    check(chosen)
