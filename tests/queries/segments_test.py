#!/usr/bin/python3
"""Scans through column segments give PostgreSQL's answers while the tables change: fresh, stale, folded and evicted."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it counts the bytes of one node's cache
import random
import re
import sys

from cluster import Cluster, wait_until
from oracle import ask, connect
from recording import RecordedPostgres

COLUMNS = "id int PRIMARY KEY, kind int, big bigint, price numeric, day date, ratio float8, flag char(2), note text, " \
          "tags int[], pause interval"
ROWS = "SELECT g, nullif(g % 7, 3), (abs(g) * 7919 % 1009 - 500) * 18000000000000000, " \
       "CASE g % 50 WHEN 0 THEN 1e30 WHEN 1 THEN 'NaN' WHEN 2 THEN NULL ELSE round(g * 1.37, g % 3) END, " \
       "date '2020-01-01' + g % 40, (g - 9) / 8.0, (ARRAY['a', 'b ', ''])[g % 4], " \
       "CASE WHEN g % 9 > 0 THEN repeat(g::text, g % 4) END, ARRAY[g % 3, NULL], g % 5 * interval '1 hour' " \
       "FROM generate_series({}, {}) g"
QUERIES = ["SELECT * FROM {} ORDER BY id + 0",
           "SELECT count(*) FROM {}",
           "SELECT kind, count(*), sum(big), max(note) FROM {} WHERE day < timestamp '2020-01-20' "
           "GROUP BY 1 ORDER BY 1",
           "SELECT id FROM {} WHERE kind <> 0 AND 12 / kind > 3 AND flag IN ('a', 'b') ORDER BY id + 0",
           "SELECT id, price FROM {} WHERE 100 < id + 0 AND big >= 0 AND big < 4e18::bigint ORDER BY id + 0",
           "SELECT id FROM {} WHERE (kind IS NULL OR note LIKE '1%') AND tags[1] = 1 ORDER BY id + 0",
           "SELECT count(*), sum(a.kind) FROM {0} a JOIN {0} b ON a.id = b.kind * 9 + 1 WHERE b.ratio < 3",
           "SELECT id FROM {0} a WHERE id % 90 = 1 AND ratio > 0 AND price > 0 AND "
           "NOT EXISTS (SELECT FROM {0} b WHERE b.kind = a.id AND b.id <> a.id + 7) ORDER BY id + 0",
           "SELECT count(*), count(a.id) FROM {0} a RIGHT JOIN {0} b ON a.big = b.big AND a.day = b.day WHERE b.id < 9",
           "SELECT flag, sum(price * 3 - id + 0.125), sum(big * 1.5 + price) FROM {} WHERE price <> 'NaN' "
           "GROUP BY 1 ORDER BY 1"]


class Pair:
    """The same session on both servers."""

    def __init__(self, postgres, port):
        self.postgres, self.cairn = connect(postgres.port), connect(port)

    def both(self, sql, suffix=""):
        expected, got = ask(self.postgres, sql), ask(self.cairn, sql + suffix)
        assert expected.sqlstate is None and got == expected, f"{sql}\n{str(expected)[:600]}\n{str(got)[:600]}"

    def own(self, sql):
        answer = ask(self.cairn, sql)
        assert answer.sqlstate is None, f"{sql}: {answer}"
        return answer.rows

    def compare(self, table):
        for query in QUERIES:
            self.both(query.format(table))

    def rows_from_cache(self, table):
        plan = str(self.own(f"EXPLAIN ANALYZE SELECT max(kind) FROM {table}"))
        return sum(map(int, re.findall(r"Rows From Cache: (\d+)", plan)))


def random_change(rng, table):
    first = rng.randrange(-20, 700)
    last = first + rng.choice([0, 0, 3, 30])
    where = f"WHERE id BETWEEN {first} AND {last}"
    return rng.choice([f"DELETE FROM {table} {where}",
                       f"UPDATE {table} SET kind = {rng.randrange(12)}, note = '', price = 0.10, big = NULL {where}",
                       f"INSERT INTO {table} {ROWS.format(first, last)} ON CONFLICT DO NOTHING"])


def changing_tables(reader, old, writer):
    """`old` keeps each snapshot while `reader` brings the segments to later ones."""
    rng = random.Random(1)
    writer.both(f"CREATE TABLE plain ({COLUMNS})")
    writer.both(f"CREATE TABLE hashed ({COLUMNS})", " WITH (partitions = 3)")
    writer.both(f"CREATE TABLE parent ({COLUMNS}) PARTITION BY RANGE (id); "
                "CREATE TABLE low PARTITION OF parent FOR VALUES FROM (0) TO (300); "
                "CREATE TABLE rest PARTITION OF parent DEFAULT")
    for table in ["plain", "hashed", "parent"]:
        writer.both(f"INSERT INTO {table} {ROWS.format(1, 600)}")
        wait_until(lambda: reader.rows_from_cache(table) > 0, "a scan reads segments")
        for step in range(12):
            if step % 4 == 0:
                old.both("ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM plain")
            reader.own(f"SET cairn.distribute = {rng.choice(['always', 'never'])}")
            writer.both(random_change(rng, table))
            reader.compare(table)
            old.both(QUERIES[0].format(table))
        old.both("ROLLBACK")
        reader.both(f"BEGIN; UPDATE {table} SET kind = 77 WHERE id BETWEEN 200 AND 260")
        reader.compare(table)
        old.compare(table)
        reader.both("ROLLBACK")
        for change in ["ALTER TABLE {} ADD more int DEFAULT 4", "ALTER TABLE {} DROP pause", "TRUNCATE {}"]:
            writer.both(change.format(table))
            reader.both(QUERIES[0].format(table))


def own_writes(reader, other, all_fit):
    """A transaction's writes are laid over the segments, for its own scans alone."""
    rng = random.Random(2)
    for table, options in [("own", ""), ("own_hashed", " WITH (partitions = 3)")]:
        other.both(f"CREATE TABLE {table} ({COLUMNS})", options)
        other.both(f"INSERT INTO {table} {ROWS.format(1, 900)}")
        other.both(f"CREATE FUNCTION {table}_write() RETURNS int LANGUAGE sql "
                   f"AS 'UPDATE {table} SET kind = 99 WHERE id % 100 = 0 AND id < 700; SELECT 1'")
        reader.own("SET cairn.distribute = never")
        for isolation in ["READ COMMITTED", "REPEATABLE READ"]:
            reader.compare(table)
            reader.both(f"BEGIN ISOLATION LEVEL {isolation}")
            for step in range(4):
                reader.both(f"{random_change(rng, table)}; SAVEPOINT s; {random_change(rng, table)}")
                other.both(f"UPDATE {table} SET kind = {step} WHERE id = {800 + step}")
                reader.both(QUERIES[0].format(table))
                reader.both("ROLLBACK TO s")
                reader.both(QUERIES[2].format(table))
                other.both(QUERIES[0].format(table))
            assert not all_fit or reader.rows_from_cache(table) > 600
            reader.both(f"SELECT sum(kind) FROM {table} WHERE (SELECT {table}_write()) = 1")
            reader.compare(table)
            reader.both("ROLLBACK")
            reader.both(QUERIES[0].format(table))
        other.both(f"DROP TABLE {table}")


