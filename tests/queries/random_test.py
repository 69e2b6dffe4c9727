#!/usr/bin/python3
"""Random schemas, queries and changes get PostgreSQL's answers, with each join and scan method forced in turn.

Usage: random_test.py CAIRN [FIRST_SEED [SEEDS]]. The last quarter of the seeds runs on three nodes and many partitions.
"""
# SPDX-License-Identifier: Apache-2.0
import re
import sys

from cluster import DEFAULT_OPTIONS, PATIENT, Cluster, wait_until
from generator import Generator
from oracle import ask, connect, report
from postgres import Postgres

STATEMENTS_PER_SEED = 150
METHODS = ["enable_hashjoin", "enable_nestloop", "enable_seqscan", "enable_indexscan"]


def compare_seed(seed, postgres, cairn, after_loading):
    generator = Generator(seed)
    setup = [f"CREATE SCHEMA seed{seed}", f"SET search_path = seed{seed}"]
    for rows in (generator.random.choice([0, 1, 6]), 12, 30, generator.random.choice([200, 1300])):
        setup += generator.create_table(rows)
    for sql in setup:
        for connection in (postgres, cairn):
            answer = ask(connection, sql)
            assert answer.sqlstate is None, f"{sql[:200]}: {answer}"
    after_loading()
    differences = answered = 0
    for _ in range(STATEMENTS_PER_SEED):
        sql = generator.statement()
        ordered = re.search(r"LIMIT \w+$", sql) is not None
        expected = ask(postgres, sql, ordered)
        if expected.sqlstate == "0A000":  # PostgreSQL lacks some FULL JOINs
            continue
        answered += expected.sqlstate is None
        disabled = [method for method in METHODS if generator.chance(0.25)]
        assert not ask(cairn, ";".join(f"SET {method} = {method not in disabled}" for method in METHODS)).sqlstate
        got = ask(cairn, sql, ordered)
        if got != expected:
            report(f"-- seed {seed}, disabled: {disabled}\n{sql}", expected, got)
            differences += 1
    assert answered > STATEMENTS_PER_SEED * 0.9, f"seed {seed}: PostgreSQL answered only {answered} statements"
    return differences


def partition_count(cluster):
    return len(cluster.nodes[0].status()["partitions"])


def compare_seeds(binary, seeds, nodes, options):
    settings = ["fsync=off", "jit=off"]
    with Postgres(settings) as oracle, Cluster(binary, nodes, [*DEFAULT_OPTIONS, *PATIENT, *options]) as cluster:
        postgres, cairn = connect(oracle.port), connect(cluster.nodes[-1].port)
        before = partition_count(cluster)

        def wait_for_splits():
            wait_until(lambda: not options or partition_count(cluster) >= before + 3, "the database has split")

        differences = sum(compare_seed(seed, postgres, cairn, wait_for_splits) for seed in seeds)
        print(f"seeds {list(seeds)}: {partition_count(cluster) - before} splits, {differences} statements differ")
        return differences


def main():
    first, count = (int(argument) for argument in (sys.argv[2:] + ["1", "4"][len(sys.argv) - 2:]))
    middle = first + count - max(1, count // 4)
    differences = compare_seeds(sys.argv[1], range(first, middle), 1, [])
    differences += compare_seeds(sys.argv[1], range(middle, first + count), 3, ["--split-keys", "100"])
    sys.exit(differences != 0)


if __name__ == "__main__":
    main()
