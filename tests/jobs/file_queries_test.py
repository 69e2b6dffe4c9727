#!/usr/bin/python3
"""SQL over files on three nodes: inference, splits, directories, COPY TO, the cache, SQL jobs, and bad input."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: aged
import csv
import gzip
import io
import json
import random
import sys
from decimal import Decimal
from typing import Callable

from cluster import wait_until
from shared_cluster import shared_cluster
from job_client import Client
from parquet_builder import INT32, Leaf, int32s, parquet
from sql_client import Sql


def infers_types(sql: Sql) -> None:
    sql.put("/data/types.csv", "\ufeffid;Price;zip;day;at;ok;ratio;;id\r\n"
            "1;2;01234;2024-02-29;2024-01-01T10:00:00Z;true;1e+3;x;a\r\n\r\n2;2.50;;2024-03-01;;FALSE;1;\"\";b\r\n")
    assert sql.columns("read_csv('/data/types.csv')") == [
        "id bigint", "Price numeric", "zip text", "day date", "at timestamp with time zone", "ok boolean",
        "ratio numeric", "column8 text", "id_9 text"]
    assert sql.rows("""SELECT "Price", zip, ok, column8 FROM read_csv('/data/types.csv') ORDER BY id""") == [
        (2, "01234", True, "x"), (Decimal("2.50"), None, False, "")]
    assert sql.one("SELECT sum(price) FROM read_csv('/data/types.csv') AS t (price numeric(5, 0))") == 5
    sql.put("/data/types.csv", "x,NA\n")  # the same statement now finds other columns
    assert sql.rows("SELECT * FROM read_csv('/data/types.csv', header => false, null_text => 'NA')") == [("x", None)]
    assert sql.columns("read_csv('/data/types.csv')") == ["x text", "NA text"]
    for text, options, notice in [(b"Ada,London\nBob,Paris\n", "", "could be data"),
                                  (b"Ada,2024-01-01\nBob,2024-01-02\n", "", "could be data"),
                                  (b"Ada,London\nBob,Paris\n", ", header => false", None),
                                  (b"name,age\nBob,7\n", "", None),
                                  (b"name,age\nRen\xe9e,7\n", ", encoding => 'latin1'", None)]:
        sql.put("/data/guess.csv", text)
        sql.connection.notices.clear()
        sql.rows(f"SELECT * FROM read_csv('/data/guess.csv'{options})")
        assert [notice in found for found in sql.connection.notices] == ([True] if notice else []), (text, options)
    long = 12345678901234567891
    sql.put("/data/long.csv", f"n\n1e+5\n{long}\n")
    assert sql.rows("SELECT n FROM read_csv('/data/long.csv') ORDER BY n") == [(100000,), (long,)]
    sql.put("/data/long.csv", "n\n" + "1e+5\n" * 400 + f"{long}\n")
    assert sql.one("SELECT max(n) FROM read_csv('/data/long.csv', sample_size => '1KiB')") == long
    sql.fails("""SELECT n FROM read_csv('/data/long.csv', types => '{"n": "double precision"}')""", "22003", "line 402")
    sql.put("/data/a.json", '[{"n": 1, "tags": ["a"], "s": "12"},\n {"n": 1.5, "tags": "none", "late": true}]')
    assert sql.rows("SELECT * FROM read_json('/data/a.json')") == [
        (1, ["a"], "12", None), (Decimal("1.5"), "none", None, True)]
    sql.put("/data/b.json", '{"count": 1, "items": [{"n": 7}]}')
    assert sql.rows("SELECT * FROM read_json('/data/b.json', member => 'items')") == [(7,)]
    for name, encoding, option in [("wide", "utf-16", ""), ("old", "latin1", ", encoding => 'latin1'")]:
        sql.put(f"/data/{name}", "name\ncafé\n".encode(encoding))
        assert sql.rows(f"SELECT name FROM read_csv('/data/{name}'{option})") == [("café",)]


def splits_lose_and_repeat_nothing(sql: Sql) -> None:
    rng = random.Random(1)
    pieces = ["a", "bc", " ", ",", "\n", '"', "é", "\r\n", "word"]
    rows = [(i, "x" + "".join(rng.choices(pieces, k=rng.randrange(30))) + "y") for i in range(3000)]
    text = io.StringIO()
    csv.writer(text).writerows([("id", "note"), *rows])
    lines = "".join(json.dumps({"id": i, "note": note}) + "\n" for i, note in rows)
    sql.put("/data/notes.csv", text.getvalue())
    sql.put("/data/notes.csv.gz", gzip.compress(text.getvalue().encode()))
    sql.put("/data/notes.jsonl", lines)
    for size in ["1KiB", "7001", "1GiB"]:
        for call in ["read_csv('/data/notes.csv'", "read_csv('/data/notes.csv.gz'", "read_json('/data/notes.jsonl'"]:
            assert sql.rows(f"SELECT * FROM {call}, split_size => '{size}') ORDER BY id") == rows, (call, size)
        found = sql.rows(f"SELECT line FROM read_text('/data/notes.jsonl', split_size => '{size}')")
        assert sorted(line for line, in found) == sorted(lines.splitlines())


def edges_of_splits(sql: Sql) -> None:
    sql.put("/data/late-header.csv", "\nname\n" + "x\n" * 1000)
    sql.put("/data/null-first.csv", "\n\n" + "x\n" * 1000)
    for size in ["1KiB", "1GiB"]:
        count = f"SELECT count(*), min(name) FROM read_csv({{}}, split_size => '{size}') AS t (name text)"
        assert sql.rows(count.format("'/data/late-header.csv'")) == [(1000, "x")], size
        assert sql.rows(count.format("'/data/null-first.csv', header => false")) == [(1002, "x")], size
    for delimiter in ",\t":  # a value whose lines look like rows, and hide its quotes from the next split
        sql.put("/data/long.csv", ('a,b\n1,"y\n' + "x,y\n" * 30000 + 'x,y"\n2,z\n').replace(",", delimiter))
        count = f"SELECT count(*) FROM read_csv('/data/long.csv', delimiter => '{delimiter}', split_size => '{{}}')"
        assert sql.one(count.format("1GiB")) == 2
        sql.fails(count.format("32KiB"), "22P04", "line 2: a quote is not closed")


def directories_and_patterns(sql: Sql) -> None:
    for path, text in {"year=2023/city=New%20York/a.csv": "n\n1\n", "year=2024/city=Oslo/a.csv": "n\n2\n3\n",
                       "year=2024/city=__HIVE_DEFAULT_PARTITION__/b.csv": "n\n4\n", "_temporary/c.csv": "junk",
                       "year=2024/city=Oslo/empty.csv": ""}.items():
        sql.put(f"/data/sales/{path}", text)
    assert sql.rows("SELECT * FROM read_csv('/data/sales') ORDER BY n") == [
        (1, 2023, "New York"), (2, 2024, "Oslo"), (3, 2024, "Oslo"), (4, 2024, None)]
    for pattern, total in {"sales/*": 10, "sales/year=2024/*/a.csv": 5, "sales/**/b.csv": 4, "sal?s/*3": 1}.items():
        assert sql.one(f"SELECT sum(n) FROM read_csv('/data/{pattern}')") == total, pattern
    assert sql.one("SELECT filename FROM read_csv('/data/sales/', filename => true) WHERE n = 2") == (
        "/data/sales/year=2024/city=Oslo/a.csv")
    sql.put("/data/sales/year=2025/city=Oslo/a.csv", "n,extra\n5,x\n")
    sql.fails("SELECT * FROM read_csv('/data/sales')", "22P04", 'year=2025/city=Oslo/a.csv: column "extra" is not in')
    assert sql.one("SELECT sum(n) FROM read_csv('/data/sales') WHERE year < 2025") == 10  # that file is not opened
    assert sql.one("SELECT count(extra) FROM read_csv('/data/sales', union_by_name => true)") == 1
    sql.rows("CREATE VIEW sales AS SELECT * FROM read_csv('/data/sales') AS t (n int, year int)")
    assert sql.one("SELECT count(*) FROM sales a JOIN sales b USING (year)") == 11


def bad_input(sql: Sql) -> None:
    lines = ["id,name", *(f"{i},n{i}" for i in range(2000))]
    lines[1500], lines[1700], lines[1900] = "oops,x", "1,2,3", '1,"a"b"'
    sql.put("/data/bad.csv", "\n".join(lines))
    source = "read_csv('/data/bad.csv', split_size => '2KiB', on_error => '{}') AS t (id int, name text)"
    sql.connection.notices.clear()
    assert sql.one(f"SELECT count(*) FROM {source.format('skip')}") == 1997
    assert sum(int(notice.split("skipped ")[1].split()[0]) for notice in sql.connection.notices) == 3
    errors = sql.rows(f"SELECT error FROM {source.format('keep')} WHERE error IS NOT NULL ORDER BY 1")
    assert [error.split(":")[0] for error, in errors] == [f"/data/bad.csv, line {n}" for n in (1501, 1701, 1901)]
    sql.put("/data/bad.csv", "\n".join(lines[:1600]))
    sql.fails(f"SELECT sum(id) FROM {source.format('fail')}", "22P02", '/data/bad.csv, line 1501: column "id"')
    sql.put("/data/bad.jsonl", '{"a": 1}\n{"a": \n{"a": 3}\n')
    sql.fails("SELECT * FROM read_json('/data/bad.jsonl')", "22P04", "/data/bad.jsonl, line 2: ")
    assert sql.one("SELECT sum(a) FROM read_json('/data/bad.jsonl', on_error => 'skip')") == 4
    for sampled, late in [("2024-01-01", "2024-01-01 10:00"), ("2024-01-01 10:00", "2024-01-01 10:00+05")]:
        sql.put("/data/times.csv", "at\n" + f"{sampled}\n" * 200 + late)
        sql.fails("SELECT at FROM read_csv('/data/times.csv', sample_size => '1KiB')", "22007", "line 202")
        assert sql.one("SELECT count(DISTINCT at) FROM read_csv('/data/times.csv') AS t (at date)") == 1
    sql.put("/data/bad.txt", b"fine\n\xff\n")
    sql.put("/data/cut.gz", gzip.compress(b"line\n" * 1000)[:-9])
    for call, code, message in [("read_text('/data/bad.txt')", "22021", "line 2"),
                                ("read_text('/data/cut.gz', on_error => 'skip')", "22P04", "/data/cut.gz"),
                                ("read_parquet('/data/bad.csv')", "22P04", "not a Parquet file"),
                                ("read_csv('/data/nothing*')", "58P01", "no file matches"),
                                ("read_csv('/nowhere/x')", "58P01", "no file matches"),
                                ("read_csv('data.csv')", "22023", "not a path"),
                                ("read_csv('/data/bad.csv', delim => ',')", "42883", 'no option "delim"'),
                                ("read_csv('/data/bad.csv', header => 3)", "22023", "true or false"),
                                ("read_csv()", "42883", "takes a path"),
                                ("(VALUES ('a')) v (p), read_csv(p)", "0A000", "constants")]:
        sql.fails(f"SELECT * FROM {call}", code, message)


def endless_blanks_can_be_cancelled(sql: Sql) -> None:
    """64 GiB of empty lines in 2 MiB: a zstd frame whose blocks each repeat one byte 128 Ki times."""
    head = b"\x28\xb5\x2f\xfd\x00\x38" + (4 << 3).to_bytes(3, "little") + b"a,b\n"
    sql.put("/data/blanks.zst", head + ((128 << 10 << 3 | 2).to_bytes(3, "little") + b"\n") * (1 << 19))
    hasty = Sql(sql.node)
    hasty.rows("SET statement_timeout = 300")
    hasty.fails("SELECT * FROM read_csv('/data/blanks.zst')", "57014", "timeout")


def copies_to_files(sql: Sql) -> None:
    sql.rows("""CREATE TABLE source AS SELECT i AS id, (ARRAY['a/b', 'c', NULL])[i % 3 + 1] AS kind, i % 2 = 0 AS even,
                       nullif(i % 7, 0) * -1.25 AS amount, (i / 8.0)::numeric(9, 3) AS fixed, i / 4.0::float8 AS ratio,
                       date '2020-01-01' + i AS day, timestamptz '1960-01-01' + i * interval '1 hour' AS at,
                       E'a,"\\n' || i || 'z' AS note FROM generate_series(1, 3000) i""")
    wanted = sql.rows("SELECT * FROM source ORDER BY id")
    columns = "id, kind, even::boolean, amount, fixed, ratio::float8, day, at, note"
    for name, options in {"csv": ", HEADER", "json": "", "parquet": ""}.items():
        sql.rows(f"COPY source TO '/data/one.{name}' (FORMAT {name}{options})")
        sql.rows(f"COPY (TABLE source) TO '/data/{name}' (FORMAT {name}{options}, PARTITION_BY (kind, even))")
        for path in [f"one.{name}", name]:
            assert sql.rows(f"SELECT {columns} FROM read_{name}('/data/{path}') ORDER BY id") == wanted, path
    assert sql.names("/data/parquet") == ["_SUCCESS", "kind=__HIVE_DEFAULT_PARTITION__", "kind=a%2Fb", "kind=c"]
    for condition in ["id = 3000", "id > 3000", "1 >= id", "amount < -7", "day <= '2020-01-02'", "note > 'a'"]:
        assert sql.one(f"SELECT count(*) FROM read_parquet('/data/parquet') WHERE {condition}") == (
            sql.one(f"SELECT count(*) FROM source WHERE {condition}")), condition
    sql.rows("COPY (SELECT 1 AS a WHERE false) TO '/data/none.parquet'")
    assert sql.rows("SELECT a FROM read_parquet('/data/none.parquet')") == []
    sql.fails("COPY source TO '/data/csv'", "58P02", "csv")
    sql.fails("COPY source TO '/data/one.csv'", "58P02", "one.csv")
    sql.fails("COPY source TO '/tmp/out.csv'", "58P01", "\\copy")
    sql.fails("COPY (SELECT 1 / (id - 2900) FROM source) TO '/data/partial'", "22012", "division")
    sql.rows("BEGIN; COPY source TO '/data/partial'; ROLLBACK")
    assert "partial" not in sql.names("/data")


def appends_and_overwrites(sql: Sql, other: Sql) -> None:
    def copy(session: Sql, first: int, options: str) -> None:
        session.rows(f"COPY (SELECT n, n % 2 AS odd FROM generate_series({first}, {first} + 1) n) TO '/data/log' "
                     f"(FORMAT parquet, PARTITION_BY (odd), {options})")

    def numbers() -> list[int]:
        return [n for n, in other.rows("SELECT n FROM read_parquet('/data/log') ORDER BY 1")]

    for first, codec in enumerate(["zstd", "gzip", "none", "snappy"]):
        copy(sql, 2 * first, f"APPEND, COMPRESSION {codec}")
    assert numbers() == list(range(8))
    sql.rows("BEGIN")
    copy(sql, 10, "OVERWRITE")
    assert numbers() == list(range(8))
    copy(other, 8, "APPEND")
    sql.fails("COMMIT", "40001", "")
    assert numbers() == list(range(10))
    sql.rows("COPY (SELECT n + 1 AS n FROM read_parquet('/data/log') WHERE n < 2) TO '/data/log' "
             "(FORMAT parquet, OVERWRITE)")
    assert numbers() == [1, 2] and len(sql.names("/data/log")) == 2
    for number in (1, 2):
        sql.rows(f"COPY (SELECT {number}) TO '/data/last.csv' (OVERWRITE)")
        sql.rows(f"COPY (SELECT {number}) TO '/data/packed' (FORMAT csv, APPEND, COMPRESSION gzip)")
    assert sql.get("/data/last.csv") == b"2\n"
    assert sql.one("SELECT sum(column1) FROM read_csv('/data/packed/*.gz')") == 3
    for target, code, message in [
            ("'/data/last.csv' (APPEND)", "0A000", "needs a directory"), ("'/data' (OVERWRITE)", "22023", "within"),
            ("'/data/x' (APPEND, OVERWRITE)", "42601", "conflicting"), ("STDOUT (APPEND)", "42601", "files"),
            ("'/data/x.csv' (COMPRESSION gzip)", "22023", "extension"),
            ("'/data/x' (COMPRESSION lzo)", "22023", "zstd"),
            ("'/data/last.csv/below' (OVERWRITE)", "58P02", "not a directory")]:
        sql.fails(f"COPY (SELECT 1) TO {target}", code, message)


def cached_files_are_never_stale(sql: Sql) -> None:
    query = "SELECT count(*), sum(n), max(s) FROM read_csv('/data/cached', cache => true)"
    sql.put("/data/cached/a", "n,s\n1,x\n2,y\n")
    assert sql.one("SELECT s FROM read_csv('/data/cached', cache => true) WHERE s < 'y'") == "x"
    assert sql.rows(query) == sql.rows(query) == [(2, 3, "y")]
    sql.put("/data/cached/a", "n,s\n1,x\n3,z\n")
    assert sql.rows(query) == [(2, 4, "z")]
    sql.put("/data/cached/b", "n,s\n5,a\n")
    assert sql.rows(query) == [(3, 9, "z")]


def cached_tables_are_never_stale(sql: Sql, other: Sql) -> None:
    """A cached table and a plain one get the same changes, through another node, and must always agree."""
    def check(where: str = "") -> None:
        for mode in ["always", "never", "never"]:
            sql.rows(f"SET cairn.distribute = {mode}")
            assert sql.rows(f"SELECT * FROM fast {where} ORDER BY n + id, id") == sql.rows(
                f"SELECT * FROM slow {where} ORDER BY n + id, id")

    def change(session: Sql, statement: str) -> None:
        session.rows("; ".join(statement.format(table) for table in ["fast", "slow"]))

    change(other, "CREATE TABLE {0} (id int PRIMARY KEY, n int); INSERT INTO {0} SELECT i, i % 7 "
           "FROM generate_series(1, 2500) i")
    for statement in ["CREATE INDEX ON fast (n) WITH (cache)", "ALTER TABLE fast ADD UNIQUE (id, n) WITH (cache)"]:
        other.fails(statement, "0A000", "not for indexes")
    other.rows("ALTER TABLE fast SET (cache)")
    assert "Cached Scan" in str(sql.rows("EXPLAIN SELECT sum(n) FROM fast"))
    check("WHERE n > 3")

    def has_hit_all_rows() -> bool:
        """The table may be split meanwhile, and cached in several segments."""
        check("WHERE n > 3")
        return sql.one("SELECT EXISTS (SELECT FROM cairn.column_cache WHERE source = 'fast' AND hits >= 1 "
                       "GROUP BY column_number HAVING sum(rows) >= 2500)")

    wait_until(has_hit_all_rows, "the cached table is read from the cache")
    for statement in ["UPDATE {} SET n = 99 WHERE id = 5", "DELETE FROM {} WHERE n = 1",
                      "ALTER TABLE {} ADD note text DEFAULT 'x'", "INSERT INTO {0} SELECT -id, n FROM {0}",
                      "ALTER TABLE {0} RESET (cache); DELETE FROM {0} WHERE id > 9; ALTER TABLE fast SET (cache)"]:
        change(other, statement)
        check()
    sql.rows("BEGIN ISOLATION LEVEL REPEATABLE READ")
    check()
    change(other, "UPDATE {} SET n = -1 WHERE id = 2")
    check()
    sql.rows("COMMIT; BEGIN")
    change(sql, "DELETE FROM {} WHERE id < 0")
    check()
    sql.rows("ROLLBACK")
    check()
    change(other, "TRUNCATE {}")
    check()
    sql.rows("RESET cairn.distribute")
    other.rows("CREATE MATERIALIZED VIEW kept WITH (cache) AS SELECT count(*) AS n FROM slow")
    assert "Cached Scan" in str(sql.rows("EXPLAIN TABLE kept")) and sql.one("TABLE kept") == 0
    other.rows("INSERT INTO slow VALUES (1, 1); REFRESH MATERIALIZED VIEW kept")
    assert sql.one("TABLE kept") == 1


def parquet_splits_have_row_groups(sessions: list[Sql]) -> None:
    """Splits without rows would take turns on the nodes too, and could leave all the work to one of them."""
    sessions[0].rows("COPY (SELECT i, repeat('x', 100000) AS pad FROM generate_series(1, 700) t (i)) "
                     "TO '/data/groups.parquet'")
    query = "SELECT sum(i) FROM read_parquet('/data/groups.parquet', cache => true, split_size => '64KiB')"
    assert sessions[0].one(query) == 700 * 701 // 2
    cached = [count for sql in sessions
              for count, in sql.rows("SELECT rows FROM cairn.column_cache WHERE source LIKE '%groups.parquet'")]
    assert len(cached) > 1 and min(cached) > 0, cached


def hadoop_lz4(sql: Sql) -> None:
    def block(plain: bytes) -> bytes:
        """The bytes as literals, if they are 15 to 269."""
        return bytes([0xf0, len(plain) - 15]) + plain

    def framed(plain: bytes, excess: int = 0) -> bytes:
        return (len(plain) + excess).to_bytes(4, "big") + len(block(plain)).to_bytes(4, "big") + block(plain)

    def query(compress: Callable[[bytes], bytes]) -> str:
        sql.put("/data/lz4.parquet", parquet(Leaf(INT32, int32s(*range(20))), codec=5, compress=compress))
        return "SELECT v FROM read_parquet('/data/lz4.parquet')"

    for compress in [framed, lambda page: framed(page[:50]) + framed(page[50:]), block]:  # early Arrow wrote the last
        assert sql.rows(query(compress)) == [(n,) for n in range(20)]
    for damage in [lambda page: framed(page[:50]), lambda page: framed(page)[:-1], lambda page: framed(page, 4),
                   lambda page: framed(page) * 2]:
        sql.fails(query(damage), "22P04", "damaged")


def sql_jobs(sql: Sql) -> None:
    client = Client(sql.node)
    job = json.loads(client.ok("job", "sql", "--json", "--output", "/data/report.csv", """
        CREATE TABLE totals AS SELECT kind, count(*) FROM read_parquet('/data/parquet') GROUP BY 1;
        SELECT * FROM totals ORDER BY 1 -- the last statement's rows are the output"""))["id"]
    assert sql.get("/data/report.csv") == b"kind,count\na/b,1000\nc,1000\n,1000\n"
    assert "SELECT 3\n    COPY 3" in client.ok("job", "logs", str(job))
    assert sql.rows(f"""SELECT type, j.state, tasks_done, a.state, value FROM cairn.jobs j
                        JOIN cairn.job_attempts a ON a.job = id JOIN cairn.job_counters c ON c.job = id
                        WHERE id = {job} AND a.state <> 'lost'""") == [("sql", "succeeded", 1, "succeeded", 6)]
    for statements, message in {"DELETE FROM totals; COPY totals TO '/data/report.csv'": "already exists",
                                "SELEC": "syntax error", "TABLE totals": "needs an output",
                                "DELETE FROM totals; COMMIT": "one transaction"}.items():
        result = client.run("job", "sql", statements)
        assert result.returncode == 1 and message in result.stderr, result.stderr
    job = json.loads(client.ok("job", "sql", "--json", "--no-wait",
                               "DELETE FROM totals; CREATE TABLE slept AS SELECT pg_sleep(1000)::text"))["id"]
    wait_until(lambda: sql.rows(f"SELECT 1 FROM cairn.job_attempts WHERE job = {job}"), "the job runs")
    client.ok("job", "cancel", str(job))
    assert sql.one("WITH d AS (DELETE FROM totals RETURNING 1) SELECT count(*) FROM d") == 3  # its locks are gone


def main() -> None:
    with shared_cluster(sys.argv[1]) as cluster:
        sessions = [Sql(node) for node in cluster.nodes]
        for sql in sessions[:2]:
            sql.rows("SET cairn.distribute = always")
        for i, test in enumerate([infers_types, splits_lose_and_repeat_nothing, directories_and_patterns, bad_input,
                                  copies_to_files, cached_files_are_never_stale, sql_jobs, edges_of_splits, hadoop_lz4,
                                  endless_blanks_can_be_cancelled]):
            test(sessions[i % 3])
            print(test.__name__, "passed", flush=True)
        cached_tables_are_never_stale(*sessions[:2])
        appends_and_overwrites(*sessions[:2])
        parquet_splits_have_row_groups(sessions)


main()
