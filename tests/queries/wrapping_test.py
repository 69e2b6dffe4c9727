#!/usr/bin/python3
"""Each query of shapes.py keeps its answer, and reads at most twice its rows, however it or its tables are wrapped."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import re
import sys

from cluster import Cluster, by_tier, is_distributed_test
from oracle import ask, connect
from reads import count_table_reads, run
from shapes import SHAPES, schema
from statements_test import is_ordered

TABLES = ["users", "orders", "jobs", "events"]
ROWS_IGNORED = 32  # the least that a scan fetches through an index
# Each is a schema in which a view of this query has the table's name.
TABLE_WRAPPERS = {
    "views": "SELECT * FROM public.{0}",
    "with_queries": "WITH w AS (SELECT * FROM public.{0}) SELECT * FROM w",
    "functions": "SELECT * FROM public.all_{0}(true)",
    "unused_joins": "SELECT t.* FROM public.{0} t LEFT JOIN public.users extra ON extra.id = t.id",
}
NEED_TABLES = {"LIMIT above a grouped join", "rows by ctid", "partitions' rows by ctid"}  # for a primary key or a ctid
# Their conditions could reveal a row, so they wait for the policy.
NOT_LEAKPROOF = {"LIKE $1", "a regular expression with a prefix", "a timestamp before now()",
                 "a date after a timestamp"}
# The entries that such a query passes over are not counted. A DELETE reads the same ones and no row, so they are.
FILTER_ENTRIES = {"a later key of an index"}


def create_wrappers(cairn):
    run(cairn, "CREATE ROLE reader; CREATE ROLE narrow")
    for table in TABLES:
        run(cairn, f"""CREATE FUNCTION all_{table}(wanted bool) RETURNS SETOF {table} LANGUAGE sql STABLE
                       AS 'SELECT * FROM public.{table} WHERE wanted';
                       GRANT SELECT ON {table} TO PUBLIC; ALTER TABLE {table} ENABLE ROW LEVEL SECURITY;
                       CREATE POLICY most ON {table} TO reader USING (id <> -1);
                       CREATE POLICY every ON {table} TO narrow USING (true)""")
    for name, query in TABLE_WRAPPERS.items():
        run(cairn, f"CREATE SCHEMA {name};" + ";".join(f"CREATE VIEW {name}.{t} AS {query.format(t)}" for t in TABLES))


def wrappings(cairn, shape, sql, literals):
    """Yields a name, and statements that give the query's rows."""
    types = [run(cairn, f"SELECT format_type({oid}, NULL)")[0][0] for _, oid in ask(cairn, sql).columns]
    names = ", ".join(f"c{i}" for i in range(len(types)))
    columns = ", ".join(f"c{i} {name}" for i, name in enumerate(types))
    yield "a view", [f"CREATE VIEW v ({names}) AS {sql}", "TABLE v"]
    yield "WITH", [f"WITH w AS ({sql}) TABLE w"]
    yield "a function", [f"CREATE FUNCTION f() RETURNS TABLE ({columns}) LANGUAGE sql STABLE AS $f${sql}$f$",
                         "SELECT * FROM f()"]
    yield "a cursor", [f"DECLARE c CURSOR FOR {sql}", "FETCH ALL c"]
    arguments = f"({', '.join(literals)})" if literals else ""
    yield "a prepared statement", [f"DEALLOCATE ALL; PREPARE p AS {shape.sql}", f"EXECUTE p{arguments}"]
    if shape.name not in NOT_LEAKPROOF:
        yield "tables with policies", ["SET LOCAL ROLE reader", sql]
    if shape.name not in NEED_TABLES:
        yield from ((name, [f"SET LOCAL search_path = {name}", sql]) for name in TABLE_WRAPPERS)
    plain = re.fullmatch(r"SELECT \* FROM (\w+)( \w)?\s+WHERE (.*)", sql, re.DOTALL)
    if plain and "LIMIT" not in sql:
        table, alias, condition = plain.groups("")
        if shape.name not in FILTER_ENTRIES:
            yield "DELETE", [f"DELETE FROM {table}{alias} WHERE {condition} RETURNING *"]
        if f"FROM {table}" not in condition:  # a policy can't read its own table
            using = re.sub(rf"\b{alias.strip() or table}\.", f"{table}.", condition)
            yield "a policy", [f"ALTER POLICY every ON {table} USING ({using})", "SET LOCAL ROLE narrow",
                               f"TABLE {table}"]


def count_failures(cairn, shape):
    def comparable(rows):
        return len(rows) if shape.any_rows else rows if is_ordered(sql) else sorted(rows, key=repr)

    literals = ["NULL" if value is None else f"'{value.decode()}'" for value in shape.parameters]
    sql = re.sub(r"\$(\d)", lambda match: literals[int(match[1]) - 1], shape.sql)
    plainly, expected = count_table_reads(cairn, sql)
    # Workers read on until they hear that the LIMIT is reached, so their count is a race. The plain run checks it.
    is_counted = not (is_distributed_test() and "LIMIT" in sql)
    failures = 0
    for name, statements in wrappings(cairn, shape, sql, literals):
        read, got = count_table_reads(cairn, "BEGIN", *statements, "ROLLBACK")
        assert comparable(got) == comparable(expected), (shape.name, name, got, expected)
        if is_counted and read > max(2 * plainly, ROWS_IGNORED):
            print(f"{shape.name}, in {name}: read {read} rows, and plainly {plainly}")
            failures += 1
    return failures


def main():
    failures = 0
    for orders in by_tier([10000], [10000, 50000]):
        with Cluster(sys.argv[1], aged=False) as cluster:  # it creates roles, and splits would change the counts
            cairn = connect(cluster.port)
            for sql in schema(orders):
                run(cairn, sql)
            create_wrappers(cairn)
            failures += sum(count_failures(cairn, shape) for shape in SHAPES)
    sys.exit(failures != 0)


if __name__ == "__main__":
    main()
