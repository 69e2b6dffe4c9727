"""Concurrent calls of nextval, which share writes: each value once, no gaps, and in the order of time across nodes."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-cluster: default
import sys
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from shared_cluster import shared_cluster

CLIENTS, CALLS = 12, 40


def connect(node):
    connection = psycopg2.connect(host="127.0.0.1", port=node.port, user="u", dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def take_concurrently(cursors, sequence):
    """The sorted distances from zero of the values that the clients get, until the sequence runs out."""
    returned = [0]

    def take(cursor):
        for _ in range(CALLS):
            before = max(returned)
            try:
                cursor.execute("SELECT abs(nextval(%s))", [sequence])
            except psycopg2.errors.SequenceGeneratorLimitExceeded:
                return
            value = cursor.fetchone()[0]
            assert value > before, f"{sequence} gave {value} to a call that began after it had given {before}"
            returned.append(value)

    with ThreadPoolExecutor(len(cursors)) as pool:
        list(pool.map(take, cursors))
    return sorted(returned[1:])


with shared_cluster(sys.argv[1]) as cluster:
    clients = [connect(cluster.nodes[i % 2]) for i in range(CLIENTS)]
    clients[0].execute(f"CREATE SEQUENCE up; CREATE SEQUENCE down INCREMENT -3; CREATE SEQUENCE wide INCREMENT {2**60}")
    assert take_concurrently(clients, "up") == list(range(1, CLIENTS * CALLS + 1))
    assert take_concurrently(clients, "down") == list(range(1, 3 * CLIENTS * CALLS, 3))
    # A shared write overflows the counter, while some of its calls still fit.
    assert take_concurrently(clients, "wide")[:7] == [1 + i * 2**60 for i in range(7)]
