#!/usr/bin/python3
"""Scans of tables with PARTITION BY skip partitions and keep an index's order, and still get PostgreSQL's answers.

Usage: partition_scans_test.py CAIRN [SEED]
"""
# SPDX-License-Identifier: Apache-2.0
import json
import random
import sys

from cluster import Cluster
from oracle import ask, connect, report
from recording import RecordedPostgres

# The partitions of each table. A number is the position of an earlier one, which this one divides.
LAYOUTS = {
    "RANGE (a)": ["FROM (10) TO (20)", "FROM (MINVALUE) TO (5)", "DEFAULT", "FROM (20) TO (24)", "FROM (6) TO (10)"],
    "RANGE (b)": ["FROM (3) TO (MAXVALUE)", "FROM (MINVALUE) TO (3) PARTITION BY HASH (a)", "DEFAULT",
                  (1, "WITH (MODULUS 2, REMAINDER 0)"), (1, "WITH (MODULUS 2, REMAINDER 1)")],
    "RANGE (b, a)": ["FROM (1, 10) TO (2, 5)", "FROM (2, 5) TO (2, MAXVALUE)", "FROM (4, MINVALUE) TO (6, 0)",
                     "DEFAULT"],
    "RANGE (s)": ["FROM ('') TO ('k1')", "FROM ('k1') TO ('k15')", "FROM ('k2') TO (MAXVALUE)", "DEFAULT"],
    "LIST (b)": ["IN (1, 5)", "IN (NULL, 2)", "DEFAULT PARTITION BY RANGE (a)", (2, "FROM (0) TO (15)"),
                 (2, "DEFAULT")],
    "HASH (a)": [f"WITH (MODULUS 3, REMAINDER {i})" for i in range(3)],
}
INDEXES = ["(a)", "(b DESC, a)", "(s NULLS FIRST)", "((a + b))", "(id) WHERE b > 1"]
ORDERS = ["a", "a DESC", "b DESC, a", "b, a DESC", "s NULLS FIRST", "s DESC NULLS LAST", "a + b", "id", "id DESC", "b"]


def create(number, key, partitions):
    """Every other table has a primary key, and so no NULLs."""
    table, keyed = f"t{number}", number % 2 == 1
    yield f"CREATE TABLE {table} (id int, a int, b smallint, s text{', PRIMARY KEY (id, a, b, s)' * keyed}) " \
          f"PARTITION BY {key}"
    for i, partition in enumerate(partitions):
        parent, bound = table, partition
        if isinstance(partition, tuple):
            parent, bound = f"{table}_{partition[0]}", partition[1]
        yield f"CREATE TABLE {table}_{i} PARTITION OF {parent} {'FOR VALUES ' * ('DEFAULT' not in bound)}{bound}"
    yield from (f"CREATE INDEX ON {table} {index}" for index in INDEXES)
    yield f"""INSERT INTO {table} SELECT * FROM (SELECT g, nullif(g * 7 % 31, 30) a, nullif(g % 8, 7) b,
              'k' || nullif(g % 29, 28) s FROM generate_series(1, 400) g) v
              WHERE {not keyed} OR a + b + length(s) IS NOT NULL"""
    yield f"ANALYZE {table}"


def condition(rng):
    column = rng.choice("aabbs")

    def value():
        number = rng.choice([0, 1, 2, 3, 4, 5, 6, 10, 15, 20, 24])
        return "NULL" if rng.random() < 0.03 else f"'k{number}'" if column == "s" else str(number)

    operator = rng.choice(["=", "=", "<", "<=", ">", ">="])
    return rng.choice([f"{column} {operator} {value()}", f"{value()} {operator} {column}",
                       f"{column} {operator} (SELECT {value()}::{'text' if column == 's' else 'int'})",
                       f"{column} BETWEEN {value()} AND {value()}", f"{column} IN ({value()}, {value()}, {value()})",
                       f"{column} IS {rng.choice(['', 'NOT '])}NULL"])


