#!/usr/bin/python3
"""Views over files that cluster version 3 has stored keep their types and rows, also when the files change."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it builds an earlier release
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / area) for area in ("upgrade", "jobs")]
from cluster import Cluster, wait_until  # noqa: E402
from released import RELEASE_COMMITS, released_binary  # noqa: E402
from sql_client import Sql  # noqa: E402

HEADER = "code,ratio,at,flag,n\n"
QUERIES = {"whole": "SELECT * FROM read_csv('/old/a.csv')",
           "computed": "WITH f AS (SELECT * FROM read_csv('/old/a.csv')) "
                       "SELECT code + ratio AS sum, date_trunc('day', at) AS day, flag AS renamed FROM f"}
VIEWS = [name + suffix for name in QUERIES for suffix in ("", "_stored")]


def contents(sql: Sql) -> list[tuple]:
    for name in QUERIES:
        sql.rows(f"REFRESH MATERIALIZED VIEW {name}_stored")
    return [(sql.columns(view), sql.rows(f"TABLE {view}")) for view in VIEWS]


def main() -> None:
    with Cluster(released_binary(RELEASE_COMMITS[3])) as cluster:
        node = cluster.nodes[0]
        sql = Sql(node)
        sql.put("/old/a.csv", HEADER + "1E5,1e-3,2024-01-01T10:00:00.123456789Z,x,1\n")
        for name, query in QUERIES.items():
            sql.rows(f"CREATE VIEW {name} AS {query}; CREATE MATERIALIZED VIEW {name}_stored AS {query}")
        before = contents(sql)
        sql.connection.close()
        node.stop()
        node.binary = Path(sys.argv[1]).resolve()
        node.start()
        cluster.wait_healthy()
        sql = Sql(node)
        wait_until(lambda: "code text" in sql.columns("read_csv('/old/a.csv')"), "the cluster version has risen")
        assert contents(sql) == before
        sql.put("/old/a.csv", HEADER + "7,1e-3,2024-01-01T10:00:00Z,TRUE,\n")
        for (columns, rows), (old_columns, _) in zip(contents(sql), before):
            assert columns == old_columns and "TRUE" in rows[0], (columns, rows)
        sql.put("/old/a.csv", HEADER + "7,2,2024-01-01T10:00:00Z,x,1.5\n")
        sql.fails("TABLE whole", "22P02", 'line 2: column "n"')
        assert sql.columns("computed") == before[2][0] and sql.one("SELECT sum FROM computed") == 9


main()
