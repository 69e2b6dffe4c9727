"""Statements lock rows in the order of their keys, even if workers find them, so equal statements do not deadlock."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster
from oracle import ask, connect


def column(sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return [row[0] for row in answer.rows]


with Cluster(sys.argv[1], 3, aged=False) as cluster:
    connection = connect(cluster.port)
    column("CREATE TABLE t (id int PRIMARY KEY, n int) WITH (partitions = 6)")
    column("INSERT INTO t SELECT g, g % 100 FROM generate_series(1, 6000) g")
    column("ANALYZE t")
    assert "Gather" in " ".join(column("EXPLAIN DELETE FROM t WHERE n = 7"))
    for condition in ("n = 7", "n <> 7"):
        for statement in (f"UPDATE t SET n = n WHERE {condition} RETURNING id",
                          f"DELETE FROM t WHERE {condition} RETURNING id",
                          f"SELECT id FROM t WHERE {condition} FOR UPDATE"):
            orders = []
            for setting in ("never", "auto", "always"):
                column(f"BEGIN; SET LOCAL cairn.distribute = {setting}")
                orders.append(column(statement))
                column("ROLLBACK")
            assert orders[0] and orders[0] == orders[1] == orders[2], statement