def query(rng, table):
    where = " AND ".join([condition(rng) for _ in range(rng.randint(0, 2))] or ["true"])
    order = rng.choice(ORDERS)
    first = f"FROM {table} WHERE {where} ORDER BY {order}, id{' DESC' * order.endswith('DESC')} " \
            f"LIMIT {rng.choice([1, 3, 20, 90])}"
    return rng.choice([
        f"SELECT * {first}", f"SELECT id {first}", f"SELECT count(*), sum(id) FROM {table} WHERE {where}",
        f"SELECT min(a), max(a), max(s) FROM {table} WHERE {where}",
        f"SELECT g, (SELECT id {first.replace('WHERE', 'WHERE b = g AND', 1)}) FROM generate_series(0, 7) g ORDER BY 1"
        .replace("LIMIT", "LIMIT 1 OFFSET"),
        f"SELECT count(*), sum(id) FROM (VALUES (4), (5), (20)) v (g) JOIN {table} ON a = g WHERE {where}"])


def run(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, (sql, answer)
    return answer.rows


def rows_read(cairn, sql):
    plan = json.loads(run(cairn, f"EXPLAIN (ANALYZE, FORMAT JSON) {sql}")[0][0])[0]["Plan"]
    while "Plans" in plan:
        plan = plan["Plans"][0]
    return plan.get("Rows Read", plan["Actual Rows"])


def check_pruning(cairn):
    """Without an index, a scan reads just the partitions that can have its rows."""
    run(cairn, "SET enable_indexscan = off")
    for table, where, partitions in [("t0", "a >= 12 AND a < 22", "0 3"), ("t0", "a BETWEEN 4 AND 7", "1 2 4"),
                                     ("t0", "a IN (6, 23)", "3 4"), ("t0", "a = 5", "2"), ("t1", "b > 3", "0"),
                                     ("t2", "b = 2 AND a < 5", "0 3"), ("t4", "b = 5", "0"),
                                     ("t4", "b = 3 AND a < 15 AND a >= 0", "3")]:
        size = sum(int(run(cairn, f"SELECT count(*) FROM {table}_{i}")[0][0]) for i in partitions.split())
        assert rows_read(cairn, f"SELECT * FROM {table} WHERE {where}") == size, (table, where)
        plan = json.loads(run(cairn, f"EXPLAIN (FORMAT JSON) SELECT * FROM {table} WHERE {where}")[0][0])[0]["Plan"]
        assert sorted(plan["Partitions"].split(", ")) == [f"{table}_{i}" for i in partitions.split()], plan
    run(cairn, "RESET enable_indexscan")


def check_partition_without_order(cairn):
    """A prepared plan stops merging when a partition loses the order of its primary key."""
    sql = "SELECT id FROM t5 ORDER BY id LIMIT 9"
    expected = run(cairn, f"PREPARE first AS {sql}; EXECUTE first")
    assert rows_read(cairn, sql) < 100
    run(cairn, "ALTER TABLE t5_1 SET (key = 'id', partitions = 2)")
    assert run(cairn, "EXECUTE first") == expected


def main():
    rng = random.Random(int(sys.argv[2]) if sys.argv[2:] else 1)
    differences = 0
    with RecordedPostgres() as oracle, Cluster(sys.argv[1]) as cluster:
        postgres, cairn = connect(oracle.port), connect(cluster.port)
        run(postgres, "SET enable_partition_pruning = off")  # it may wrongly skip a default partition of t2
        for number, (key, partitions) in enumerate(LAYOUTS.items()):
            for sql in create(number, key, partitions):
                run(postgres, sql)
                run(cairn, sql)
            for _ in range(150):
                sql = query(rng, f"t{number}")
                run(cairn, f"SET enable_seqscan = {rng.random() < 0.4}")
                expected, got = ask(postgres, sql, True), ask(cairn, sql, True)
                assert expected.sqlstate is None, (sql, expected)
                if got != expected:
                    report(sql, expected, got)
                    differences += 1
        run(cairn, "RESET enable_seqscan")
        run(cairn, "SET cairn.distribute = never")  # workers do not report how many rows they have read
        check_pruning(cairn)
        check_partition_without_order(cairn)
    sys.exit(differences != 0)


if __name__ == "__main__":
    main()
