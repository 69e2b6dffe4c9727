"""Searches for the nearest vectors agree with a sort of all rows, and read few of them.

It has one node, whose tables do not split, because a range that is changing its leader may be read as rows.
"""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import collections
import random
import re
import sys

from cluster import Cluster
from oracle import ask, connect

ROWS, DIMENSIONS, TOPICS = 800, 64, 40
OPERATORS = {"l2": "<->", "ip": "<#>", "cosine": "<=>", "l1": "<+>", "hamming": "<~>", "jaccard": "<%>"}
chance = random.Random(1)
topics = [[chance.gauss(0.5, 1) for _ in range(DIMENSIONS)] for _ in range(TOPICS)]


def vector():
    return "'" + str([round(x + chance.gauss(0, 0.65), 3) for x in chance.choice(topics)]) + "'::vector"


def rows(session, sql):
    answer = ask(session, sql)
    assert answer.sqlstate is None, f"{sql[:200]}: {answer.message}"
    return answer.rows


def by_sorting(session, search):
    found = rows(session, "SET cairn.cache_tables = never; " + search)
    rows(session, "RESET cairn.cache_tables")
    return found


def check(session, search, kind="exact", spares=True):
    assert rows(session, search) == by_sorting(session, search), search
    plan = str(rows(session, "EXPLAIN ANALYZE " + search))
    assert f"Search: {kind}" in plan if kind else "Search" not in plan, plan
    if kind and spares:
        given, runs = re.search(r"Vector Index Scan.*?actual.*?rows=(\d+) loops=(\d+)", plan).groups()
        assert int(given) < ROWS / 5 and "Rows Read" not in plan.split("Search:")[1].split("Scan")[0], (runs, plan)


def check_classes(session):
    classes = rows(session, "SELECT amname, opcname FROM pg_opclass JOIN pg_am a ON a.oid = opcmethod "
                            "WHERE amname IN ('hnsw', 'ivfflat')")
    assert len(classes) == 21, classes
    for method, name in classes:
        kind, metric, _ = name.split("_")
        form = {"vector": "{}", "bit": "binary_quantize({})::bit(64)"}.get(kind, "{}::" + kind + "(64)")
        rows(session, f"CREATE INDEX tried ON items USING {method} (({form.format('v')}) {name})")
        distance = f"{form.format('v')} {OPERATORS[metric]} {form.format(vector())}"
        check(session, f"SELECT id FROM items WHERE part < 8 ORDER BY {distance}, id LIMIT 5")
        rows(session, "DROP INDEX tried")


def check_recall(session):
    for metric in "l2", "ip", "cosine":
        rows(session, f"CREATE INDEX ON items USING hnsw (v vector_{metric}_ops)")
        for iterative, where in ("off", ""), ("strict_order", "WHERE part < 5"):
            rows(session, f"SET hnsw.iterative_scan = {iterative}")
            searches = [f"SELECT id FROM items {where} ORDER BY v {OPERATORS[metric]} {vector()} LIMIT 10"
                        for _ in range(10)]
            assert "Search: approximate" in str(rows(session, "EXPLAIN " + searches[0]))
            found = sum(len(set(rows(session, search)) & set(by_sorting(session, search))) for search in searches)
            assert found >= 95, (metric, where, found)
    rows(session, "RESET hnsw.iterative_scan")


def check_shapes(session):
    near = f"v <=> {vector()}"
    for where in "true", "part = 3", "tags @> '{\"a\": 1}'", "id % 200 = 1", f"{near} > 0.5", "part = (SELECT 2)":
        check(session, f"SELECT *, {near} d FROM items WHERE {where} ORDER BY d LIMIT 7 OFFSET 2")
    check(session, "SELECT id FROM items WHERE id <> 4 ORDER BY v <-> (SELECT v FROM items WHERE id = 4) LIMIT 3")
    check(session, "SELECT a.id, b.id FROM items a, LATERAL (SELECT id FROM items WHERE part > 0 "
                   "ORDER BY v <-> a.v LIMIT 2) b WHERE a.id BETWEEN 1 AND 3 ORDER BY 1, 2")
    for order in (f"{near}, id LIMIT {ROWS + 1}", f"{near}, id LIMIT 9223372036854775807",
                  "v <=> array_fill(0, '{64}')::vector, id LIMIT 3", "v <=> (SELECT NULL::vector), id LIMIT 3"):
        check(session, "SELECT id FROM items WHERE true ORDER BY " + order, spares=False)
    for order in f"{near} DESC, id LIMIT 3", f"{near} NULLS FIRST, id LIMIT 3", f"part, {near} LIMIT 3":
        check(session, "SELECT id FROM items ORDER BY " + order, None)
    check(session, f"SELECT id, count(*) OVER () FROM items ORDER BY {near} LIMIT 3", None)
    assert ask(session, "SELECT id FROM items ORDER BY v <=> '[1,2]' LIMIT 1").sqlstate == "22000"


