#!/usr/bin/python3
"""The planner's estimates follow the data: ranges, skewed values, and changes that are spread over nodes."""
# SPDX-License-Identifier: Apache-2.0
import re
import sys

import psycopg2
from cluster import Cluster, wait_until

ROWS = 40_000


class Session:
    def __init__(self, node):
        connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
        connection.autocommit = True
        self.cursor = connection.cursor()

    def __call__(self, statement):
        self.cursor.execute(statement)
        return [row[0] for row in self.cursor.fetchall()] if self.cursor.description else None

    def estimate(self, query):
        return int(re.search(r"rows=(\d+)", self("EXPLAIN " + query)[0])[1])


def check_estimates(sql):
    for condition in ("true", "id <= 4000", "id BETWEEN 20000 AND 22000", "30000 < id", "state = 'done'",
                      "state = 'new'", "state <> 'done'", "state IN ('new', 'late')", "price < 100", "note IS NULL",
                      "day >= '2024-12-01'", "note >= 'note 8'", "batch = 77", "state = 'new' OR price > 900"):
        query = f"SELECT * FROM orders WHERE {condition}"
        estimate, actual = sql.estimate(query), len(sql(query))
        assert actual / 1.6 <= estimate <= actual * 1.6, f"{condition}: estimated {estimate} rows of {actual}"
    for column, actual in (("state", 3), ("batch", ROWS / 10), ("day", 366)):
        estimate = sql.estimate(f"SELECT {column} FROM orders GROUP BY 1")
        assert actual / 1.6 <= estimate <= actual * 1.6, f"{column}: estimated {estimate} values of {actual}"


def check_terms(sql):
    """Searches inside values, with an index and without, in a table that is read whole and in one that is sampled."""
    sql("""CREATE EXTENSION hstore;
           CREATE TABLE posts (id int PRIMARY KEY, tags text[], data jsonb, words tsvector, pairs hstore);
           CREATE INDEX ON posts USING gin (tags); CREATE INDEX ON posts USING gin (words)""")
    long = "a long tag, whose start is that of others "
    for first, last in (1, 1000), (1001, 10000):
        sql(f"""INSERT INTO posts SELECT g, CASE WHEN g % 5 > 0 THEN ARRAY['all', 't' || g % 4, '{long}' || g % 3] END,
                jsonb_build_object('kind', 'k' || g % 3, 'n', g, 'k' || g % 7, true),
                to_tsvector('simple', 'every w' || g % 10 || ' x' || g), hstore('colour', 'c' || g % 2)
                FROM generate_series({first}, {last}) g; ANALYZE posts""")
        for condition in ("tags @> '{all}'", "'{t1}' <@ tags", "tags && '{t1, t2}'", "'t3' = ANY (tags)",
                          f"tags @> ARRAY['{long}1']", "tags @> '{all, t1}'", "NOT tags @> '{t1}' OR tags IS NULL",
                          """data @> '{"kind": "k1"}'""", "data ? 'n'", "data ?| '{k1, k2}'",
                          """data @@ '$.kind == "k2"'""", "pairs @> 'colour => c1'", "words @@ 'every'",
                          "words @@ plainto_tsquery('simple', 'every w3')", "words @@ 'w1 | w2'", "words @@ 'ev:*'"):
            query = f"SELECT id FROM posts WHERE {condition}"
            estimate, actual = sql.estimate(query), len(sql(query))
            assert actual / 1.4 <= estimate <= actual * 1.4, f"{condition}: estimated {estimate} rows of {actual}"
        for condition in "tags @> '{none}'", """data @> '{"n": 77}'""", "words @@ 'x77 & every'":
            assert sql.estimate(f"SELECT id FROM posts WHERE {condition}") <= 5, condition


def check_plans(sql):
    def plan(state):
        return "\n".join(sql(f"EXPLAIN SELECT * FROM orders WHERE state = '{state}'"))

    assert "by_state" in plan("new"), plan("new")
    assert "by_state" not in plan("done"), plan("done")


def check_spread_changes(sessions):
    """No node changes enough to sample the table by itself."""
    def estimates():
        return [sql.estimate("SELECT * FROM orders WHERE price = -1") for sql in sessions]

    assert max(estimates()) < 100
    part = ROWS // 11
    for i, sql in enumerate(sessions):
        sql(f"UPDATE orders SET price = -1 WHERE id > {i * part} AND id <= {(i + 1) * part}")
    wait_until(lambda: max(estimates()) > 2 * part, "a node has sampled the table again")


def check_own_partitions(sql):
    """The rows from before the TRUNCATE lie among the new ones until they are collected."""
    sql("CREATE TABLE spread (id int PRIMARY KEY) WITH (partitions = 3)")
    sql("INSERT INTO spread SELECT generate_series(1, 3000)")
    sql("BEGIN; TRUNCATE spread; INSERT INTO spread SELECT generate_series(1, 1000); ANALYZE spread; COMMIT")
    assert sql.estimate("SELECT * FROM spread") == 1000
    assert 200 <= sql.estimate("SELECT * FROM spread WHERE id > 750") <= 300


with Cluster(sys.argv[1], 3, ("--split-keys", "30000")) as cluster:
    sessions = [Session(node) for node in cluster.nodes]
    sql = sessions[0]
    sql("CREATE TABLE orders (id int PRIMARY KEY, state text, price numeric, day date, note text, batch int)")
    sql("CREATE INDEX by_state ON orders (state)")
    for first in range(1, ROWS, 5000):
        sql(f"""INSERT INTO orders SELECT g, CASE g % 50 WHEN 7 THEN 'new' WHEN 8 THEN 'late' ELSE 'done' END,
                g * 7919 % 1000 + 0.5, date '2024-01-01' + g * 31 % 366,
                CASE WHEN g % 4 > 0 THEN 'note ' || g % 997 END, g / 10
                FROM generate_series({first}, {first + 4999}) g""")
    sql("ANALYZE")
    for session in sessions[:2]:
        check_estimates(session)
    check_plans(sql)
    check_terms(sql)
    check_spread_changes(sessions)
    check_own_partitions(sql)
