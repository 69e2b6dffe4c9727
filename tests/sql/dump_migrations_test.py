"""pg_dump runs beside random migrations. Each dump must restore to a state that the database had."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-cluster: default
import random
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg2
from cluster import by_tier
from shared_cluster import shared_cluster

TABLES = "a", "b", "c"
# Each step is a transaction. {t} is a table, and {n} a number that is never used again.
MIGRATIONS = [
    ["ALTER TABLE {t} ADD w bigint", "UPDATE {t} SET w = v + 1", "ALTER TABLE {t} DROP v",
     "ALTER TABLE {t} RENAME w TO v"],
    ["CREATE TABLE s{n} (id serial PRIMARY KEY, v int)", "INSERT INTO s{n} (v) SELECT v + 1 FROM {t} ORDER BY id",
     "ALTER TABLE {t} RENAME TO old; ALTER TABLE s{n} RENAME TO {t}", "DROP TABLE old"],
    ["ALTER TABLE {t} ALTER v TYPE numeric USING v + 1"],
    ["TRUNCATE {t} RESTART IDENTITY", "INSERT INTO {t} (v) SELECT {n} FROM generate_series(1, 50)"],
    ["CREATE INDEX i{n} ON {t} (v)", "COMMENT ON TABLE {t} IS '{n}'"],
    ["CREATE TYPE e AS ENUM ('x'); ALTER TABLE {t} ADD m e DEFAULT 'x'", "ALTER TYPE e RENAME VALUE 'x' TO 'y'",
     "DROP TYPE e CASCADE"],
    ["CREATE TABLE p{n} PARTITION OF parted FOR VALUES IN ({n}); INSERT INTO parted VALUES ({n})",
     "ALTER TABLE parted DETACH PARTITION p{n}", "DROP TABLE p{n}"],
]


def connect(port, database):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname=database,
                                  options="-c search_path=app")
    connection.autocommit = True
    return connection.cursor()


def state_of(cursor):
    cursor.execute("SELECT relname, relkind, obj_description(oid) FROM pg_class "
                   "WHERE relnamespace = 'app'::regnamespace ORDER BY 1")
    state = cursor.fetchall()
    for name in [name for name, kind, _ in state if kind in "rp"]:
        cursor.execute(f"SELECT * FROM {name} ORDER BY 1")
        state.append(([column.name for column in cursor.description], cursor.fetchall()))
    return repr(state)


def migrate(cursor, choice, states, stop):
    while not stop.is_set():
        names = {"t": choice.choice(TABLES), "n": len(states)}
        for step in choice.choice(MIGRATIONS):
            cursor.execute(step.format(**names))
            states.append(state_of(cursor))


def tool(name, port, database, *arguments):
    subprocess.run([name, "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", "-d", database, *arguments], check=True)


def main(cluster):
    ports, choice = [node.port for node in cluster.nodes], random.Random(1)
    source = connect(ports[0], "cairn")
    source.execute("CREATE DATABASE restored")
    source.execute("CREATE SCHEMA app; CREATE TABLE parted (id int) PARTITION BY LIST (id)")
    for name in TABLES:
        source.execute(f"CREATE TABLE {name} (id serial PRIMARY KEY, v int); "
                       f"INSERT INTO {name} (v) SELECT generate_series(1, 50)")
    target, states = connect(ports[1], "restored"), [state_of(source)]
    for number in range(by_tier(6, 100)):
        path, stop, first = str(cluster.directory / f"dump{number}"), threading.Event(), len(states) - 1
        with ThreadPoolExecutor() as pool:
            migrations = pool.submit(migrate, source, choice, states, stop)
            try:
                tool("pg_dump", ports[number % 3], "cairn", "-Fd", "-f", path, "-j", str(1 + number % 2), "--no-sync")
            finally:
                stop.set()
            migrations.result()
        tool("pg_restore", ports[1], "restored", "--single-transaction", path)
        assert state_of(target) in states[first:], f"dump {number}: {state_of(target)}"
        for name in TABLES:  # its sequence is not behind its rows
            target.execute(f"INSERT INTO {name} DEFAULT VALUES")
        target.execute("DROP SCHEMA app CASCADE")
    print(f"{len(states)} states")


with shared_cluster(sys.argv[1]) as borrowed:
    main(borrowed)
