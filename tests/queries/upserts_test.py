#!/usr/bin/python3
"""INSERTs of many rows with ON CONFLICT, whose probes are made in batches, get PostgreSQL's answers.

Usage: upserts_test.py CAIRN [SEED]
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
# test-seed: SEED
import random
import sys
from pathlib import Path

from interleaving import count_differences
from oracle import ask, connect, report
from recording import RecordedPostgres
from shared_cluster import shared_cluster

COLUMNS = "id int, code text, n int"
TOUCH = """CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql
           AS 'BEGIN NEW.id := NEW.id + NEW.n % 2; RETURN NEW; END'"""
# How each table is made, and its arbiters.
TABLES = {
    "plain": ([f"({COLUMNS}, PRIMARY KEY (id), UNIQUE (code))"], ["(id)", "(code)"]),
    "keyless": ([f"({COLUMNS}, UNIQUE NULLS NOT DISTINCT (code) INCLUDE (n))"], ["(code)"]),
    "computed": ([f"({COLUMNS}, PRIMARY KEY (id))", "CREATE UNIQUE INDEX ON computed (lower(code)) WHERE n > 1"],
                 ["(id)", "(lower(code)) WHERE n > 1"]),
    "generated": ([f"({COLUMNS}, half int GENERATED ALWAYS AS (id / 2) STORED UNIQUE)"], ["(half)"]),
    "touched": ([f"({COLUMNS}, PRIMARY KEY (id))", TOUCH,
                 "CREATE TRIGGER t BEFORE INSERT ON touched FOR EACH ROW EXECUTE FUNCTION touch()"], ["(id)"]),
    "parted": ([f"({COLUMNS}, PRIMARY KEY (id)) PARTITION BY RANGE (id)",
                "CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (150)",
                "CREATE UNIQUE INDEX ON low (code)", "CREATE TABLE high PARTITION OF parted DEFAULT"], ["(id)"]),
}
KEYS = 400


def insert(rng, table, arbiters):
    count = rng.choice([4, 9, 40, 300])
    ids = rng.sample(range(KEYS), count) if rng.random() < 0.7 else rng.choices(range(KEYS), k=count)
    shift = rng.choice([0, 0, 0, 1])
    rows = ", ".join(f"({i}, {'NULL' if i % 97 == 0 else repr(f'k{i + shift}')}, {rng.randrange(9)})" for i in ids)
    arbiter = rng.choice(arbiters)
    action = rng.choice(["DO NOTHING", f"{arbiter} DO NOTHING", f"{arbiter} DO UPDATE SET n = t.n + excluded.n",
                         f"{arbiter} DO UPDATE SET n = excluded.n WHERE t.n % 2 = 0",
                         f"{arbiter} DO UPDATE SET code = 'k' || t.id + {KEYS + 1}"])
    return f"INSERT INTO {table} AS t VALUES {rows} ON CONFLICT {action} RETURNING id, code, n"


def transaction(rng, table, arbiters):
    yield f"BEGIN ISOLATION LEVEL {rng.choice(['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'])}"
    for _ in range(2):
        if rng.random() < 0.5:
            yield f"DELETE FROM {table} WHERE id % 3 = {rng.randrange(3)}"
        yield insert(rng, table, arbiters)
    yield "COMMIT"
    yield insert(rng, table, arbiters)
    yield f"TABLE {table}"


def main():
    rng = random.Random(int(sys.argv[2]) if sys.argv[2:] else 1)
    with RecordedPostgres() as oracle, shared_cluster(sys.argv[1]) as cluster:
        postgres, cairn = connect(oracle.port), connect(cluster.port)
        for table, ((definition, *others), arbiters) in TABLES.items():
            script = [f"CREATE TABLE {table} {definition}", *others]
            for sql in script + [sql for _ in range(6) for sql in transaction(rng, table, arbiters)]:
                expected, got = ask(postgres, sql, False), ask(cairn, sql, False)
                assert expected.sqlstate in (None, "21000", "23505", "25P02"), (sql, expected)
                # Cairn checks the other unique keys when the statement ends, so it may meet 21000 first.
                if got != expected and (expected.sqlstate, got.sqlstate) != ("23505", "21000"):
                    report(sql, expected, got)
                    sys.exit(1)
        assert count_differences(Path(__file__).with_name("upsert_waits.txt"), oracle.port, cluster.port) == 0


if __name__ == "__main__":
    main()
