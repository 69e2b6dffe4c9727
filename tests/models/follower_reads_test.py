#!/usr/bin/python3
"""Beside a writer, SQL and MongoDB read at a follower. They see whole transactions, and all that were acknowledged."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it counts the reads of a session's own scans
# test-retry: no, it checks invariants or a model
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pymongo
from cluster import PATIENT, Cluster, by_tier, wait_until
from statements import connect, run

WRITES = by_tier(100, 2000)
SERVED = by_tier(100, 2000)  # reads that followers must have answered
LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]


class Accounts:
    """Each write adds 1 to one row and takes 1 from another."""

    def __init__(self, node):
        self.sql = connect(node.port)

    def create(self):
        run(self.sql, "CREATE TABLE accounts (id int PRIMARY KEY, name text UNIQUE, n int)")
        run(self.sql, "INSERT INTO accounts VALUES (1, 'up', 0), (2, 'down', 0)")

    def write(self):
        run(self.sql, "UPDATE accounts SET n = n + 3 - 2 * id")

    def read(self, turn):
        up, down = "SELECT n FROM accounts WHERE name = 'up'", "SELECT n FROM accounts WHERE id = 2"
        if turn % 4 == 3:
            return -run(self.sql, down)[0][0]
        run(self.sql, f"BEGIN ISOLATION LEVEL {LEVELS[turn % 4]}")
        (first, second), = run(self.sql, f"SELECT ({up}), ({down})")
        (later,), = run(self.sql, down)
        run(self.sql, "COMMIT")
        assert first == -second and (later <= second if turn % 4 == 0 else later == second), (first, second, later)
        return first


class Documents:
    def __init__(self, node):
        self.accounts = pymongo.MongoClient(node.address, directConnection=True).bank.accounts

    def create(self):
        self.accounts.create_index("owner")
        self.accounts.insert_many([{"owner": "a", "n": 0}, {"owner": "a", "n": 0}])

    def write(self):
        with self.accounts.database.client.start_session() as session, session.start_transaction():
            self.accounts.update_many({"owner": "a"}, {"$inc": {"n": 1}}, session=session)

    def read(self, _turn):
        first, second = (document["n"] for document in self.accounts.find({"owner": "a"}))
        assert first == second, (first, second)
        return first


def check(cluster, model):
    writer, done, acknowledged = model(cluster.nodes[0]), threading.Event(), 0
    writer.create()

    def total(name):
        return sum(node.metric(f"cairn_transaction_{name}_total") for node in cluster.nodes)

    def keep_reading(node):
        reader, turn, seen = model(node), 0, 0
        while not done.is_set():
            least = max(acknowledged, seen)
            seen = reader.read(turn)
            assert seen >= least, f"{seen} was read after {least}"
            turn += 1

    def write_ten():
        nonlocal acknowledged
        for _ in range(10):
            writer.write()
            acknowledged += 1

    def followers_have_served():
        write_ten()
        return any(reader.done() for reader in readers) or total("follower_reads") >= served + SERVED

    reads, served = total("reads"), total("follower_reads")
    with ThreadPoolExecutor(len(cluster.nodes)) as pool:
        readers = [pool.submit(keep_reading, node) for node in cluster.nodes]
        try:
            while acknowledged < WRITES:
                write_ten()
            wait_until(followers_have_served, "followers answer reads")
        finally:
            done.set()
    for reader in readers:
        reader.result()
    print(f"{model.__name__}: followers answered {total('follower_reads') - served:.0f} "
          f"of {total('reads') - reads:.0f} reads")


def main():
    with Cluster(sys.argv[1], 3, PATIENT) as cluster:
        check(cluster, Accounts)
        check(cluster, Documents)


if __name__ == "__main__":
    main()