def narrowed_subqueries(pair):
    """The subquery groups only the rows of the outer rows that pass, and a join's keys spare the scan most rows."""
    pair.both("CREATE TABLE kinds AS SELECT g AS kind, g % 3 AS class FROM generate_series(0, 8) g")
    pair.own("ANALYZE kinds")
    query = "SELECT kind FROM kinds k WHERE class = 1 AND kind * 1500 > (SELECT {} FROM large WHERE kind = k.kind)"
    for result, is_narrowed in [("0.5 * avg(id)", True), ("9000 / (count(*) - 1)", False)]:
        pair.both(query.format(result) + " ORDER BY 1")
        assert ("Semi Join" in str(pair.own("EXPLAIN " + query.format(result)))) == is_narrowed
    pair.own("SET enable_hashjoin = off; SET cairn.distribute = never")  # a lookup join behind many small batches
    pair.both("SELECT count(*), sum(b.id), max(a.page) FROM large a JOIN large b ON b.id = a.id + 1 "
              "WHERE a.id + 0 IN (SELECT g * 13 FROM generate_series(1, 900) g) OR a.kind = 9")
    pair.own("RESET enable_hashjoin; SET enable_nestloop = off")

    def rows_scanned():
        plan = str(pair.own("EXPLAIN ANALYZE SELECT count(*) FROM large JOIN kinds k ON id = k.kind"))
        return int(re.search(r"Scan on large .*?actual time=\S+ rows=(\d+)", plan)[1])

    wait_until(lambda: rows_scanned() < 2000, "the scan gives few rows")


def shortcuts_of_reports(pair):
    """Keys that rise throughout, fall late or become NULL; sums beyond 64 bits; ties at the end of a top-N."""
    for key in "id / 3", "id / 3 % 3000", "nullif(id / 2, 5000)":
        for distribute in "never", "always":
            pair.own(f"SET cairn.distribute = {distribute}")
            pair.both(f"SELECT {key}, count(*), sum(id), avg(id * 1234.5), min(page) FROM large GROUP BY 1 ORDER BY 1")
    pair.both("SELECT sum(id * 700000000000000), avg(-id * 700000000000000), sum(id * 70000000000000.1) FROM large")
    pair.both("SELECT id FROM large ORDER BY nullif(id % 1000, 7) DESC, id + 0 LIMIT 30")
    pair.both("SELECT sum(extract(minute FROM t)), sum(date_part((ARRAY['dow', 'hour', NULL])[id % 3 + 1], t)), "
              "sum(length(repeat('aé€😀', id % 9))) "
              "FROM large, LATERAL (SELECT date '2020-01-01' + id * interval '7 minutes') s (t)")


