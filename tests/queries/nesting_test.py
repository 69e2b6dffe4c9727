#!/usr/bin/python3
"""Statements nest as deeply as in PostgreSQL, wherever they are stored or run. Deeper ones get 54001.

The depth of each form is a little below the greatest that PostgreSQL 15 takes with its default max_stack_depth, or
that it plans within seconds."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import sys
from concurrent.futures import ThreadPoolExecutor

import psycopg
import psycopg2
from cluster import PATIENT, Cluster, is_sanitized, wait_until
from statements import connect, fails, run

SANITIZED = is_sanitized(sys.argv[1])  # its stack frames are several times as large


def nest(before, middle, after):
    return lambda n: before * n + middle + after * n


def numbered(first, more):
    return lambda n: first + "".join(more.format(i, i + 1) for i in range(n))


# The depth; the expression; its value, in the one row with a = 1 and s = 'x'.
EXPRESSIONS = {
    "||": (4000, nest("", "s", " || s"), lambda n: "x" * (n + 1)),
    "+": (4000, nest("", "a", " + a"), lambda n: n + 1),
    "+ in parentheses": (3200, nest("a + (", "a", ")"), lambda n: n + 1),
    "AND and OR": (1600, nest("a > 0 AND (a < 0 OR (", "a = 1", "))"), lambda n: True),
    "NOT": (4800, nest("NOT ", "a > 0", ""), lambda n: True),
    "casts": (2000, nest("", "a", "::text::int"), lambda n: 1),
    "calls": (4000, nest("replace(", "s", ", 'x', 'y')"), lambda n: "y"),
    "CASE": (2320, nest("CASE WHEN a = 0 THEN 0 ELSE ", "a", " END"), lambda n: 1),
    "COALESCE": (2320, nest("coalesce(nullif(a, 1), ", "a", ")"), lambda n: 1),
    "parentheses": (9440, nest("(", "a", ")"), lambda n: 1),
    "IS NULL": (5600, nest("", "a", " IS NULL"), lambda n: False),
}
# The depth; the query; its number of rows. Each has one column, whose greatest value is 1.
QUERIES = {
    "scalar subqueries": (1000, lambda n: f"SELECT {nest('(SELECT ', 'a', ')')(n)} FROM t", lambda n: 1),
    "subqueries in FROM": (1000, nest("SELECT a FROM (", "SELECT a FROM t", ") x LIMIT 5"), lambda n: 1),
    "IN": (200, nest("SELECT a FROM t WHERE a IN (", "SELECT 1", ")"), lambda n: 1),
    "UNION": (7000, numbered("SELECT a FROM t", " UNION SELECT -{0}"), lambda n: n + 1),
    "UNION ALL": (7000, numbered("SELECT a FROM t", " UNION ALL SELECT -{0}"), lambda n: n + 1),
    "EXCEPT": (2400, numbered("SELECT a FROM t", " EXCEPT SELECT -{0}"), lambda n: 1),
    "WITH": (1000, lambda n: numbered("WITH c0 AS (SELECT a FROM t)", ", c{1} AS (TABLE c{0})")(n) + f" TABLE c{n}",
             lambda n: 1),
    "joins": (1000, numbered("SELECT t0.a FROM t t0", " LEFT JOIN t t{1} ON t{1}.a = t{0}.a"), lambda n: 1),
}


def ask(statement):
    """The rows, or the error."""
    try:
        return run(session, statement)
    except psycopg2.Error as error:
        return f"{error.pgcode} {error}"


def expect(what, statement, rows=None):
    if (got := ask(statement)) != rows:
        failures.append(what)
        print(f"{what}, {statement[:40]}…: {str(got)[:300]}", flush=True)


def check_query(name, query, rows):
    expect(name, query, rows)
    expect(f"{name} on workers", f"SET LOCAL cairn.distribute = always; {query}", rows)
    expect(f"{name} prepared", f"PREPARE p AS {query}; EXECUTE p", rows)
    with psycopg.connect(f"host=127.0.0.1 port={cluster.port} user=cairn dbname=cairn", autocommit=True) as extended:
        assert extended.execute(query, prepare=True).fetchall() == rows, f"{name} by the extended protocol"
    expect(f"{name} in a view", f"DEALLOCATE ALL; CREATE VIEW v AS {query}")
    expect(f"{name} in a view", "TABLE v", rows)
    expect(f"{name} in a view", "SELECT pg_get_viewdef('v') <> ''", [(True,)])
    run(session, "DROP VIEW IF EXISTS v")


def check_expression(name, expression, value):
    check_query(name, f"SELECT {expression} FROM t", [(value,)])
    text = str(value).lower()
    expect(f"{name} in a check", f"CREATE TABLE c (a int, s text, CHECK (({expression})::text = '{text}'))")
    expect(f"{name} in a check", "INSERT INTO c VALUES (1, 'x')")
    for language, body in ("sql", "SELECT ({})::text"), ("plpgsql", "BEGIN RETURN ({})::text; END"):
        expect(f"{name} in {language}", f"CREATE OR REPLACE FUNCTION f(a int, s text) RETURNS text "
                                        f"LANGUAGE {language} AS $${body.format(expression)}$$")
        expect(f"{name} in {language}", "SELECT f(a, s) FROM t", [(text,)])
    run(session, "DROP TABLE IF EXISTS c")


def deeper_is_refused(name, statement_of, depth):
    """No depth on the way may end the node, or give another error."""
    while (state := fails(session, statement_of(depth := depth * 3 // 2))) is None:
        pass
    assert state == "54001", (name, depth, state)


def deep_stacks_are_bounded_and_returned(node):
    run(session, "CREATE FUNCTION r(n int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN "
                 "IF n = 0 THEN PERFORM pg_advisory_xact_lock_shared(1); RETURN 0; END IF; RETURN r(n - 1) + 1; END $$")
    assert run(session, "SELECT r(800)") == [(800,)] and fails(session, "SELECT r(-1)") == "54001"
    run(session, "SELECT pg_advisory_lock(1)")
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(30) as pool:
        others = [stack.enter_context(contextlib.closing(connect(node.port))) for _ in range(30)]
        calls = [pool.submit(fails, other, "SELECT r(4000)") for other in others]
        waiting = "SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
        wait_until(lambda: len(run(session, waiting)) + sum(call.done() for call in calls) == 30, "all wait or fail")
        deep_count, deep_mib = len(run(session, waiting)), node.resident_mib()
        run(session, "SELECT pg_advisory_unlock(1)")
        assert {call.result() for call in calls} == {None, "53200"} and deep_count < 10
        wait_until(lambda: node.resident_mib() < deep_mib - 10 * deep_count, "the stacks are returned")
        assert [fails(other, "SELECT r(4000)") for other in others] == [None] * 30


failures = []
# A limit, so that the deep stacks of a few sessions reach their part of it.
with Cluster(sys.argv[1], nodes=3, options=["--memory-limit", "1GiB", *PATIENT]) as cluster:
    session = connect(cluster.port)
    run(session, "CREATE TABLE t (a int PRIMARY KEY, s text) WITH (partitions = 4)")
    run(session, "INSERT INTO t VALUES (1, 'x')")
    for name, (depth, expression, value) in EXPRESSIONS.items():
        depth //= 8 if SANITIZED else 1
        check_expression(name, expression(depth), value(depth))
        deeper_is_refused(name, lambda n: f"SET LOCAL cairn.distribute = always; SELECT {expression(n)} FROM t", depth)
    for name, (depth, query, count) in QUERIES.items():
        depth //= 8 if SANITIZED else 1
        check_query(name, f"SELECT count(*), max(a) FROM ({query(depth)}) q (a)", [(count(depth), 1)])
        assert fails(session, query(50000)) in ("54001", "53200"), name  # long WITH chains fill the memory first
    # The stored text has parentheses around each NOT, so only a query can be as deep as this.
    expect("NOT", f"SELECT {EXPRESSIONS['NOT'][1](900 if SANITIZED else 7500)} FROM t", [(True,)])
    assert not failures, failures
    if not SANITIZED:
        deep_stacks_are_bounded_and_returned(next(node for node in cluster.nodes if node.port == cluster.port))
