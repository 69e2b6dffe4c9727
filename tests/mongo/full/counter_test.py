#!/usr/bin/python3
"""Counters stay exact while each of three nodes is killed in turn, with the driver as the only one to fail over.

One counter is raised by compare-and-set, one by $inc, and a pair by transactions. A write that the driver gave up on is
in doubt: for compare-and-set the counter's document tells, and the others are sent again under the same number.
"""
# SPDX-License-Identifier: Apache-2.0
# test-cases: yes
import collections
import subprocess
import sys
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

if sys.argv[1] == "--cases":  # asked before the packages are installed
    print("routers replica_set")
    sys.exit()

from bson import Binary, Int64
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from pymongo import MongoClient
from pymongo.errors import ConnectionFailure, PyMongoError

done = threading.Event()
acknowledged = collections.Counter()  # by worker


def persist(action):
    """Repeats an action while the cluster is unavailable."""
    def attempt():
        try:
            return [action()]
        except PyMongoError as error:
            assert isinstance(error, ConnectionFailure) or error.code in (64, 91, 262), error
            return None

    return wait_until(attempt, "the cluster answers")[0]


def compare_and_set(db, name):
    """The document also counts each worker's own increments, so the worker learns the outcome of a write in doubt."""
    def read():
        return db.counters.find_one({"_id": "swapped"})

    while not done.is_set():
        seen = persist(read)
        assert seen.get(name, 0) == acknowledged[name], (name, seen, acknowledged)
        change = {"$set": {"n": seen["n"] + 1, name: acknowledged[name] + 1}}
        try:
            acknowledged[name] += db.counters.update_one({"_id": "swapped", "n": seen["n"]}, change).modified_count
        except PyMongoError:
            persist(lambda: db.counters.update_one({"_id": "swapped", "n": seen["n"]}, change))
            acknowledged[name] = persist(read).get(name, 0)


def increment(db, name):
    with db.client.start_session() as session:
        session._server_session.session_id = {"id": Binary(uuid.uuid4().bytes, 4)}  # whose numbers are unused
        session._server_session.mark_dirty()
        while not done.is_set():
            reply = persist(lambda: db.command(
                "update", "counters", updates=[{"q": {"_id": "incremented"}, "u": {"$inc": {"n": 1}}}],
                txnNumber=Int64(acknowledged[name]), session=session))
            assert reply["nModified"] == 1, reply
            acknowledged[name] += 1


def transfer(db, name):
    def move(session):
        db.counters.update_one({"_id": name + " from"}, {"$inc": {"n": -1}}, upsert=True, session=session)
        db.counters.update_one({"_id": name + " to"}, {"$inc": {"n": 1}}, upsert=True, session=session)

    with db.client.start_session() as session:
        while not done.is_set():
            session.with_transaction(move)
            acknowledged[name] += 1


WORKERS = {f"{work.__name__} {number}": work for work in (compare_and_set, increment, transfer) for number in range(3)}


def all_make_progress(futures):
    def advanced():
        for future in futures:
            assert not future.done(), future.result()
        return all(acknowledged[name] >= before[name] + 3 for name in WORKERS)

    before = acknowledged.copy()
    wait_until(advanced, "every worker has made progress")


def split_between_counters_and_records(cluster, db):
    """So that each write commits in two partitions. The filler sorts after the counters."""
    before = len(cluster.nodes[0].status()["partitions"])
    db.counters.insert_many([{"filler": True} for _ in range(2500)])
    wait_until(lambda: len(cluster.nodes[0].status()["partitions"]) > before, "the documents have split")


def main():
    as_set = sys.argv[2] == "replica_set"
    options = ["--mongo-replica-set", "shop"] if as_set else ["--split-keys", "1000"]
    with Cluster(sys.argv[1], 3, [*options]) as cluster:
        hosts = cluster.nodes[2].address + "/?replicaSet=shop" if as_set else ",".join(n.address for n in cluster.nodes)
        client = MongoClient(f"mongodb://{hosts}", serverSelectionTimeoutMS=1000 * PATIENCE_SECONDS,
                             heartbeatFrequencyMS=500)
        db = client.counting
        if as_set:
            subprocess.run(["node", "tests/mongo/drivers.mjs", cluster.nodes[2].address, "shop"], check=True)
        db.counters.insert_many([{"_id": "swapped", "n": 0}, {"_id": "incremented", "n": 0}])
        if not as_set:
            split_between_counters_and_records(cluster, db)
        cluster.wait_healthy()
        with ThreadPoolExecutor(len(WORKERS)) as pool:
            futures = [pool.submit(work, db, name) for name, work in WORKERS.items()]
            try:
                for node in cluster.nodes * 2:
                    all_make_progress(futures)
                    node.kill()
                    all_make_progress(futures)
                    node.start()
                    cluster.wait_healthy()
            finally:
                done.set()
            for future in futures:
                future.result()
        counters = {counter["_id"]: counter["n"] for counter in db.counters.find({"filler": None})}
        expected = collections.Counter()
        for name, work in WORKERS.items():
            if work is transfer:
                expected.update({name + " from": -acknowledged[name], name + " to": acknowledged[name]})
            else:
                expected["swapped" if work is compare_and_set else "incremented"] += acknowledged[name]
        assert counters == dict(expected), (counters, expected)
        print("exact after six kills:", counters)
        if not as_set:
            return
        wait_until(lambda: all(connect_nearby(node).find_one("swapped")["n"] == counters["swapped"]
                               for node in cluster.nodes), "all replicas have the counter")
        for node in cluster.nodes[:2]:
            node.kill()
        assert connect_nearby(cluster.nodes[2]).find_one("swapped")["n"] == counters["swapped"]
        print("a secondary read is answered by the last node")


def connect_nearby(node):
    return MongoClient(node.address, readPreference="secondaryPreferred").counting.counters


main()
