#!/usr/bin/python3
"""Views over files that 0.2.0 has stored keep their types and rows, also when the files change."""
# SPDX-License-Identifier: Apache-2.0
# test-build: release faults_preload
# test-sanitizer: no, as its runtime refuses to start behind another preloaded library
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / area) for area in ("upgrade", "jobs")]
from cluster import Node, wait_until  # noqa: E402
from old_directory import opened, record_if_asked  # noqa: E402
from sql_client import Sql  # noqa: E402

HEADER = "code,ratio,at,flag,n\n"
QUERIES = {"whole": "SELECT * FROM read_csv('/old/a.csv')",
           "computed": "WITH f AS (SELECT * FROM read_csv('/old/a.csv')) "
                       "SELECT code + ratio AS sum, date_trunc('day', at) AS day, flag AS renamed FROM f"}
VIEWS = [name + suffix for name in QUERIES for suffix in ("", "_stored")]


def contents(sql: Sql) -> list[list]:
    for name in QUERIES:
        sql.rows(f"REFRESH MATERIALIZED VIEW {name}_stored")
    return [[sql.columns(view), sql.one(f"SELECT string_agg(v::text, ' ') FROM {view} v")] for view in VIEWS]


def fill(node: Node) -> list[list]:
    sql = Sql(node)
    sql.put("/old/a.csv", HEADER + "1E5,1e-3,2024-01-01T10:00:00.123456789Z,x,1\n")
    for name, query in QUERIES.items():
        sql.rows(f"CREATE VIEW {name} AS {query}; CREATE MATERIALIZED VIEW {name}_stored AS {query}")
    return contents(sql)


def main() -> None:
    record_if_asked("file_views", fill)
    with opened("file_views") as (node, before):
        wait_until(lambda: node.status().get("cluster_version", 0) >= 6, "the cluster version has risen")
        node.wait_ready()
        sql = Sql(node)
        assert "code text" in sql.columns("read_csv('/old/a.csv')")
        assert contents(sql) == before, (contents(sql), before)
        sql.put("/old/a.csv", HEADER + "7,1e-3,2024-01-01T10:00:00Z,TRUE,\n")
        for (columns, rows), (old_columns, _) in zip(contents(sql), before):
            assert columns == old_columns and "TRUE" in rows, (columns, rows)
        sql.put("/old/a.csv", HEADER + "7,2,2024-01-01T10:00:00Z,x,1.5\n")
        sql.fails("TABLE whole", "22P02", 'line 2: column "n"')
        assert sql.columns("computed") == before[2][0] and sql.one("SELECT sum FROM computed") == 9


main()