def check_joins(session):
    rows(session, "CREATE TABLE parts AS SELECT unnest('{1, 2, 2}'::int[]) n")
    search = f"SELECT id, n FROM items JOIN parts ON part = n WHERE {{}} ORDER BY v <=> {vector()} LIMIT 5"
    for where in "part = 1", "part = 2", "part = 3":
        check(session, search.format(where), spares=where != "part = 3")
    for where in "part < 5", "part = id % 10", "part = 2 AND id % 3 < n":
        check(session, search.format(where), None)


def check_writes(session, other):
    target = vector()
    search = f"SELECT id FROM items ORDER BY v <-> {target} LIMIT 1"
    before = rows(session, "BEGIN ISOLATION LEVEL REPEATABLE READ; " + search)
    rows(other, f"INSERT INTO items VALUES (5000, 0, NULL, {target}); SET enable_seqscan = off")
    assert rows(other, search) == [("5000",)] and rows(session, search) == before
    rows(session, "COMMIT")
    assert rows(session, "BEGIN; UPDATE items SET id = 5001 WHERE id = 5000; " + search) == [("5001",)]
    assert rows(other, search) == [("5000",)]
    rows(session, "ROLLBACK; DELETE FROM items WHERE id = 5000")
    rows(session, "REINDEX TABLE CONCURRENTLY items")
    assert rows(session, search) == before
    rows(session, "UPDATE items SET v = v + v WHERE part < 3")
    check(session, f"SELECT id FROM items WHERE true ORDER BY v <-> {target} LIMIT 10")


def check_locks(session, other):
    """The lock drops rows that the search has given, so the search has to go on. The zero vector makes all rows tie."""
    for name, order in ("apart", f"v <-> {vector()}"), ("tied", "v <#> array_fill(0, '{64}')::vector"):
        rows(session, f"CREATE TABLE {name} (LIKE items INCLUDING INDEXES); INSERT INTO {name} TABLE items")
        search = f"SELECT id FROM {name} WHERE part >= 0 ORDER BY {order}"
        ranked = by_sorting(session, search + ", id")
        skipping = f"{search} LIMIT 4 OFFSET 1 FOR UPDATE SKIP LOCKED"
        assert "Search: exact" in str(rows(session, "EXPLAIN " + skipping))
        rows(other, "BEGIN")
        for held in 3, 100, len(ranked) - 2:  # each covers the rows that the previous search has locked
            assert rows(other, f"{search}, id LIMIT {held} FOR UPDATE") == ranked[:held]
            assert rows(session, skipping) == ranked[held + 1:held + 5], held
        rows(other, "ROLLBACK")
    check(session, f"SELECT id FROM items WHERE part < 8 ORDER BY v <-> {vector()} LIMIT 5 FOR SHARE")


