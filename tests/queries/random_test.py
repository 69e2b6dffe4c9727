#!/usr/bin/python3
"""Random schemas, queries and changes get PostgreSQL's answers, with each join and scan method forced in turn.

Usage: random_test.py CAIRN [FIRST_SEED [SEEDS]]. Half of the seeds run on three nodes and many partitions. There the
tables are hashed, ranged, colocated or on all nodes, queries are distributed, and some get the least memory. Most
scans go through column segments, which the changes make stale; on the three nodes the cache holds only a part of them.
"""
# SPDX-License-Identifier: Apache-2.0
# test-seed: SEED 2
import re
import sys

from cluster import Cluster, wait_until
from generator import Generator
from oracle import ask, connect, report
from recording import RecordedPostgres

STATEMENTS_PER_SEED = 150
METHODS = ["enable_hashjoin", "enable_nestloop", "enable_seqscan", "enable_indexscan"]


def placement(generator, sql, hashed, partitioning):
    """The WITH clause for a CREATE TABLE. `hashed` lists the earlier tables that others can be colocated with."""
    keys = ["id", "a"] if "KEY (a, id)" in sql else ["id"] if "KEY (id)" in sql else ["id", "a", "b", "s"]
    key = f"key = '{generator.pick(*keys)}'"
    kind = generator.pick("hash", "hash", "hash", "range", "all", "plain")
    if kind == "hash":
        hashed.append(sql.split()[2])
        beside = f"colocate_with = '{hashed[0]}'" if hashed[1:] else f"partitioning = '{partitioning}', partitions = 3"
        return f" WITH ({key}, {beside})"
    split = ", split_at = '3,9'" if "PRIMARY" in sql else ""
    return {"range": f" WITH (partitioning = 'range'{split})", "all": " WITH (replicas = 'all')", "plain": ""}[kind]


def random_settings(generator, distributed):
    settings = {method: not generator.chance(0.25) for method in METHODS}
    settings["cairn.cache_tables"] = generator.pick("always", "always", "auto")
    if distributed:
        settings["cairn.distribute"] = generator.pick("always", "always", "always", "auto")
        settings["cairn.distributed_joins"] = generator.pick("auto", "broadcast", "shuffle")
        settings["cairn.statement_memory"] = generator.pick("64kB", "512MB")
        settings["cairn.repeat_lost_tasks"] = not settings["enable_hashjoin"] or not settings["enable_nestloop"]
    return ";".join(f"SET {name} = '{value}'" for name, value in settings.items())


def ask_with_parameters(cairn, sql, ordered):
    """Sends the statement's literals as the parameters of a prepared statement."""
    values = []

    def take(match):
        values.append(match[0])
        return f"(${len(values)}::{'text' if match[0][0] == chr(39) or 'text' in match[0] else 'int'})"

    text = re.sub(r"\(-?\d\)|NULL::\w+|'\w*'::text|'\w*%'", take, sql)
    prepared = ask(cairn, f"DEALLOCATE ALL; PREPARE p AS {text}")
    arguments = f"({', '.join(values)})" if values else ""
    return prepared if prepared.sqlstate else ask(cairn, f"EXECUTE p{arguments}", ordered)


def compare_seed(seed, postgres, cairn, distributed, after_loading):
    generator = Generator(seed)
    setup = [f"CREATE SCHEMA seed{seed}", f"SET search_path = seed{seed}"]
    for rows in (generator.random.choice([0, 1, 6]), 12, 30, generator.random.choice([200, 1300])):
        setup += generator.create_table(rows)
    hashed = []
    ask(cairn, "RESET ALL")
    for sql in setup:
        is_placed = distributed and sql.startswith("CREATE TABLE")
        options = placement(generator, sql, hashed, ("hash", "group")[seed % 2]) if is_placed else ""
        for connection, suffix in ((postgres, ""), (cairn, options)):
            answer = ask(connection, sql + suffix)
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
        settings = random_settings(generator, distributed)
        assert not ask(cairn, settings).sqlstate
        prepares = generator.chance(0.3)
        got = (ask_with_parameters if prepares else ask)(cairn, sql, ordered)
        if got.sqlstate == "53200" and "64kB" in settings:  # kept subqueries and changed rows do not spill
            got = ask(cairn, f"RESET cairn.statement_memory; {sql}", ordered)
        if got != expected:
            report(f"-- seed {seed}{', with parameters' * prepares}: {settings}\n{sql}", expected, got)
            differences += 1
    assert answered > STATEMENTS_PER_SEED * 0.9, f"seed {seed}: PostgreSQL answered only {answered} statements"
    return differences


def partition_count(cluster):
    return len(cluster.nodes[0].status()["partitions"])


def compare_seeds(binary, seeds, nodes, options):
    settings = ["fsync=off", "jit=off"]
    with RecordedPostgres(settings, f"{nodes}-nodes") as oracle, Cluster(binary, nodes, [*options]) as cluster:
        postgres, cairn = connect(oracle.port), connect(cluster.nodes[-1].port)
        before = partition_count(cluster)

        def wait_for_splits():
            wait_until(lambda: not options or partition_count(cluster) >= before + 3, "there are more partitions")

        differences = sum(compare_seed(seed, postgres, cairn, nodes > 1, wait_for_splits) for seed in seeds)
        print(f"seeds {list(seeds)}: {partition_count(cluster) - before} new partitions, {differences} differences")
        return differences


def main():
    first, count = (int(argument) for argument in (sys.argv[2:] + ["1", "4"][len(sys.argv) - 2:]))
    middle = first + count - max(1, count // 2)
    differences = compare_seeds(sys.argv[1], range(first, middle), 1, [])
    differences += compare_seeds(sys.argv[1], range(middle, first + count), 3,
                                 ["--split-keys", "100", "--column-cache", "64KiB"])
    sys.exit(differences != 0)


if __name__ == "__main__":
    main()
