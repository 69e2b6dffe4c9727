#!/usr/bin/python3
"""Each query of shapes.py gets PostgreSQL's answer, and reads few rows for it."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys

from cluster import Cluster
from recording import RecordedPostgres, opens_session, recorded
from shapes import CATALOG_SHAPES, SHAPES, connect, many_tables, schema
from statements_test import is_ordered


def rows_of(connection, shape, prefix=""):
    result = connection.pgconn.exec_params((prefix + shape.sql).encode(), shape.parameters)
    assert not result.error_message, (shape.name, result.error_message)
    return [[result.get_value(row, column) for column in range(result.nfields)] for row in range(result.ntuples)]


@recorded
def answer_to(connection, sql, shape):
    rows = rows_of(connection, shape)
    return len(rows) if shape.any_rows else rows if is_ordered(sql) else sorted(rows, key=repr)


@recorded
def execute(connection, sql):
    connection.execute(sql)


def rows_read(plan):
    own = plan.get("Rows Read", plan["Actual Rows"] * plan["Actual Loops"]) if "Alias" in plan else 0
    return own + sum(rows_read(child) for child in plan.get("Plans", []))


def check(shape, postgres, cairn):
    expected, got = answer_to(postgres, shape.sql, shape), answer_to(cairn, shape.sql, shape)
    assert expected, shape.name
    if expected != got:
        print(f"{shape.name}:\n  PostgreSQL: {expected}\n  Cairn:      {got}")
        return False
    count = rows_read(json.loads(rows_of(cairn, shape, "EXPLAIN (ANALYZE, FORMAT JSON) ")[0][0])[0]["Plan"])
    if count > shape.rows_max:
        plan = b"\n".join(row[0] for row in rows_of(cairn, shape, "EXPLAIN ANALYZE "))
        print(f"{shape.name}: read {count} rows\n{plan.decode()}")
    return count <= shape.rows_max


def main():
    with RecordedPostgres() as oracle, Cluster(sys.argv[1], aged=False) as cluster:
        postgres, cairn = opens_session(connect)(oracle.port), connect(cluster.port)
        for sql in schema(10000) + many_tables(60):
            execute(postgres, sql)
            cairn.execute(sql)
        cairn.execute("SET cairn.distribute = 'never'")  # workers do not report the rows they read
        passed = [check(shape, postgres, cairn) for shape in SHAPES + CATALOG_SHAPES]
    sys.exit(not all(passed))


if __name__ == "__main__":
    main()
