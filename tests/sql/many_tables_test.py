"""DDL beside thousands of tables: its CPU time, nodes that follow the schema log or fall behind it, and cached plans.

A number as the second argument is how many tables to make.
"""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as it would take a minute or more
import sys
from pathlib import Path

import psycopg2
from cluster import Cluster
from statements import ONE_SHARD

TABLES = int(sys.argv[2]) if len(sys.argv) > 2 else 3000
ROUNDS = 30


def connect(node):
    connection = psycopg2.connect(host="127.0.0.1", port=node.port, user="u", dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def rows(cursor, query):
    cursor.execute(query)
    return cursor.fetchall()


def sqlstate(cursor, statement):
    try:
        cursor.execute(statement)
    except psycopg2.Error as error:
        return error.pgcode
    return None


def create(name):
    return (f"CREATE TABLE {name} (id serial PRIMARY KEY, parent int REFERENCES parent, v int CHECK (v > 0));"
            f"CREATE INDEX ON {name} (v);")


def loop_ms(cluster):
    """The CPU time of the nodes' threads, without those of RocksDB, which compacts when it likes."""
    tasks = [task for node in cluster.nodes for task in Path(f"/proc/{node.process.pid}/task").iterdir()]
    return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks
               if not (task / "comm").read_text().startswith("rocksdb")) / 1e6


def costs(cluster, here, there):
    """CPU milliseconds for each kind of DDL and a statement on another node after it. The least of three tries."""
    steps = {"create": lambda n: create(f"m{n}"),
             "alter": lambda n: f"ALTER TABLE m{n} ADD w int UNIQUE; ALTER TABLE m{n} RENAME TO r{n}",
             "drop": lambda n: f"DROP TABLE r{n}"}
    least = {}
    for _ in range(3):
        for step, statement in steps.items():
            before = loop_ms(cluster)
            for n in range(ROUNDS):
                here.execute(statement(n))
                there.execute("SELECT * FROM parents")
            least[step] = min(least.get(step, 1e9), (loop_ms(cluster) - before) / ROUNDS)
    return least


def plans_made(node):
    return node.metric("cairn_sql_plans_total")


def test_plans_stay_until_what_they_found_changes(cluster, here, there):
    here.execute("CREATE SCHEMA first; CREATE TYPE mood AS ENUM ('low');"
                 "CREATE TABLE kept (id int PRIMARY KEY, m mood); INSERT INTO kept VALUES (1, 'low')")
    there.execute("SET search_path = first, public")
    query = "SELECT m FROM kept WHERE id = 1"
    for _ in range(3):
        assert rows(there, query) == [("low",)]
    before = plans_made(cluster.nodes[1])
    for n in range(5):
        here.execute(f"CREATE TABLE first.unrelated{n} ()")
        assert rows(there, query) == [("low",)]
    assert 0 < before == plans_made(cluster.nodes[1])
    here.execute("ALTER TYPE mood RENAME VALUE 'low' TO 'calm'")
    assert rows(there, query) == [("calm",)]
    here.execute("CREATE VIEW first.kept AS SELECT 1 AS id, 'shadow' AS m")
    assert rows(there, query) == [("shadow",)]
    assert plans_made(cluster.nodes[1]) > before
    there.execute("RESET search_path")


def test_the_cost_does_not_grow(cluster, here, there):
    early = costs(cluster, here, there)
    for first in range(0, TABLES, 100):
        here.execute("".join(create(f"t{n}") for n in range(first, first + 100)))
    assert rows(there, f"SELECT * FROM t{TABLES - 1}") == []  # it is further behind than the log reaches
    late = costs(cluster, here, there)
    for step in early:
        print(f"{step}: {early[step]:.2f} ms at first, {late[step]:.2f} ms beside {TABLES} tables")
    assert all(late[step] < 3 * early[step] for step in early)


def test_a_parent_knows_all_its_children(here, there):
    here.execute(f"INSERT INTO parent VALUES (1); INSERT INTO t{TABLES - 1} (parent) VALUES (1)")
    assert sqlstate(there, "TRUNCATE parent") == "0A000"
    assert sqlstate(there, "DROP TABLE parent") == "2BP01"
    here.execute("CREATE TABLE small (id int PRIMARY KEY); INSERT INTO small VALUES (1);"
                 + "".join(f"CREATE TABLE c{n} (id int REFERENCES small);" for n in range(70)))
    here.execute("DROP TABLE c0, c1, c2, c3, c4, c5, c6, c7; CREATE TABLE c0 (id int REFERENCES small)")
    for child in "c0", "c8", "c69":
        here.execute(f"INSERT INTO {child} VALUES (1)")
        assert sqlstate(there, "DELETE FROM small") == "23503"
        here.execute(f"DELETE FROM {child}")
    there.execute("DELETE FROM small")


def test_a_commit_that_is_larger_than_the_log(here, there):
    here.execute("DROP TABLE " + ", ".join(f"t{n}" for n in range(600)) + "; CREATE TABLE t0 (other text)")
    assert sqlstate(there, "SELECT * FROM t599") == sqlstate(there, "SELECT nextval('t599_id_seq')") == "42P01"
    assert rows(there, "SELECT other FROM t0") == rows(there, "SELECT v FROM t600") == []


def test_dependents_are_found_whatever_their_names(here, there):
    for name in "plain", "two words-2", "it's \"Odd\"\\", "+-+", "é" * 31, "a " + "b" * 61:
        quoted = '"' + name.replace('"', '""') + '"'
        here.execute(f"CREATE SEQUENCE {quoted}; CREATE TABLE takes (n int DEFAULT nextval(%s))", [quoted])
        assert sqlstate(there, f"DROP SEQUENCE {quoted}") == "2BP01", name
        there.execute(f"ALTER SEQUENCE {quoted} RENAME TO renamed")
        assert rows(here, "INSERT INTO takes DEFAULT VALUES RETURNING n") == [(1,)]
        here.execute("DROP TABLE takes; DROP SEQUENCE renamed")


# An aged cluster would split the catalog into many partitions, whose heartbeats count as CPU time too.
with Cluster(sys.argv[1], 2, ONE_SHARD, aged=False) as cluster:
    here, there = connect(cluster.nodes[0]), connect(cluster.nodes[1])
    here.execute("CREATE TABLE parent (id int PRIMARY KEY); CREATE VIEW parents AS SELECT * FROM parent")
    test_dependents_are_found_whatever_their_names(here, there)
    test_the_cost_does_not_grow(cluster, here, there)
    test_plans_stay_until_what_they_found_changes(cluster, here, there)
    test_a_parent_knows_all_its_children(here, there)
    test_a_commit_that_is_larger_than_the_log(here, there)
