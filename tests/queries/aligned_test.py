#!/usr/bin/python3
"""Joins and groups on the first column of primary keys send no rows between workers, and give the answers of one
session that reads rows."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it asserts which plans are distributed
import sys

from cluster import Cluster
from oracle import ask, connect

SCHEMA = [
    "CREATE TABLE basket (id bigint PRIMARY KEY, kind int)",
    "CREATE TABLE line (basket int, number int, price int, PRIMARY KEY (basket, number))",
    "CREATE TABLE ledger (tenant int, id int, PRIMARY KEY (tenant, id))",
    "INSERT INTO basket SELECT g, g % 7 FROM generate_series(-500, 90000) g WHERE g % 3 <> 0",
    "INSERT INTO line SELECT g / 7, g % 7, g % 1001 FROM generate_series(0, 599999) g",  # two pieces
    "INSERT INTO ledger SELECT g % 3, g FROM generate_series(1, 30000) g",
    "ANALYZE",
    "SET enable_nestloop = off",
]
CHANGES = ["DELETE FROM basket WHERE id % 1000 = 1", "UPDATE line SET basket = -basket WHERE basket IN (5, 80000)"]
ALIGNED = [
    "SELECT count(*), count(id), count(l.basket), sum(kind * price) FROM basket b FULL JOIN line l ON b.id = l.basket",
    "SELECT count(*), sum(id) FROM basket b WHERE NOT EXISTS (SELECT FROM line WHERE basket = b.id AND price > 900)",
    "SELECT count(*), sum(n * n), sum(kind) FROM basket "
    "JOIN (SELECT basket AS id, count(DISTINCT price) AS n FROM line GROUP BY 1) counts USING (id)",
    "SELECT count(*), sum(basket * total) FROM (SELECT basket, sum(price) AS total FROM line GROUP BY 1) totals",
]
# The key is NULL in rows without a match, which all workers have; and three values can't be divided evenly.
EXCHANGING = [
    "SELECT count(*), max(n) FROM (SELECT count(*) AS n FROM line LEFT JOIN basket b ON b.id = basket GROUP BY b.id) g",
    "SELECT count(*) FROM line JOIN ledger ON tenant = basket",
]


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return answer.rows


def main():
    with Cluster(sys.argv[1], 1, ["--shards", "2"], aged=False) as cluster:
        spread, alone = connect(cluster.port), connect(cluster.port)
        rows(alone, "SET cairn.distribute = never; SET cairn.cache_tables = never; SET enable_nestloop = off")
        for statement in [*SCHEMA, "SET cairn.cache_tables = always"]:
            rows(spread, statement)
        for query in ALIGNED + EXCHANGING:
            plan = str(rows(spread, "EXPLAIN ANALYZE " + query))
            assert "Workers: 2" in plan and ("Shuffle" in plan or "Broadcast" in plan) == (query in EXCHANGING), plan
        for statement in CHANGES:
            rows(spread, statement)
        for query in ALIGNED + EXCHANGING:
            assert rows(spread, query) == rows(alone, query), query


if __name__ == "__main__":
    main()
