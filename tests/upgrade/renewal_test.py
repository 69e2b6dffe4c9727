#!/usr/bin/python3
"""Clients that retry nothing get no error while Cairn rebuilds the outdated indexes of their tables.

The tables are those of editions_test.py. Its index twins_slug can't be rebuilt, so that attempt is also taken back.
"""
# SPDX-License-Identifier: Apache-2.0
import sys
import tarfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import psycopg2

from cluster import PATIENT, Cluster, wait_until
from steps import must_run

REBUILT = 11
PAUSE_SECONDS = 0.03  # after each statement, so that every step of a rebuild meets open transactions
READ = "SELECT slug(s) FROM words WHERE id < 4; SELECT slug(s) FROM twins WHERE id < 4; SELECT FROM ranged WHERE id = 1"
# Each client has a key of its own, so they have no conflicts with each other.
CHANGE = ("INSERT INTO {0} VALUES ($key, 'किताब$key'); UPDATE {0} SET s = slug(s) || 'x' WHERE id = $key; "
          "DELETE FROM {0} WHERE id = $key")
WRITE = CHANGE.format("words")
CLIENTS = [
    READ,
    WRITE,
    f"BEGIN; {READ}; {WRITE}; {CHANGE.format('twins')}; COMMIT",
    f"BEGIN; {CHANGE.format('twins')}; {WRITE}; COMMIT",
    f"BEGIN ISOLATION LEVEL REPEATABLE READ; {READ}; {WRITE}; COMMIT",
    f"BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY; {READ}; COMMIT",
    f"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM words WHERE id = 1; {WRITE}; COMMIT",
    "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM words WHERE id = 1; INSERT INTO checked VALUES (1); COMMIT",
    "BEGIN; INSERT INTO ranged VALUES (2, 'no key'); INSERT INTO ranged VALUES (12, 'no key'); COMMIT",
    "BEGIN; UPDATE words SET s = s WHERE length(s) = 99; INSERT INTO checked VALUES (1); COMMIT",
    "BEGIN; INSERT INTO checked (n) SELECT length(slug(s)) FROM words WHERE id = 1; SELECT 1; COMMIT",
    "BEGIN; DECLARE c CURSOR FOR SELECT slug(s) FROM words; FETCH c; FETCH c; FETCH ALL c; COMMIT",
    "BEGIN; INSERT INTO words VALUES ($key, 'w$key') ON CONFLICT (id) DO UPDATE SET s = excluded.s; SELECT 1; COMMIT",
    "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; SELECT 2; "
    "UPDATE words SET s = md5(s) WHERE id = 3; SELECT 3; COMMIT",
]


def run_client(key, script):
    """Returns its errors."""
    errors = set()
    with closing(psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="old")) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        while not ended.is_set() and not errors:
            for statement in script.replace("$key", str(key)).split("; "):
                try:
                    cursor.execute(statement)
                except psycopg2.Error as error:
                    errors.add(f"{script}\n    {statement}: {error.pgcode} {error}")
                    break
                time.sleep(PAUSE_SECONDS)
    return errors


def logged(event):
    return node.log.read_text().count(event)


with Cluster(sys.argv[1], 1, PATIENT) as cluster, ThreadPoolExecutor(len(CLIENTS)) as threads:
    node, ended = cluster.nodes[0], threading.Event()
    with tarfile.open(Path(__file__).with_name("testdata") / "editions.tar.xz") as archive:
        archive.extractall(cluster.directory)
    must_run(node, "cairn backup restore --address $address --from backup")
    clients = [threads.submit(run_client, key, script) for key, script in enumerate(CLIENTS, 100)]
    try:
        assert logged("sql.index_rebuilt") < REBUILT, "the clients have come too late"
        wait_until(lambda: logged("sql.index_rebuilt") >= REBUILT and logged("sqlstate=23505"), "all is rebuilt")
    finally:
        ended.set()
    failures = [error for client in clients for error in client.result()]
    assert not failures, "\n".join(failures)
    for table in "words", "ranged_1", "ranged_2":
        must_run(node, f"cairn check --address $address --database old {table}")
