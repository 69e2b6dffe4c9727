#!/usr/bin/python3
"""What sqlx and postgres_fdw read from EXPLAIN is there."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it asserts plans
# test-postgres: live, its postgres_fdw reads from Cairn
import sys

import psycopg2
from cluster import Cluster
from postgres import Postgres


def cursor_of(port):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def missing_outputs(plan):
    """As sqlx finds the columns that an outer join may leave NULL."""
    kind = plan.get("Join Type")
    found = set(plan.get("Output", ())) if kind == "Full" or plan.get("Parent Relationship") == "Inner" else set()
    return found.union(*(missing_outputs(child) for child in plan.get("Plans", ()) if kind in ("Left", "Right")))


with Cluster(sys.argv[1]) as cluster, Postgres() as postgres:
    cairn, peer = cursor_of(cluster.nodes[0].port), cursor_of(postgres.port)
    cairn.execute("CREATE TABLE a (id int PRIMARY KEY, x text NOT NULL); CREATE TABLE b (a int, y text NOT NULL)")
    cairn.execute("INSERT INTO a SELECT g, 'x' FROM generate_series(1, 500) g; INSERT INTO b VALUES (1, 'y'); ANALYZE")
    cairn.execute("EXPLAIN (VERBOSE, FORMAT JSON) SELECT x FROM a")
    assert cairn.fetchone()[0][0]["Plan"]["Output"] == "a.x"
    for join, nullable in [("INNER", []), ("LEFT", ["b.y"]), ("RIGHT", ["a.x"]), ("FULL", ["b.y", "a.x"])]:
        for computed in ("", ", $1 + 1"):
            cairn.execute(f"DEALLOCATE ALL; PREPARE s(int) AS SELECT y, x {computed} FROM a {join} JOIN b ON a = id")
            cairn.execute("EXPLAIN (VERBOSE, FORMAT JSON) EXECUTE s(NULL)")
            plan = cairn.fetchone()[0][0]["Plan"]
            assert plan["Output"][:2] == ["b.y", "a.x"] and len(plan["Output"]) == 2 + bool(computed), plan
            assert [name for name in plan["Output"][:2] if name in missing_outputs(plan)] == nullable, (join, plan)

    peer.execute(f"""CREATE EXTENSION postgres_fdw;
        CREATE SERVER cairn FOREIGN DATA WRAPPER postgres_fdw
            OPTIONS (host '127.0.0.1', port '{cluster.nodes[0].port}', dbname 'cairn', use_remote_estimate 'on');
        CREATE USER MAPPING FOR cairn SERVER cairn; IMPORT FOREIGN SCHEMA public FROM SERVER cairn INTO public""")
    peer.execute("EXPLAIN (FORMAT JSON) SELECT * FROM a")
    assert peer.fetchone()[0][0]["Plan"]["Plan Rows"] == 500
    peer.execute("SELECT x, y FROM a JOIN b ON a = id JOIN (VALUES (1), (2)) v (id) USING (id)")
    assert peer.fetchall() == [("x", "y")]