def cursors_read_the_cache(pair):
    """The cache also gives them the keys for WHERE CURRENT OF: of a segment's rows, and of those changed since."""
    for table, suffix in ("walked", ""), ("walked_hashed", " WITH (partitions = 3)"):
        hits = f"SELECT sum(hits) FROM cairn.column_cache WHERE source = '{table}'"
        pair.both(f"CREATE TABLE {table} (id int PRIMARY KEY, kind int)", suffix)
        pair.both(f"INSERT INTO {table} SELECT g, g FROM generate_series(1, 300) g")
        wait_until(lambda: pair.rows_from_cache(table) == 300, "the table is cached")
        pair.both(f"UPDATE {table} SET kind = 7 WHERE id = 200")
        before = pair.own(hits)
        pair.both(f"BEGIN; DECLARE c CURSOR FOR SELECT FROM {table} TABLESAMPLE SYSTEM (100) WHERE kind = 7")
        for _ in range(2):
            pair.both(f"MOVE c; UPDATE {table} SET kind = -id WHERE CURRENT OF c")
        pair.both("COMMIT")
        assert pair.own(hits) != before, table
        pair.both(f"SELECT * FROM {table} WHERE kind < 0 ORDER BY id")


def no_setting_is_needed(pair):
    pair.both("CREATE TABLE large (id int PRIMARY KEY, kind int, page text); "
              "INSERT INTO large SELECT g, g % 5, repeat(md5(g::text), 4) FROM generate_series(1, 12000) g")
    pair.own("RESET cairn.cache_tables; ANALYZE large")
    assert "Cached Scan" in str(pair.own("EXPLAIN SELECT max(kind) FROM large"))
    assert "Cached Scan" not in str(pair.own("EXPLAIN SELECT * FROM large WHERE id < 50"))
    assert pair.rows_from_cache("large") == 0
    wait_until(lambda: pair.rows_from_cache("large") == 12000, "a repeated scan reads only segments")
    assert pair.own("SELECT count(*) FROM cairn.column_cache WHERE source = 'large' AND column_number = 3") == [("0",)]
    pair.both("UPDATE large SET kind = 9, page = 'new' WHERE id = 77")
    pair.both("SELECT max(kind), max(page), min(page) FROM large")
    shortcuts_of_reports(pair)
    pair.own("RESET cairn.distribute")
    narrowed_subqueries(pair)
    pair.own("SET cairn.cache_tables = never")
    assert pair.rows_from_cache("large") == 0


def serializable_scans_conflict(first, second):
    first.own("CREATE TABLE duty (id int PRIMARY KEY, on_call bool); INSERT INTO duty VALUES (1, true), (2, true)")
    wait_until(lambda: "Rows From Cache" in str(first.own("EXPLAIN ANALYZE TABLE duty")), "the table is cached")
    for pair, doctor in [(first, 1), (second, 2)]:
        pair.own("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM duty WHERE on_call; "
                 f"UPDATE duty SET on_call = false WHERE id = {doctor}")
    assert [ask(pair.cairn, "COMMIT").sqlstate for pair in (first, second)] == [None, "40001"]


def cached_bytes(pair):
    return int(pair.own("SELECT sum(bytes) FROM cairn.column_cache")[0][0])


def main():
    for budget in [64 << 20, 64 << 10]:
        options = ["--column-cache", str(budget)]
        with RecordedPostgres(part=f"{budget >> 10}-kib") as postgres, Cluster(sys.argv[1], 1, options) as cluster:
            reader, old, writer = (Pair(postgres, cluster.port) for _ in range(3))
            assert cluster.nodes[0].metric("cairn_column_cache_bytes") == 0
            for pair in (reader, old):
                pair.own("SET cairn.cache_tables = always")
            own_writes(reader, old, all_fit=budget > 1 << 20)
            changing_tables(reader, old, writer)
            assert 0 < cached_bytes(reader) <= budget
            wait_until(lambda: cached_bytes(reader) <= cluster.nodes[0].metric("cairn_column_cache_bytes") <= budget,
                       "the metric counts what is cached")
            if budget > 1 << 20:
                serializable_scans_conflict(reader, old)
                cursors_read_the_cache(reader)
                no_setting_is_needed(reader)


if __name__ == "__main__":
    main()
