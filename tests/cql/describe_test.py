#!/usr/bin/python3
"""DESCRIBE gives statements that make the same schema again, and drivers work with a node that says it is 4.0."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

from cassandra import InvalidRequest
from cluster import Cluster
from cql_client import KEYSPACE, connect, fails, same

SCHEMA = [
    KEYSPACE.format('"Shop"'),
    'USE "Shop"',
    'CREATE TYPE "order" (n int, "true" text)',
    'CREATE TYPE "list" (o frozen<"order">)',
    'CREATE TYPE a (l frozen<"list">)',
    "CREATE TABLE plain (k int PRIMARY KEY, v text)",
    "CREATE TABLE counts (k int PRIMARY KEY, n counter) WITH comment = '1'",
    """CREATE TABLE wide (p int, "Q" text, c int, d int, s int STATIC, "select" a, m map<text, frozen<list<int>>>,
       t tuple<int, text>, f frozen<set<int>>, "a""b" text, PRIMARY KEY ((p, "Q"), c, d))
       WITH CLUSTERING ORDER BY (c DESC, d ASC) AND comment = 'it''s' AND default_time_to_live = 60
       AND speculative_retry = '99p' AND bloom_filter_fp_chance = 0.1 AND compaction = {'class': 'X', 'n': 1}""",
    "CREATE INDEX by_keys ON wide (keys(m))",
    "CREATE INDEX by_set ON wide (full(f))",
    """CREATE CUSTOM INDEX by_text ON wide ("a""b") USING 'sai' WITH OPTIONS = {'case_sensitive': 'false'}""",
    "CREATE CUSTOM INDEX by_d ON wide (d) USING 'sai'",
    "CREATE MATERIALIZED VIEW by_v AS SELECT k, v FROM plain WHERE v IS NOT NULL AND k > 5 PRIMARY KEY (v, k) "
    "WITH CLUSTERING ORDER BY (k DESC) AND comment = 'c'",
]
PLAIN = 'CREATE TABLE "Shop".plain (\n    k int PRIMARY KEY,\n    v text\n);'


def names(text):
    return [row[2] for row in session.execute(text)]


def statements(text):
    return [row[3] for row in session.execute(text)]


def system_schema():
    return [{name: value for name, value in zip(rows.column_names, row) if not name.endswith("id")}
            for table in ("keyspaces", "types", "tables", "columns", "indexes", "views")
            for rows in [session.execute(f"SELECT * FROM system_schema.{table}")] for row in rows]


with Cluster(sys.argv[1], 1, aged=False) as cluster:
    node = cluster.nodes[0]
    session = connect(node)
    fails(InvalidRequest, "no current keyspace", session.execute, "DESCRIBE TABLE plain")
    fails(InvalidRequest, "'plain' not found in keyspaces", session.execute, "DESCRIBE plain")
    assert "peers" in names("DESCRIBE TABLES") and "peers" in names("DESCRIBE FULL SCHEMA")
    for text in SCHEMA:
        session.execute(text)
    everything = ['"Shop"', '"order"', "list", "a", "counts", "plain", "by_v", "wide", "by_keys", "by_set", "by_text",
                  "by_d"]
    for text, expected in (
            ("KEYSPACES", ['"Shop"', "system", "system_schema"]), ("TABLES", ["counts", "plain", "wide"]),
            ("TYPES", everything[1:4]), ("FUNCTIONS", []), ("AGGREGATES", []), ("ONLY KEYSPACE", ['"Shop"']),
            ("SCHEMA", everything), ("KEYSPACE", everything), ('"Shop"', everything), ("plain", ["plain", "by_v"]),
            ("by_set", ["by_set"]), ('INDEX "Shop".by_d', ["by_d"]), ("MATERIALIZED VIEW by_v", ["by_v"]),
            ("TYPE a", ["a"]), ("TABLE system.local", ["local"])):
        same(names(f"DESC {text};"), expected)
    same(statements("DESCRIBE TABLE plain")[0], PLAIN)
    same(statements(session.prepare("DESCRIBE plain"))[0], PLAIN)
    same(list(session.execute("DESCRIBE CLUSTER")), [("Cairn", "Murmur3Partitioner", "SimpleSnitch")])
    for words, text in (("Table 'by_v' not found", "TABLE by_v"), ("'none' not found in keyspace 'Shop'", "none"),
                        ("WITH INTERNALS", "SCHEMA WITH INTERNALS"), ("user function", "FUNCTION f"),
                        ("'none' not found in keyspaces", "KEYSPACE none")):
        fails(InvalidRequest, words, session.execute, f"DESCRIBE {text}")
    script, before = statements("DESCRIBE SCHEMA"), system_schema()
    session.execute("USE system")
    session.execute('DROP KEYSPACE "Shop"')
    for text in script:
        session.execute(text)
    same((statements("DESCRIBE SCHEMA"), system_schema()), (script, before))

    same(session.execute("SELECT release_version FROM system.local").one(), ("3.11.0",))
    fails(InvalidRequest, "does not exist", session.execute, "SELECT * FROM system_virtual_schema.tables")
    session.cluster.shutdown()
    subprocess.run([node.binary, "settings", "set", "cassandra-version", "4", "--address", node.address], check=True)
    session = connect(node)
    same(session.execute("SELECT release_version FROM system.local").one(), ("4.0.0",))
    for table in "keyspaces", "tables", "columns":
        same(list(session.execute(f"SELECT * FROM system_virtual_schema.{table}")), [])
    same(sorted(session.cluster.metadata.keyspaces["Shop"].tables), ["counts", "plain", "wide"])
    same(system_schema(), before)
    session.cluster.shutdown()
