#!/usr/bin/python3
"""A scan jumps over the entries that a later key of its index rules out, and finds what a scan of all rows finds.

Usage: skipping_test.py CAIRN [SEED]
"""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import random
import sys

from cluster import Cluster
from oracle import ask, connect
from reads import count_reads

ROWS = 9000
COLUMNS = "id int, a int, b int, s text"
# Each table, with the order in which its index gives the rows.
TABLES = {
    "rising": (f"({COLUMNS}); CREATE INDEX ON rising (a, b, s, id)", "a, b, s, id"),
    "mixed": (f"({COLUMNS}); CREATE INDEX ON mixed (a DESC, s NULLS FIRST, b DESC NULLS LAST, id)",
              "a DESC, s NULLS FIRST, b DESC NULLS LAST, id"),
    "keyed": (f"({COLUMNS}, PRIMARY KEY (a, b, id))", "a, b, id"),
    "hashed": (f"({COLUMNS}, PRIMARY KEY (id)) WITH (partitions = 2); CREATE INDEX ON hashed (a, b)", "a, b, id"),
}
REVERSED = {"a, b, s, id": "a DESC, b DESC, s DESC, id DESC", "a, b, id": "a DESC, b DESC, id DESC",
            "a DESC, s NULLS FIRST, b DESC NULLS LAST, id": "a, s DESC NULLS LAST, b NULLS FIRST, id DESC"}


def run(connection, sql):
    answer = ask(connection, sql, True)
    assert answer.sqlstate is None, (sql, answer)
    return answer.rows


def condition(rng):
    column = rng.choice("bbs")

    def value():
        return "NULL" if rng.random() < 0.03 else f"'k{rng.randrange(4)}'" if column == "s" else rng.randint(-21, 300)

    return rng.choice([f"{column} {rng.choice(['=', '=', '<', '<=', '>', '>='])} {value()}",
                       f"{column} BETWEEN {value()} AND {value()}", f"{column} IN ({value()}, {value()}, {value()})"])


def compare(cairn, rng, table, count):
    for _ in range(count):
        where = " AND ".join([rng.choice(["a < 2", "a >= 0", "a BETWEEN -1 AND 0", "a = 1", "a IN (-1, 1)"]),
                              *(condition(rng) for _ in range(rng.randint(1, 2)))])
        order = rng.choice([TABLES[table][1], REVERSED[TABLES[table][1]]])
        sql = rng.choice([f"SELECT count(*), sum(id) FROM $table WHERE {where}",
                          f"SELECT * FROM $table WHERE {where} ORDER BY {order} LIMIT 40"])
        assert run(cairn, sql.replace("$table", table)) == run(cairn, sql.replace("$table", f"{table}_plain")), sql


def main():
    rng = random.Random(int(sys.argv[2]) if sys.argv[2:] else 1)
    with Cluster(sys.argv[1]) as cluster:
        cairn = connect(cluster.port)
        run(cairn, "SET enable_seqscan = off")
        for table, (definition, _) in TABLES.items():
            b = "g / 3 % 300 - 20" if table == "keyed" else "nullif(g / 3 % 300 - 20, 7)"
            run(cairn, f"CREATE TABLE {table} {definition}")
            run(cairn, f"""CREATE TABLE {table}_plain AS SELECT g id, g % 3 - 1 a, {b} b, 'k' || nullif(g % 7, 6) s
                       FROM generate_series(1, {ROWS}) g""")
            run(cairn, f"INSERT INTO {table} SELECT * FROM {table}_plain; SET cairn.distribute = never")
            if table != "mixed":
                for order in "a, b", "a DESC, b DESC":
                    sql = f"SELECT b FROM {table} WHERE a < 2 AND b = 150 ORDER BY {order}"
                    assert count_reads(cairn, sql) < ROWS / 3, sql
            compare(cairn, rng, table, 25)
            run(cairn, "SET cairn.distribute = always")
            compare(cairn, rng, table, 8)
            run(cairn, "BEGIN")
            for name in table, f"{table}_plain":
                run(cairn, f"UPDATE {name} SET b = b + 5 WHERE id % 20 = 0; DELETE FROM {name} WHERE id % 50 = 1")
            compare(cairn, rng, table, 10)  # with its own writes
            run(cairn, "ROLLBACK")


if __name__ == "__main__":
    main()
