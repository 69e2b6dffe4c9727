#!/usr/bin/python3
"""Joins and groups of many rows get PostgreSQL's answers, for each way in which their tables store and find keys."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import itertools
import random
import sys

from oracle import ask, connect, report
from recording import RecordedPostgres
from shared_cluster import shared_cluster

ROWS = 18000  # enough for a join to pack its right rows
KEYS = {  # of a number n, with NULL for NULL
    "dense": "(n - 9000)::int",
    "sparse": "n * 1000003",
    "lowest": "(-9223372036854775807 - 1) + n",
    "both ends": "CASE WHEN n % 2 = 0 THEN 9223372036854775807 - n ELSE -9223372036854775807 + n END",
    "text": "CASE WHEN n = 7 THEN '' ELSE 'k' || n END",
    "numeric": "CASE WHEN id % 2 = 0 THEN n * 1.0 ELSE n END",
}
AGGREGATES = ["count(v)", "sum(v)", "avg(v)", "min(v)", "max(v)"]


def numbers(rng, name, repeats):
    """A WITH query of rows with an id, a shuffled number n, and a value v. Some n and v are NULL."""
    step, shift = rng.choice([7919, 104729, 15485863]), rng.randrange(1000)
    return (f"{name} AS (SELECT id, CASE WHEN id % 53 <> 0 THEN (id * {step} + {shift}) % 19997 / {repeats} END AS n, "
            f"nullif((id * {shift}) % 701 - 300, 5) AS v FROM generate_series(1::bigint, {ROWS}) t (id))")


def joins(rng):
    """Each kind of join meets each kind of key. Sums of products tell which rows were paired."""
    kinds = ["JOIN", "LEFT JOIN", "FULL JOIN", "EXISTS", "NOT EXISTS"]
    for (i, key), (j, kind) in itertools.product(enumerate(KEYS.values()), enumerate(kinds)):
        repeats = 1 + (i + j) % 2
        on = "l.k = r.k" + rng.choice(["", "", "", " AND l.v < r.v", " AND l.id % 2 = r.id % 2"])
        tables = (f"WITH {numbers(rng, 'a', 1)}, {numbers(rng, 'b', repeats)}, "
                  f"l AS (SELECT id, v, {key} AS k FROM a), "
                  f"r AS (SELECT id, v, v * 0.25 AS part, 's' || v AS s, {key} AS k FROM b) ")
        if "EXISTS" in kind:
            yield tables + f"SELECT count(*), sum(id) FROM l WHERE {kind} (SELECT FROM r WHERE {on})"
        else:
            other = rng.choice(["sum(r.part)", "sum(r.v / 8::float8)", "sum(length(r.s))"])
            yield tables + (f"SELECT count(*), count(l.id), count(r.id), count(r.v), sum(l.id * r.id), {other} "
                            f"FROM l {kind} r ON {on}")


def groups(rng):
    for key, value_type in zip(KEYS.values(), ["int", "bigint", "numeric", "float8", "float4", "smallint"]):
        for repeats in (2, 150):
            table = (f"WITH {numbers(rng, 'a', repeats)}, "
                     f"t AS (SELECT id, {key} AS k, id % 3 AS m, v::{value_type} AS v FROM a) ")
            by = rng.choice(["k", "k", "k, m", "ROLLUP (m, k)"])
            calls = ", ".join(call + rng.choice(["", "", " FILTER (WHERE id % 4 = 1)"]) for call in AGGREGATES)
            yield table + f"SELECT min(id), count(*), {calls} FROM t GROUP BY {by}"
        yield table + "SELECT count(*) FROM (SELECT DISTINCT k, m FROM t) d"


def check_sums_at_their_limits(cairn):
    """With ORDER BY an aggregate takes its rows one by one, and otherwise a batch at a time. Both must agree."""
    lists = {"float8": ["'-0'", "'-0', '-0'", "1e308, 1e308", "1e308, 'Infinity', 1e308", "'Infinity', '-Infinity', 1",
                        "'NaN', 1", "0.1, NULL, 0.2, 0.3, 1e17, -1e17", "NULL"],
             "float4": ["3e38, 3e38", "16777216, 1, 1", "0.1, 0.2, 0.3"],
             "bigint": ["9223372036854775807, 1, -5", "-9223372036854775807, -9223372036854775807"],
             "numeric": ["1.5, 2.25, 3", "1e30, 0.001", "'NaN', 1"]}
    overflows = 0
    for value_type, values in ((name, values) for name in lists for values in lists[name]):
        source = f"FROM unnest(ARRAY[{values}]::{value_type}[]) WITH ORDINALITY t (v, place)"
        for call in AGGREGATES:
            expected = ask(cairn, f"SELECT {call.replace(')', ' ORDER BY place)')}::text {source}")
            assert expected.sqlstate in (None, "22003"), expected
            assert ask(cairn, f"SELECT {call}::text {source}") == expected, (call, source, expected)
            overflows += expected.sqlstate is not None
    assert overflows == 3, overflows


def main():
    rng, differences = random.Random(1), 0
    with RecordedPostgres(["fsync=off", "jit=off"]) as oracle, shared_cluster(sys.argv[1]) as cluster:
        postgres, cairn = connect(oracle.port), connect(cluster.port)
        assert not ask(postgres, "SET enable_nestloop = off").sqlstate
        check_sums_at_their_limits(cairn)
        for sql in [*joins(rng), *groups(rng)]:
            expected = ask(postgres, sql, False)
            assert expected.sqlstate is None, f"{sql}: {expected}"
            for memory in ("512MB", "256kB"):  # the second spills
                assert not ask(cairn, f"SET cairn.statement_memory = '{memory}'").sqlstate
                got = ask(cairn, sql, False)
                if got != expected:
                    report(f"-- {memory}\n{sql}", expected, got)
                    differences += 1
    sys.exit(differences != 0)


main()
