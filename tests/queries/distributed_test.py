#!/usr/bin/python3
"""Tables with their own partitioning on three nodes: their options, join methods, spilling, and what ends a query."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it asserts which plans are distributed
import json
import sys

from cluster import WITHOUT_UNDO, Cluster, wait_until
from oracle import ask, connect, report
from recording import RecordedPostgres

TABLES = [
    ("customer (id int PRIMARY KEY, name text, nation int)", "partitioning = 'hash', partitions = 6",
     "SELECT g, 'c' || g, g % 25 FROM generate_series(1, 2000) g"),
    ("purchase (customer int REFERENCES customer, id bigint, item int, price numeric, PRIMARY KEY (customer, id))",
     "key = 'customer', colocate_with = 'customer'",
     "SELECT g % 1900 + 1, g, g * 7 % 3000, g % 997 / 10.0 FROM generate_series(1, 8000) g"),
    ("visit (item int, note text)", "partitioning = 'hash', key = 'note', partitions = 3",
     "SELECT nullif(g % 3500, 5), md5(g::text) FROM generate_series(1, 7000) g"),
    ("nation (id int PRIMARY KEY, name text)", "replicas = 'all'", "SELECT g, 'n' || g FROM generate_series(0, 24) g"),
    ("item (id int PRIMARY KEY, name text)", "partitioning = 'range', split_at = '10,20'",
     "SELECT g, 'i' || g FROM generate_series(0, 39) g"),
]
JOINS = {
    "Co-partitioned Hash": "SELECT count(*), sum(price) FROM customer c JOIN purchase p ON p.customer = c.id",
    "Replicated Hash": "SELECT n.name, count(*) FROM customer c JOIN nation n ON n.id = c.nation GROUP BY 1",
    "Broadcast Hash": "SELECT i.name, avg(price) FROM purchase p JOIN item i ON i.id = p.item GROUP BY 1",
    "Shuffle Hash": "SELECT count(*), count(note), count(price) FROM purchase p FULL JOIN visit v USING (item)",
}
SPILLING = [
    "SELECT note, item FROM visit ORDER BY note DESC",
    "SELECT item, count(*), string_agg(note, ',' ORDER BY note), count(DISTINCT note) FROM visit GROUP BY 1 ORDER BY 1",
    "SELECT a.note, b.item FROM visit a LEFT JOIN visit b ON b.note = a.note || '' AND b.item > 99 ORDER BY 1",
    "SELECT count(*) FROM (SELECT DISTINCT note || item FROM visit) notes",
    "SELECT item, note, count(*) FROM visit GROUP BY ROLLUP (item, note) ORDER BY 1, 2, 3",
]
# A sort tells a grouping which groups can still be among the first.
FIRST_GROUPS = [
    "SELECT count(*), sum(price) FROM purchase GROUP BY customer, item ORDER BY 1 DESC, 2, customer LIMIT 9",
    "SELECT max(item), avg(price) FROM purchase GROUP BY id ORDER BY id DESC LIMIT 5 OFFSET 3",
    "SELECT min(item) FROM visit GROUP BY note ORDER BY 1 NULLS FIRST LIMIT 7",
    "SELECT item, count(*) FROM visit GROUP BY ROLLUP (item) ORDER BY 1 DESC, 2 LIMIT 4",
    "SELECT count(DISTINCT item) FILTER (WHERE id % 3 = 0), sum(DISTINCT nullif(item % 5, 1)), customer FROM purchase "
    "GROUP BY customer ORDER BY 1 DESC, 2 DESC, 3 LIMIT 20",
]
FRAMES = ["ROWS BETWEEN 300 PRECEDING AND 2 FOLLOWING", "RANGE BETWEEN 400 PRECEDING AND 3 PRECEDING",
          "GROUPS BETWEEN 16 PRECEDING AND 32 FOLLOWING"]
# The operator that must spill, and run on the workers.
SPREAD = {
    **{f"SELECT note, sum(item) OVER (PARTITION BY note < '8' ORDER BY item{', note' * frame.startswith('ROWS')} "
       f"{frame}) FROM visit ORDER BY 1": "WindowAgg" for frame in FRAMES},
    "SELECT note, lag(note, 900) OVER w, last_value(note) OVER w, max(note) OVER w, ntile(7) OVER w FROM visit "
    "WINDOW w AS (PARTITION BY note < '8' ORDER BY item, note) ORDER BY 1": "WindowAgg",
    "SELECT note, rank() OVER w, cume_dist() OVER w, count(*) OVER (PARTITION BY item % 2) FROM visit "
    "WINDOW w AS (PARTITION BY note < '8' ORDER BY item / 100) ORDER BY 1": "WindowAgg",
    "SELECT DISTINCT ON (item) item, note FROM visit ORDER BY item DESC, note": "Unique",
    **{f"SELECT item::text, '-' FROM visit {operation}{every} SELECT (item + 9)::text, '-' FROM purchase ORDER BY 1":
       operation.title() for operation in ("INTERSECT", "EXCEPT") for every in ("", " ALL")},
}


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return answer.rows


def operators(cairn, sql):
    waiting = [json.loads(rows(cairn, f"EXPLAIN (ANALYZE, FORMAT json) {sql}")[0][0])[0]["Plan"]]
    for operator in waiting:
        waiting += operator.get("Plans", [])
    return waiting


def check_same(postgres, cairn, sql):
    expected, got = ask(postgres, sql, "ORDER BY" in sql), ask(cairn, sql, "ORDER BY" in sql)
    assert expected == got, report(sql, expected, got)


def check_joins(postgres, cairn):
    rows(cairn, "SET enable_nestloop = off")
    for method, sql in JOINS.items():
        plan = operators(cairn, sql)
        assert any(operator["Node Type"].startswith(method) for operator in plan), (method, plan)
        check_same(postgres, cairn, sql)

    def ships_no_input():
        plan = operators(cairn, JOINS["Co-partitioned Hash"])
        return plan[1]["Workers"] >= 3 and 0 < sum(step.get("Bytes Between Nodes", 0) for step in plan) < 200
    wait_until(ships_no_input, "colocated partitions are led together")
    assert sum(step.get("Bytes Between Nodes", 0) for step in operators(cairn, JOINS["Shuffle Hash"])) > 50_000
    for sql in ("SELECT * FROM purchase WHERE customer = 7", "SELECT * FROM visit WHERE note = md5('7')"):
        assert [step["Actual Rows"] <= 5 for step in operators(cairn, sql)] == [True], sql


def check_first_groups(postgres, cairn):
    for settings in ("cairn.distribute = never", "cairn.statement_memory = '64kB'", "cairn.distribute = always"):
        rows(cairn, f"SET {settings}")
        for sql in FIRST_GROUPS:
            check_same(postgres, cairn, sql)
    rows(cairn, "RESET ALL")


def check_first_phase_without_hashing(cairn):
    """After many rows that are each a group, it passes rows on as they are. Before, it merges them."""
    rows(cairn, "CREATE TABLE hit (id int PRIMARY KEY, page text);"
                "INSERT INTO hit SELECT g, CASE WHEN g < 40000 THEN g ELSE nullif(g % 3, 0) END "
                "FROM generate_series(0, 49999) g; SET cairn.distribute = always")
    for low, passed_on in ((30000, 10003), (0, 50000)):
        sql = (f"SELECT lower(page), count(*), min(id), sum(id) FROM hit WHERE id >= {low} "
               "GROUP BY 1 ORDER BY 2 DESC, 3 LIMIT 3")
        first, = (step for step in operators(cairn, sql) if step["Node Type"].startswith("Partial"))
        assert first["Actual Rows"] == passed_on, first
        ids = {page: [g for g in range(low, 50000) if (g if g < 40000 else g % 3 or None) == page]
               for page in (None, 1, 2)}
        assert set(rows(cairn, sql)) == {(page and str(page), str(len(own)), str(own[0]), str(sum(own)))
                                         for page, own in ids.items()}


def check_spilling(postgres, cairn):
    for distribute in ("never", "auto"):
        rows(cairn, f"SET cairn.statement_memory = '64kB'; SET cairn.distribute = {distribute}")
        for sql in SPILLING:
            check_same(postgres, cairn, sql)
            assert distribute == "auto" or any("Bytes Spilled" in step for step in operators(cairn, sql)), sql
        for sql, name in SPREAD.items():
            check_same(postgres, cairn, sql)
            steps = [step for step in operators(cairn, sql) if step["Node Type"].startswith(name)]
            if distribute == "auto":
                assert steps[-1]["Actual Loops"] > 1, sql
            else:
                assert name == "Unique" or any("Bytes Spilled" in step for step in steps), sql
    rows(cairn, "RESET ALL")


def check_collations(postgres, cairn):
    """Values that a collation calls equal meet, also after an exchange or a spill."""
    for sql in ("CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
                "CREATE EXTENSION citext", "CREATE TYPE noted AS (note text COLLATE ci)",
                "CREATE VIEW cased AS SELECT item, CASE WHEN item % 2 = 0 THEN upper(left(note, 3)) "
                "ELSE left(note, 3) END COLLATE ci AS note FROM visit"):
        rows(postgres, sql)
        rows(cairn, sql)
    rows(cairn, "SET cairn.statement_memory = '64kB'")
    for sql in ("SELECT count(*) FROM (SELECT note FROM cased EXCEPT SELECT upper(note) FROM cased WHERE item < 900) s",
                "SELECT item % 3, cardinality(array_agg(DISTINCT note)) FROM cased GROUP BY 1 ORDER BY 1",
                "SELECT count(*) FROM (SELECT ROW(note)::noted FROM cased GROUP BY 1) s",
                "SELECT count(*) FROM cased a JOIN cased b ON ARRAY[a.note] = ARRAY[b.note]",
                """SELECT max(translate(note, 'f', 'Ä')::citext COLLATE "de-x-icu")::text FROM visit"""):
        check_same(postgres, cairn, sql)
    rows(cairn, "RESET ALL; DROP VIEW cased")


def check_own_writes(postgres, cairn):
    for sql in ("BEGIN", "DELETE FROM purchase WHERE item < 100", JOINS["Co-partitioned Hash"], "ROLLBACK",
                "SELECT sum(1 / (item - 2999)) FROM purchase", "DELETE FROM customer WHERE id = 1",
                "INSERT INTO purchase VALUES (9999, 1)", "INSERT INTO customer VALUES (5)",
                "UPDATE visit SET note = 'moved' WHERE item = 9", "SELECT item FROM visit WHERE note = 'moved'"):
        check_same(postgres, cairn, sql)
    assert "customer_pkey" in ask(cairn, "INSERT INTO customer VALUES (5)").message


def check_write_skew(first, second):
    for connection in (first, second):
        rows(connection, "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM customer WHERE nation = 77")
    rows(first, "INSERT INTO customer VALUES (5001, 'a', 77)")
    rows(second, "INSERT INTO customer VALUES (5002, 'b', 77)")
    assert [ask(first, "COMMIT").sqlstate, ask(second, "COMMIT").sqlstate] == [None, "40001"]


def check_cancel(connections):
    cairn = connections[0]
    rows(cairn, "SET statement_timeout = 300")
    endless = "SELECT count(*) FROM visit, generate_series(1, 1e12::bigint + item) g WHERE g < 0"
    assert ask(cairn, endless).sqlstate == "57014"
    rows(cairn, "RESET statement_timeout")


def check_definitions(connections):
    first, second, _ = connections
    assert rows(second, "SELECT options FROM cairn.placements WHERE name = 'purchase'") == [
        ("{partitioning=hash,partitions=6,key=customer,colocate_with=public.customer}",)]
    assert rows(second, "SELECT name, count(*) FROM cairn.placements JOIN cairn.partitions USING (table_name) "
                        "WHERE name IN ('item', 'purchase') GROUP BY 1 ORDER BY 1") == [
        ("item", "3"), ("purchase", "6")]
    for options, sqlstate in (("partitioning = 'list'", "22023"), ("key = 'b'", "0A000"), ("key = 'c'", "42703"),
                              ("partitions = 0", "22023"), ("colocate_with = 'item'", "0A000"),
                              ("partitioning = 'range', partitions = 3", "22023"), ("replicas = 9", "22023")):
        assert ask(first, f"CREATE TABLE bad (a int PRIMARY KEY, b int) WITH ({options})").sqlstate == sqlstate, options
    assert ask(first, "ALTER TABLE visit DROP COLUMN note").sqlstate == "42P16"
    rows(second, "INSERT INTO visit VALUES (-1, 'before')")
    rows(first, "CREATE INDEX CONCURRENTLY ON visit (item)")
    rows(second, "INSERT INTO visit VALUES (-1, 'after')")
    assert len(rows(first, "SELECT note FROM visit WHERE item = -1")) == 2
    rows(first, "TRUNCATE visit; INSERT INTO visit VALUES (1, 'only'); ALTER TABLE visit ADD PRIMARY KEY (item, note)")
    assert rows(second, "SELECT count(*), min(note) FROM visit") == [("1", "only")]
    rows(first, "BEGIN; CREATE TABLE undone (a int PRIMARY KEY) WITH (partitions = 2); ROLLBACK")
    rows(first, "ALTER TABLE nation DROP CONSTRAINT nation_pkey; DROP TABLE customer CASCADE")
    rows(first, "CREATE TABLE later (a int PRIMARY KEY) WITH (colocate_with = 'purchase')")
    assert rows(second, "SELECT colocated_with FROM cairn.placements WHERE name = 'later'") == [("public.purchase",)]
    for application in ("pg_dump", "psql"):
        rows(second, f"SET application_name = {application}")
        assert rows(second, "SELECT count(reloptions) FROM pg_class") == [("0",)]
    rows(first, "DROP TABLE later, purchase, visit, nation, item")
    assert ask(second, "SELECT * FROM item WHERE id = 1").sqlstate == "42P01"

    def collected():
        rows(first, "CREATE TABLE passing (); DROP TABLE passing")
        return rows(first, "SELECT name FROM cairn.tables WHERE name LIKE '%sql.1.%'") == []
    wait_until(collected, "the tables of dropped and uncommitted definitions are gone")


def main():
    options = ["--shards", "2", *WITHOUT_UNDO]  # exchanges cross shards; dropped tables must go
    with RecordedPostgres(["fsync=off", "jit=off"]) as oracle, Cluster(sys.argv[1], 3, options) as cluster:
        postgres, connections = connect(oracle.port), [connect(node.port) for node in cluster.nodes]
        cairn = connections[0]
        for definition, placement, query in TABLES:
            for connection, suffix in ((postgres, ""), (cairn, f"WITH ({placement})")):
                rows(connection, f"CREATE TABLE {definition} {suffix}")
                rows(connection, f"INSERT INTO {definition.split()[0]} {query}")
        rows(cairn, "ANALYZE")
        check_joins(postgres, cairn)
        check_first_groups(postgres, cairn)
        check_spilling(postgres, cairn)
        check_collations(postgres, cairn)
        check_own_writes(postgres, cairn)
        check_write_skew(*connections[1:])
        check_cancel(connections)
        check_definitions(connections)
    with Cluster(sys.argv[1], 1, ["--shards", "1"], aged=False) as cluster:  # so one worker has all rows
        check_first_phase_without_hashing(connect(cluster.port))


if __name__ == "__main__":
    main()
