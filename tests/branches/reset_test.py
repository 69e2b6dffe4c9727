#!/usr/bin/python3
"""A branch keeps its addresses when it is reset under its application, whose clients create whatever they miss."""
# SPDX-License-Identifier: Apache-2.0
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pymongo
import redis
from cluster import Cluster, by_tier
from kafka.protocol.metadata import MetadataRequest
from statements import connect, run

sys.path.append(str(Path(__file__).resolve().parents[1] / "kafka"))
from kafka_client import Connection  # noqa: E402

stopped = threading.Event()


def write_key():
    """As a client that ignores an error of SELECT."""
    with socket.create_connection((node.host, node.port)) as client, suppress(ConnectionError):
        client.sendall(b"SELECT 15\r\nSET written 1\r\nQUIT\r\n")
        client.makefile("rb").read()


def write_document():
    with suppress(pymongo.errors.OperationFailure):
        mongo.shop_trial.carts.insert_one({})


def partitions_of_topic(connection):
    return connection.call(MetadataRequest[1](["orders_trial"])).topics[0][-1]


def repeat(action, *arguments):
    while not stopped.wait(0.002):
        action(*arguments)


with Cluster(sys.argv[1]) as cluster, ThreadPoolExecutor(3) as pool:
    node = cluster.nodes[0]
    sql, kafka, mongo = connect(node.port), Connection(node.port), pymongo.MongoClient(node.address)
    parent = redis.Redis(port=node.port)
    parent.set("copied", 1)
    mongo.shop.carts.insert_one({"_id": "copied"})
    kafka.create("orders", 7)
    run(sql, "SELECT cairn.create_branch('trial', NULL, 'shop', tables => '{default}', topics => '{orders}')")
    clients = [pool.submit(repeat, write_key), pool.submit(repeat, write_document),
               pool.submit(repeat, partitions_of_topic, Connection(node.port))]
    try:
        for _ in range(by_tier(2, 20)):
            run(sql, "SELECT cairn.reset_branch('trial')")
    finally:
        stopped.set()
    for each in clients:
        each.result()
    assert redis.Redis(port=node.port, db=15).get("copied") == b"1"
    assert parent.keys() == [b"copied"]
    assert mongo.shop_trial.carts.find_one("copied")
    assert len(partitions_of_topic(Connection(node.port))) == 7
    parent.execute_command("TABLE", "CREATE", "db15")  # the stand-in has gone
