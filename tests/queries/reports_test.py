#!/usr/bin/python3
"""Large queries on three nodes, over tables and over Parquet: PostgreSQL's answers, and few rows on the way to them."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it counts the rows that flow in each plan
import json
import os
import random
import sys

from cluster import Cluster, is_sanitized, wait_until
from oracle import ask, connect, read, report
from recording import RecordedPostgres

TABLES = {  # the rows, and Cairn's options
    "land": ("SELECT i AS id, i % 5 AS zone FROM generate_series(0, 19) i", "replicas = 'all'"),
    "shop": ("SELECT i AS id, i % 20 AS land FROM generate_series(0, 199) i", "partitions = 3"),
    "item": ("SELECT i AS id, 'kind ' || i * 7 % 100 AS kind, i % 20 AS land, i % 47 AS size "
             "FROM generate_series(-50, 2449) i", "partitions = 3"),
    "sale": ("SELECT i AS id, nullif(i * 7919 % 2399 - 50, 7) AS item, i % 199 AS shop, "
             "nullif(i * 31 % 101, 3)::numeric AS amount, date '2020-01-01' + i % 1009 AS day "
             "FROM generate_series(1, 24000) i", "partitions = 3"),
}
FEW = "i.kind = 'kind 14'"
CHEAP = "SELECT count(*), sum(s.amount) FROM sale s JOIN item i ON i.id = s.item WHERE "
# A query, and the most rows that its joins and exchanges may give together.
REPORTS = [
    ("SELECT count(*) FROM sale s, shop p, item i, land a, land b WHERE s.shop = p.id AND s.item = i.id "
     "AND p.land = a.id AND i.land = b.id AND a.zone = 1 AND b.zone = 2", 9000),
    (CHEAP + "(i.size < 2 AND s.amount > 50) OR (i.size > 45 AND s.amount < 40)", 2000),
    (CHEAP + "i.size < 9 AND s.amount < (SELECT 0.5 * avg(amount) FROM sale WHERE item = i.id)", 12000),
    (f"SELECT count(*) FROM item i WHERE {FEW} AND NOT EXISTS (SELECT FROM sale s WHERE s.item = i.id "
     "AND s.shop <> i.size AND s.amount > 5)", 1500),
    ("SELECT i.id, count(s.amount), avg(s.amount) FROM item i LEFT JOIN sale s ON s.item = i.id GROUP BY 1", 22000),
    (CHEAP + f"{FEW} AND s.shop NOT IN (SELECT id FROM shop WHERE land = 3)", 1000),
    (CHEAP + "s.day < date '2021-01-01' + interval '1 month' AND timestamp '2020-03-01' <= s.day", None),
    ("SELECT count(DISTINCT item) FROM sale", 8000),
    ("SELECT shop % 3, count(DISTINCT amount) FROM sale GROUP BY 1", 1000),
    ("SELECT shop, shop - 1, 'a' || shop, 7, count(*), sum(shop - 1) FROM sale GROUP BY 1, 2, 3, 4", 1000),
]


def random_report(rng):
    """Some of the tables, with links that may form chains of equal columns, and cycles."""
    tables, conditions = ["sale s", "item i"], ["s.item = i.id"]
    for table, links in [("shop p", ["s.shop = p.id"]), ("item j", ["j.id = s.item", "j.id = i.id", "j.id = s.shop"]),
                         ("land a", ["a.id = i.land"]),
                         ("sale t", ["t.id = s.id", "t.id = i.id AND t.shop >= s.shop"])]:
        if rng.random() < 0.6:
            tables.append(table)
            conditions.append(rng.choice(links))
    filters = {"i": [FEW, "i.size < 5", "(i.size = 3 AND s.shop < 9 OR i.land = 4 AND s.amount > 90)",
                     "s.amount = (SELECT max(amount) FROM sale WHERE item = i.id AND shop < 20)",
                     "40 < (SELECT min(amount * 2) FROM sale WHERE item = s.item AND shop = s.shop)",
                     "i.size > (SELECT avg(size) FROM item)"],
               "p": ["p.land = i.land", "p.land < 2"], "j": ["j.size > 40", "j.land = i.land"], "a": ["a.zone = 2"],
               "t": ["t.day >= timestamp '2022-06-01'"]}
    conditions += [text for table in tables[1:] for text in filters[table[-1]] if rng.random() < 0.3]
    rng.shuffle(conditions)
    return (f"SELECT i.land, count(*), sum(s.amount) FROM {', '.join(rng.sample(tables, len(tables)))} "
            f"WHERE {' AND '.join(conditions)} GROUP BY 1")


def must(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, (sql, answer)
    return answer.rows


def operators(plan):
    yield plan
    for below in plan.get("Plans", []):
        yield from operators(below)


def explained(cairn, sql, options):
    text = must(cairn, f"EXPLAIN ({options}FORMAT json) {sql}")[0][0]
    return list(operators(json.loads(text)[0]["Plan"]))


def rows_on_the_way(cairn, sql):
    return sum(plan["Actual Rows"] * plan["Actual Loops"] for plan in explained(cairn, sql, "ANALYZE, ")
               if any(word in plan["Node Type"] for word in ("Join", "Shuffle", "Broadcast", "Gather")))


def check_estimates_of_files(cairn):
    """Texts and dates have no bounds that would tell."""
    sql = (f"SELECT * FROM sale s JOIN item i ON i.id = s.item WHERE {FEW} "
           "AND s.day >= '2021-01-01' AND s.day < '2022-01-01'")
    estimate, actual = explained(cairn, sql, "")[0]["Plan Rows"], len(must(cairn, sql))
    assert actual / 2 < estimate < actual * 2, (estimate, actual)


def main():
    rng, failures = random.Random(int(os.environ.get("SEED", 1))), 0
    with RecordedPostgres(["fsync=off", "jit=off"]) as oracle, Cluster(sys.argv[1], 3, aged=False) as cluster:
        postgres, cairn = connect(oracle.port), connect(cluster.port)
        cluster.nodes[0].http("PUT", "/webhdfs/v1/lake?op=MKDIRS")
        must(cairn, "CREATE SCHEMA files; SET cairn.cache_tables = always")
        for table, (rows, placement) in TABLES.items():
            must(postgres, f"CREATE TABLE {table} AS {rows}; ANALYZE {table}")
            types = read(postgres, "SELECT attname || ' ' || format_type(atttypid, NULL) FROM pg_attribute "
                                   f"WHERE attrelid = '{table}'::regclass AND attnum > 0 ORDER BY attnum")
            must(cairn, f"CREATE TABLE {table} ({', '.join(row[0] for row in types)}, PRIMARY KEY (id)) "
                        f"WITH ({placement})")
            must(cairn, f"INSERT INTO {table} {rows}")
            must(cairn, f"COPY ({rows.replace('::numeric', '::numeric(9)')}) TO '/lake/{table}.parquet'")
            must(cairn, f"CREATE VIEW files.{table} AS SELECT * FROM read_parquet('/lake/{table}.parquet')")
        must(postgres, "CREATE INDEX ON sale (item)")
        must(cairn, "ANALYZE")
        queries = REPORTS + [(random_report(rng), None) for _ in range(int(os.environ.get("QUERIES", 8)))]
        for sql, rows_max in queries:
            expected = ask(postgres, sql, False)
            assert expected.sqlstate is None, (sql, expected)
            for schema, memory in (("public", "512MB"), ("files", "512MB"), ("public", "256kB")):
                must(cairn, f"SET search_path = {schema}; SET cairn.statement_memory = '{memory}'")
                got = ask(cairn, sql, False)
                if (got.sqlstate, got.rows) != (None, expected.rows) and (got.sqlstate, memory) != ("53200", "256kB"):
                    report(f"-- {schema}, {memory}\n{sql}", expected, got)
                    failures += 1
                if rows_max is not None and memory == "512MB" and not is_sanitized(cluster.binary):
                    # It may take several runs, as a producer does not wait long for the keys of a slow consumer.
                    # With a sanitizer, the consumer may be too slow every time.
                    wait_until(lambda: rows_on_the_way(cairn, sql) <= rows_max, f"few rows flow in {schema}: {sql}")
        must(cairn, "SET search_path = files")
        check_estimates_of_files(cairn)
    sys.exit(failures != 0)


main()