def check_past(session, other):
    search = f"SELECT id FROM items WHERE part >= 0 ORDER BY v <-> {vector()} LIMIT 5"
    (snapshot,), = rows(other, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_export_snapshot()")
    before = rows(session, search)
    rows(session, f"DELETE FROM items WHERE id = {before[0][0]}")
    assert rows(session, search)[:4] == before[1:]
    rows(session, f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{snapshot}'")
    assert rows(session, search) == before
    check(session, search)
    rows(session, "COMMIT")
    rows(other, "COMMIT")


def check_tables(session):
    rows(session, """
        CREATE TABLE hashed (id int PRIMARY KEY, part int, v halfvec(64)) WITH (partitioning = 'hash', partitions = 2);
        CREATE TABLE listed (LIKE hashed) PARTITION BY LIST (part);
        CREATE TABLE listed_1 PARTITION OF listed FOR VALUES IN (1, 2, 3);
        CREATE TABLE listed_2 PARTITION OF listed DEFAULT""")
    for table in "hashed", "listed":
        rows(session, f"CREATE INDEX ON {table} USING hnsw (v halfvec_l2_ops)")
        rows(session, f"INSERT INTO {table} SELECT id, part, v FROM items")
        for where in "part > 1", "part = 2", "part = (SELECT 2)":
            check(session, f"SELECT * FROM {table} WHERE {where} ORDER BY v <-> {vector()} LIMIT 5", spares=False)
        rows(session, f"UPDATE {table} SET v = v + v WHERE id % 50 = 0")
        searches = [f"SELECT id FROM {table} ORDER BY v <-> {vector()} LIMIT 10" for _ in range(5)]
        assert sum(len(set(rows(session, search)) & set(by_sorting(session, search))) for search in searches) >= 45
    rows(session, "CREATE TABLE mixed AS SELECT id, part, subvector(v, 1, 3 + part) v FROM items")
    assert ask(session, "CREATE INDEX ON mixed USING hnsw ((v::vector(3)) vector_l2_ops)").sqlstate == "22000"
    rows(session, "CREATE INDEX ON mixed USING hnsw ((v::vector(3)) vector_l2_ops) WHERE part = 0")
    check(session, "SELECT id FROM mixed WHERE part = 0 ORDER BY v::vector(3) <-> '[1,0,1]' LIMIT 5")
    assert ask(session, "INSERT INTO mixed VALUES (1, 0, '[1]')").sqlstate == "22000"


def check_policy(session):
    rows(session, "CREATE ROLE reader")
    rows(session, "GRANT SELECT ON items TO reader; ALTER TABLE items ENABLE ROW LEVEL SECURITY; "
                  "CREATE POLICY own ON items USING (part = current_setting('app.part')::int)")
    rows(session, """CREATE FUNCTION logged(part int, v vector) RETURNS vector IMMUTABLE LANGUAGE plpgsql
            AS $$ BEGIN RAISE NOTICE 'part %', part; RETURN v; END $$;
        CREATE INDEX ON items USING hnsw ((logged(part, v)::vector(64)) vector_l2_ops)""")
    rows(session, "SET ROLE reader; SET app.part = 7")
    session.notices = collections.deque()  # of a list, the driver keeps only the last 50
    rows(session, f"SELECT id FROM items ORDER BY logged(part, v)::vector(64) <-> {vector()} LIMIT 1")
    assert set(session.notices) == {"NOTICE:  part 7\n"}, set(session.notices)
    search = f"SELECT part FROM items WHERE 1 / (part - 6) IS NOT NULL ORDER BY v <=> {vector()} LIMIT 20"
    assert rows(session, search) == [("7",)] * 20
    check(session, f"SELECT id FROM items ORDER BY v <=> {vector()} LIMIT 20")


def main():
    with Cluster(sys.argv[1], 1, aged=False) as cluster:
        session = connect(cluster.port)
        rows(session, "CREATE EXTENSION vector; SET enable_seqscan = off; "
                      "CREATE TABLE items (id int PRIMARY KEY, part int, tags jsonb, v vector(64))")
        rows(session, "INSERT INTO items VALUES (-3, 0, NULL, NULL), (-2, 0, NULL, NULL), "
                      "(-1, 0, NULL, array_fill(0, '{64}')), "
             + ", ".join(f"({n}, {n % 10}, '{{\"a\": {n % 7}}}', {vector()})" for n in range(ROWS)))
        rows(session, "ANALYZE items")
        check_classes(session)
        check_recall(session)
        rows(session, "RESET enable_seqscan")
        check(session, f"SELECT id FROM items ORDER BY v <=> {vector()} LIMIT 5")  # a small table
        rows(session, "SET enable_seqscan = off")
        check_shapes(session)
        check_joins(session)
        check_writes(session, connect(cluster.port))
        check_locks(session, connect(cluster.port))
        check_past(session, connect(cluster.port))
        check_tables(session)
        check_policy(session)


main()
