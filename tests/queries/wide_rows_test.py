#!/usr/bin/python3
"""A statement that does not name a long column neither fetches it nor writes it, and none gets it wrong.

An answer of a partition holds at most 4 MiB, and a page of a scan 1 MiB. So the number of requests shows whether the
long values travel. The node is the test's own and is not aged, as splits and other tests would add requests.
"""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster
from oracle import ask, connect
from reads import run

ROWS, AUTHORS = 600, 3
BODY = "id || repeat(md5(id::text), 1024)"  # 32 KB
FEW_REQUESTS = 6


def growth(cluster, cairn, metric, sql):
    before = cluster.nodes[0].metric(metric)
    rows = run(cairn, sql)
    return cluster.nodes[0].metric(metric) - before, rows


def requests(cluster, cairn, sql):
    """The least of three runs, as statistics are sampled in the background."""
    return min(growth(cluster, cairn, "cairn_transaction_reads_total", sql) for _ in range(3))


def check_reads(cluster, cairn, table):
    for sql, expected in [
        ("SELECT count(*) FROM {}", ROWS),
        ("SELECT title FROM {} ORDER BY title DESC LIMIT 1", "title 99"),
        (f"SELECT title FROM {{}} ORDER BY id LIMIT 1 OFFSET {ROWS - 1}", f"title {ROWS}"),
        ("SELECT count(title) FROM {} JOIN authors USING (author) WHERE views = 0", ROWS),
        ("SELECT sum(length(summary)) FROM {}", 300 * ROWS),
        (f"SELECT body = {BODY} FROM {{}} WHERE title = 'title 77'", "t"),
        ("SELECT sum(length(body)) FROM {} WHERE summary LIKE 's%' AND title LIKE '% 7_'", 10 * 32770),
    ]:
        count, rows = requests(cluster, cairn, sql.format(table))
        assert rows == [(str(expected),)] and count <= FEW_REQUESTS, (table, sql, rows, count)
    count, rows = requests(cluster, cairn, f"SELECT count(*) FROM {table} WHERE body = {BODY}")
    assert rows == [(str(ROWS),)] and count > 2 * FEW_REQUESTS, (table, rows, count)


def check_whole(cairn, views):
    for where in ("true", "author = 1", "id IN (1, 4)", "id % 2 = 0", "id > 5 AND length(body) > 0"):
        wrong = f"(body = {BODY} AND title = 'title ' || id AND views = {views}) IS NOT TRUE"
        assert run(cairn, f"SELECT count(*) > 0, bool_or({wrong}) FROM loaded WHERE {where}") == [("t", "f")], where


def check_changes(cluster, cairn):
    """The scans lack the body, and the rows that are locked must have it."""
    logged, _ = growth(cluster, cairn, "cairn_log_synced_bytes_total",
                       "UPDATE loaded SET views = 1 WHERE title LIKE 'title%'")
    assert logged < ROWS * 2000, logged
    check_whole(cairn, 1)
    run(cairn, "BEGIN; SELECT title FROM loaded WHERE author = 1; UPDATE loaded SET views = 2")
    check_whole(cairn, 2)
    deleted = run(cairn, f"DELETE FROM loaded WHERE views = 2 RETURNING body = {BODY}")
    assert deleted == [("t",)] * ROWS
    run(cairn, "ROLLBACK")
    check_whole(cairn, 1)


def check_proofs(cluster, cairn):
    for rule in ("ADD CHECK (views >= 0)", "ADD FOREIGN KEY (author) REFERENCES authors", "ALTER title SET NOT NULL"):
        alter = f"BEGIN; ALTER TABLE {{}} {rule}; ROLLBACK"
        wide, narrow = (requests(cluster, cairn, alter.format(table))[0] for table in ("loaded", "narrow"))
        assert wide <= narrow + FEW_REQUESTS, (rule, wide, narrow)
    run(cairn, "CREATE FUNCTION lacks_body(loaded) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT $1.body IS NULL'")
    for check in ("body IS NULL", "lacks_body(loaded)"):
        assert ask(cairn, f"ALTER TABLE loaded ADD CHECK ({check})").sqlstate == "23514", check


def main():
    with Cluster(sys.argv[1], nodes=1, aged=False) as cluster:
        cairn = connect(cluster.port)
        rows = f"""SELECT id, 0, id % {AUTHORS}, {{}}, 'title ' || id, repeat('s', 300), 0
                   FROM generate_series(1, {ROWS}) id"""
        run(cairn, f"""CREATE TABLE authors (author int PRIMARY KEY);
                       INSERT INTO authors SELECT generate_series(0, {AUTHORS})""")
        for table, body, threshold in (("loaded", BODY, 0), ("inserted", BODY, -1), ("narrow", "''", -1)):
            run(cairn, f"""SET cairn.bulk_threshold = {threshold};
                           CREATE TABLE {table} (id int PRIMARY KEY, gone int, author int, body text, title text,
                                                 summary text, views int);
                           CREATE INDEX ON {table} (author)""")
            run(cairn, f"INSERT INTO {table} {rows.format(body)}")
            run(cairn, f"ALTER TABLE {table} DROP gone; ANALYZE {table}")
        run(cairn, "SET cairn.cache_tables = never; SET cairn.distribute = never")
        check_reads(cluster, cairn, "loaded")
        check_reads(cluster, cairn, "inserted")
        check_changes(cluster, cairn)
        check_proofs(cluster, cairn)


if __name__ == "__main__":
    main()
