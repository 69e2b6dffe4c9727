#!/usr/bin/python3
"""A node is killed: a query under way fails and is never short, and a table that was only there holds up no other."""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cluster import Cluster, wait_until  # noqa: E402
from oracle import ask, connect  # noqa: E402

with Cluster(sys.argv[1], 3) as cluster:
    cairn = connect(cluster.port)
    for sql in ("CREATE TABLE kept (id int PRIMARY KEY) WITH (partitions = 6)",
                "CREATE TABLE fragile (id int PRIMARY KEY) WITH (partitions = 6, replicas = 1)",
                "INSERT INTO kept SELECT generate_series(1, 20000)"):
        assert ask(cairn, sql).sqlstate is None, sql
    leaders = ("SELECT count(DISTINCT leader) FROM cairn.placements JOIN cairn.partitions USING (table_name) "
               "GROUP BY name")
    wait_until(lambda: ask(cairn, leaders).rows == [("3",), ("3",)], "each node leads partitions of both tables")

    opened = ask(cairn, "BEGIN; DECLARE c CURSOR FOR SELECT repeat(id::text, 500) FROM kept WHERE id % 2 = 0; FETCH c")
    assert len(opened.rows) == 1
    cluster.nodes[2].kill()
    assert ask(cairn, "FETCH ALL c").sqlstate == "40001"
    ask(cairn, "ROLLBACK")
    wait_until(lambda: ask(cairn, "SELECT count(*) FROM kept").rows == [("20000",)], "the others answer")

    def reads_at_repeatable_read():
        ask(cairn, "ROLLBACK")
        return ask(cairn, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM kept").rows == [("20000",)]
    wait_until(reads_at_repeatable_read, "the unavailable table is left out of snapshots")
    assert ask(cairn, "SELECT * FROM fragile").sqlstate == "40001"
    ask(cairn, "ROLLBACK")
    assert ask(cairn, "DROP TABLE fragile").sqlstate is None
    cluster.nodes[2].start()
