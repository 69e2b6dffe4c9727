#!/usr/bin/python3
"""The schema cairn shows a real cluster's nodes, partitions and locks, and the keys that a Redis client wrote."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from cluster import Cluster  # noqa: E402


def connect(port):
    connection = psycopg2.connect(host="127.0.0.1", port=port, dbname="cairn", user="test")
    connection.autocommit = True
    return connection.cursor()


def expect(cursor, query, expected):
    cursor.execute(query)
    rows = cursor.fetchall()
    assert rows == expected, f"{query}\ngave {rows}\nnot {expected}"


def check_map(cluster, cursor):
    nodes = [(node.address, "member", node.port == cluster.port) for node in cluster.nodes]
    expect(cursor, "SELECT address, membership, is_local FROM cairn.nodes ORDER BY 1", sorted(nodes))
    expect(cursor, "SELECT internal, partitions FROM cairn.tables WHERE name = 'default'", [(False, 16)])
    expect(cursor, "SELECT count(*), min(cardinality(replicas)) FROM cairn.partitions "
                   "WHERE table_name = 'default' AND replicas <@ ARRAY(SELECT id FROM cairn.nodes)", [(16, 3)])


def check_locks(cluster, cursor):
    holder = connect(cluster.nodes[1].port)
    holder.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    holder.execute("BEGIN; SELECT * FROM t FOR UPDATE")
    expect(cursor, "SELECT n.address, granted FROM cairn.locks l JOIN cairn.nodes n ON n.id = l.node "
                   "WHERE mode LIKE '%update'", [(cluster.nodes[1].address, True)])
    holder.execute("COMMIT")


def check_sizes_and_temporary_schemas(cluster, cursor):
    cursor.execute("CREATE TABLE sized AS SELECT i FROM generate_series(1, 1000) i; CREATE INDEX ON sized (i)")
    cursor.execute("ANALYZE sized")
    expect(cursor, "SELECT pg_table_size('sized') > 4000, pg_indexes_size('sized') > 4000, "
                   "pg_database_size('cairn') >= pg_total_relation_size('sized')", [(True, True, True)])
    other = connect(cluster.port)
    for session in (cursor, other):
        session.execute("CREATE TEMPORARY TABLE scratch (i int)")
    expect(other, "SELECT relnamespace = pg_my_temp_schema(), pg_is_other_temp_schema(relnamespace) FROM pg_class "
                  "WHERE relname = 'scratch' ORDER BY 1", [(False, True), (True, False)])


def check_entries(cluster, cursor):
    commands = ["MSET " + " ".join(f"n:{i} {i}" for i in range(1000)), "HSET user:1 name Ada", "SADD tags a",
                'SET empty ""', r'SET binary "\xff"']
    subprocess.run(["redis-cli", "-p", str(cluster.port)], input="\n".join(commands), text=True, check=True,
                   stdout=subprocess.DEVNULL)
    expect(cursor, "SELECT count(DISTINCT key), sum(value::int) FROM cairn.entries('default', 'n:*')", [(1000, 499500)])
    expect(cursor, "SELECT key, type, value, members, value_bytes::text FROM cairn.entries('default') "
                   "WHERE key NOT LIKE 'n:%' ORDER BY key",
           [("binary", "string", None, None, r"\xff"), ("empty", "string", "", None, r"\x"),
            ("tags", "set", None, ["a"], None), ("user:1", "hash", None, {"name": "Ada"}, None)])
    try:
        cursor.execute("SELECT * FROM cairn.entries('missing')")
    except psycopg2.errors.UndefinedTable:
        return
    raise AssertionError("a missing table was read")


def main():
    with Cluster(sys.argv[1], nodes=3) as cluster:
        cursor = connect(cluster.port)
        for check in (check_map, check_locks, check_sizes_and_temporary_schemas, check_entries):
            check(cluster, cursor)


if __name__ == "__main__":
    main()
