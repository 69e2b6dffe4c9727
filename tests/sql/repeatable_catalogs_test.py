#!/usr/bin/python3
"""A REPEATABLE READ transaction sees one state of the catalogs, even if DDL is committing as it begins."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-cluster: default
# test-seed: SEED
import random
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from cluster import by_tier
from shared_cluster import shared_cluster

NAME = "SELECT relname FROM pg_class WHERE relnamespace = 'app'::regnamespace AND relkind = 'r'"


def connect(port):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn",
                                  options="-c search_path=app")
    connection.autocommit = True
    return connection.cursor()


def one(cursor, query):
    cursor.execute(query)
    (value,), = cursor.fetchall()
    return value


def read(port, choice, stop):
    """The table's name, its row and the view all have the number of the last migration."""
    cursor, seen = connect(port), set()
    while not stop.is_set():
        cursor.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
        if choice.random() < 0.5:
            cursor.execute("SELECT 1")  # as in pg_dump, the snapshot is older than the first look at the catalogs
        first = [one(cursor, query) for query in choice.sample([NAME, "TABLE shown"], 2)]
        cursor.execute(f"LOCK TABLE {first[0]} IN ACCESS SHARE MODE")
        names = [*first, one(cursor, f"TABLE {first[0]}"), one(cursor, NAME)]
        assert len(set(names)) == 1, names
        cursor.execute("COMMIT")
        seen.update(names)
    return seen


def main(cluster):
    choice, stop = random.Random(int(sys.argv[2]) if sys.argv[2:] else 1), threading.Event()
    migrator = connect(choice.choice(cluster.nodes).port)
    migrator.execute("CREATE SCHEMA app; CREATE TABLE t0 AS SELECT 't0' AS name; "
                     "CREATE VIEW shown AS SELECT 't0' AS name")
    with ThreadPoolExecutor(len(cluster.nodes)) as pool:
        readers = [pool.submit(read, node.port, random.Random(choice.random()), stop) for node in cluster.nodes]
        try:
            for n in range(1, by_tier(400, 3000)):
                migrator.execute(f"ALTER TABLE t{n - 1} RENAME TO t{n}; UPDATE t{n} SET name = 't{n}'; "
                                 f"CREATE OR REPLACE VIEW shown AS SELECT 't{n}' AS name")
        finally:
            stop.set()
        assert len(set().union(*(reader.result() for reader in readers))) > 1


with shared_cluster(sys.argv[1]) as borrowed:
    main(borrowed)
