#!/usr/bin/python3
"""Files as people and other programs save them are read as they are meant, or refused by name."""
# SPDX-License-Identifier: Apache-2.0
import gzip
import sys
import unittest
from datetime import date, datetime
from decimal import Decimal

from cluster import Cluster
from parquet_builder import (BYTES, FIXED, INT32, INT64, INT96, REPEATED, Leaf, element, int32s, int64s, int96, parquet,
                             schema_of)
from sql_client import Sql

sql: Sql


def read(content: str | bytes, options: str = "", columns: str = "") -> list[tuple]:
    sql.put("/data/file.csv", content)
    return sql.rows(f"SELECT * FROM read_csv('/data/file.csv'{options}) {columns}")


def refused(content: str | bytes, code: str, message: str, options: str = "", columns: str = "") -> None:
    sql.put("/data/file.csv", content)
    sql.fails(f"SELECT * FROM read_csv('/data/file.csv'{options}) {columns}", code, message)


class CsvTest(unittest.TestCase):
    def test_files_as_people_save_them(self):
        rows = [(i, f"café {i}") for i in range(300)]
        body = "".join(f"{i},{name}\n" for i, name in rows)
        clean = "id,name\n" + body
        for name, content in {
            "title": "Staff list,\n,\n" + clean,
            "long title": ("Staff list " + "é" * 40 + "\n") * 40 + "\n" + clean,
            "sep": "sep=:\n" + clean.replace(",", ":"),
            "empty rows": clean.replace("\n", "\n,\n \n"),
            "UTF-16": ("Café\n" + clean).encode("utf-16"),
            "UTF-32": clean.encode("utf-32"),
            "carriage returns": ("Staff list\n" + clean).replace("\n", "\r"),
            "padded": clean.replace(",", ", "),
            "trailing delimiters": "id,name\n" + body.replace("\n", ",,\n", 5),
            "joined": clean.replace("\n7,", "\n\ufeffid,name\n7,"),
        }.items():
            for size in ["1KiB", "1GiB"]:
                with self.subTest(name=name, size=size):
                    self.assertEqual(sorted(read(content, f", split_size => '{size}'")), rows)
                    self.assertEqual(sql.columns("read_csv('/data/file.csv')"), ["id bigint", "name text"])

    def test_an_encoding_is_named_and_never_guessed(self):
        for name, codec, word in [("latin1", "cp1252", "5 €"), ("windows-1251", "cp1251", "Москва"),
                                  ("ISO-8859-2", "iso8859-2", "Łódź"), ("shift_jis", "shift_jis", "ソ表"),
                                  ("ibm037", "cp037", "é"), ("utf-16be", "utf-16-be", "é")]:
            with self.subTest(name):
                content = ("id,name\n" + "1,plain\n" * 2000 + f"2,{word}\n").encode(codec)
                rows = read(content, f", split_size => '4KiB', encoding => '{name}'")
                self.assertEqual(sorted(rows), [(1, "plain")] * 2000 + [(2, word)])
                refused(content, "22021", "line 2002" if content.startswith(b"id") else "line 1")
        self.assertEqual(read("name\né\n".encode("utf-8-sig"), ", encoding => 'latin1'"), [("é",)])
        refused(b"name\nx\n\x81 \n", "22P04", "line 3", ", encoding => 'shift_jis'")
        refused("name\n".encode("utf-16-le"), "22P04", "byte-order mark", ", encoding => 'utf-16'")
        for name in ("bytes", "guessed", "", "../utf-8,x"):
            refused("a\n", "22023", "must be", f", encoding => '{name}'")

    def test_stored_text_guesses_no_encoding(self):
        sql.put("/data/stored.csv", "id,name\n1,x\n")
        query = "SELECT name FROM read_csv('/data/stored.csv')"
        sql.rows(f"CREATE VIEW inferred AS {query}; CREATE VIEW declared AS {query} AS t (name text);"
                 f"CREATE MATERIALIZED VIEW kept AS {query};"
                 f"CREATE FUNCTION atomic() RETURNS text BEGIN ATOMIC {query}; END")
        sql.put("/data/stored.csv", "id,name\n1,Москва\n".encode("cp1251"))
        for use in ("TABLE inferred", "TABLE declared", "REFRESH MATERIALIZED VIEW kept", "SELECT atomic()"):
            sql.fails(use, "22021", "line 2")

    def test_the_order_of_day_and_month_is_never_guessed(self):
        declared, march, april = "AS t (day date)", (date(2027, 3, 4),), (date(2027, 4, 3),)
        for day in ("03/04/2027", "3-4-2027 10:00", "03/04/27", "03.04.27"):
            refused(f"day\n{day}\n", "22007", "date_format", columns=declared)
        refused("day\n03/04/2027\n", "22007", "date_format", """, types => '{"day": "date"}'""")
        refused("day\n03/04/27\n13/04/27\n", "22007", "date_format", ", on_error => 'skip'", declared)
        refused("day\n" + "2027-01-01\n" * 2000 + "03/04/2027\n", "22007", "line 2002", columns=declared)
        self.assertEqual(read("day\n03/04/2027\n", ", date_format => 'DD/MM/YYYY'", declared), [april])
        self.assertEqual(read("day\n03/04/27\n03/13/27\nMarch 4 2027\n", columns=declared)[::2], [march, march])
        for last, first in (("03/13/2027", march), ("13/03/2027", april)):
            self.assertEqual(min(read("day\n" + "03/04/2027\n" * 2000 + last, columns=declared)[:2000]), first)
        sql.rows("SET DateStyle = 'ISO, DMY'")
        self.addCleanup(sql.rows, "RESET DateStyle")
        self.assertEqual(read("day\n03/04/2027\n", columns=declared), [april])

    def test_a_directory_gives_no_date_of_an_open_order(self):
        sql.put("/data/dated/day=03-04-2027/a.csv", "n\n1\n")
        sql.fails("SELECT * FROM read_csv('/data/dated') AS t (n int, day date)", "22007", "to_date")

    def test_header_or_data(self):
        self.assertEqual(read("7,a\n8,b\n"), [(7, "a"), (8, "b")])
        self.assertEqual(read("7,a\n8,b\n", columns="AS t (n int, s text)"), [(7, "a"), (8, "b")])
        self.assertEqual(read("7,a\n8,b\n", ", header => true"), [(8, "b")])
        self.assertEqual(read("land,2020,2025\nx,1,2\n"), [("x", 1, 2)])
        refused("Ada,3.5\nAlan,4\n", "22P04", "line 1: this line could be the header or data")
        refused("Who,,What\nid,name,sum\n1,a,2\n", "22P04", "this line or line 2 could be the header")
        refused("name,\nx,5\ny,7\n", "22P04", "skip => 0", ", header => true")
        self.assertEqual(read("name,\nx,5\ny,7\n", ", skip => 0, header => true"), [("x", 5), ("y", 7)])

    def test_a_row_of_totals_is_not_taken_for_data(self):
        body, split = "item,n\n" + "a,1\n" * 600, ", split_size => '1KiB', sample_size => '1KiB'"
        for options in ["", split, ", on_error => 'skip'"]:
            refused(body + "Total,600\n\n", "22P04", "line 602: the last row is the total", options)
        self.assertEqual(read(body + "Total,600\n", f"{split}, total_rows => 'skip'"), [("a", 1)] * 600)
        sql.connection.notices.clear()
        self.assertEqual(len(read(body + "Total,600\n", f"{split}, total_rows => 'keep'")), 601)
        self.assertEqual(len(read(body + "Total,599\n", split)), 601)
        self.assertEqual(sum("looks like a total" in notice for notice in sql.connection.notices), 1)

    def test_options(self):
        self.assertEqual(read('a,"b\nc,d\nid,name\n1,x\n', ", skip => 2"), [(1, "x")])
        self.assertEqual(read("a,b\n1\n,\n", ", short_rows => true, keep_empty_rows => true"),
                         [(1, None), (None, None)])
        content = "# it's a note\nid,name\n" + "1,'a,\\'\nb'\n# 'more\n" * 300
        for size in ["1KiB", "1GiB"]:
            self.assertEqual(read(content, f", quote => '''', escape => '\\', comment => '#', split_size => '{size}'"),
                             [(1, "a,'\nb")] * 300)
        for option in ["skip => -1", "quote => 'ab'", "date_format => 'DD/MM'", "delimiter => ';', quote => ';'"]:
            refused("a\n", "22023", "must", f", {option}")

    def test_decimal_commas(self):
        content = "artikel;menge;preis\nA;1.200;3,50\nB;950;4,20\n"
        self.assertEqual(read(content), [("A", 1200, Decimal("3.50")), ("B", 950, Decimal("4.20"))])
        self.assertEqual(read(content, columns="AS t (menge numeric)"), [(1200,), (950,)])
        refused("artikel;menge\nA;1.200\n", "22P04", "decimal_separator => ','")
        self.assertEqual(read("artikel;menge\nA;1.200\n", ", decimal_separator => '.'"), [("A", Decimal("1.2"))])
        self.assertEqual(read('a,b\nx,"1,200.5"\n', ", decimal_separator => '.'"), [("x", Decimal("1200.5"))])
        refused(content + "C;1;1,5\n" * 200 + "D;1;1.5\n", "22P02", "line 204", ", sample_size => '1KiB'")

    def test_dates(self):
        content = "day\n04/06/2025\n13/06/2025\n"
        for columns in ["", "AS t (day date)"]:
            self.assertEqual(read(content, columns=columns), [(date(2025, 6, 4),), (date(2025, 6, 13),)])
        sql.connection.notices.clear()
        self.assertEqual(read("day\n04/06/2025\n"), [("04/06/2025",)])
        self.assertIn("date_format", "".join(sql.connection.notices))
        self.assertEqual(read("day,at\n04/06/25,4 Jun 2025 7:30\n",
                              ", date_format => 'DD/MM/YY', timestamp_format => '%d %b %Y %H:%M'"),
                         [(date(2025, 6, 4), datetime(2025, 6, 4, 7, 30))])

    def test_late_values_are_not_changed(self):
        for sampled, late, code in [("48151", "00623", "22P02"), ("1.5", "+49", "22P02"), ("true", "no", "22P02"),
                                    ("2025-01-02", "04/06/2025", "22007"), ("2025-01-02 10:00", "today", "22007")]:
            refused("a\n" + f"{sampled}\n" * 400 + late, code, "file.csv, line 402", ", sample_size => '1KiB'")
        for i in range(24):
            sql.put(f"/data/zips/{i:02}.csv", "zip\n" + ("00623" if i == 23 else "48151"))
        self.assertEqual(sql.one("SELECT min(zip) FROM read_csv('/data/zips')"), "00623")


class JsonTest(unittest.TestCase):
    def test_late_members(self):
        for i in range(24):
            sql.put(f"/data/events/{i:02}.jsonl", '{"a": 1, "b": 2, "new": 3}' if i == 23 else '{"a": 1, "b": 2}')
        self.assertEqual(sql.one("SELECT sum(new) FROM read_json('/data/events')"), 3)
        sql.put("/data/events/01.jsonl", '{"a": 1}\n{"a": 1, "rare": 4}')
        sql.fails("SELECT * FROM read_json('/data/events')", "22P04", '01.jsonl, line 2: member "rare"')
        self.assertEqual(sql.one("SELECT sum(a) FROM read_json('/data/events')"), 25)
        self.assertEqual(sql.one("SELECT sum(rare) FROM read_json('/data/events', union_by_name => true)"), 4)

    def test_lone_surrogates(self):
        sql.put("/data/cut.jsonl", r'{"s": "a\ud83dbc\ude00", "n": ["\ude00"]}')
        self.assertEqual(sql.rows("SELECT * FROM read_json('/data/cut.jsonl')"), [("a\ufffdbc\ufffd", ["\ufffd"])])


class ExportTest(unittest.TestCase):
    def test_cairn_reads_what_it_writes(self):
        rows = [("a;b", "x"), (None, None), ("", "it's"), ("a;b", "x")]
        query = "(VALUES ('a;b', 'x'), (NULL, NULL), ('', 'it''s'), ('a;b', 'x'))"
        for i, options in enumerate(["", "(HEADER)", "(DELIMITER ':', NULL 'NA', QUOTE '''', ESCAPE '\\')"]):
            sql.rows(f"COPY {query} TO '/data/own{i}.csv' {options}")
            self.assertEqual(sql.rows(f"SELECT * FROM read_csv('/data/own{i}.csv')"), rows)
        self.assertEqual(sql.get("/data/own0.csv"), b'a;b,x\n,\n"",it\'s\na;b,x\n')

    def test_compression(self):
        query = "(SELECT i, md5(i::text) FROM generate_series(1, 9000) i)"
        for name in ["out.csv", "out.csv.gz", "out.csv.zst"]:
            sql.rows(f"COPY {query} TO '/data/{name}'")
            self.assertEqual(sql.rows(f"SELECT * FROM read_csv('/data/{name}')"), sql.rows(query))
        self.assertEqual(gzip.decompress(sql.get("/data/out.csv.gz")), sql.get("/data/out.csv"))
        self.assertEqual(sql.get("/data/out.csv.zst")[:4], b"\x28\xb5\x2f\xfd")
        sql.rows("COPY (SELECT 1 AS k, 2 AS v) TO '/data/parts.json.gz' (PARTITION_BY (k))")
        self.assertEqual(gzip.decompress(sql.get("/data/parts.json.gz/k=1/part-00000.jsonl.gz")), b'{"v":2}\n')
        sql.fails(f"COPY {query} TO '/data/out.csv.bz2'", "0A000", ".bz2")
        sql.fails(f"COPY {query} TO '/data/out.parquet.gz'", "0A000", "Parquet")

    def test_one_schema(self):
        schemas = set()
        for i, value in enumerate(["1.5", "-2.125", "7", "0.33333333333333333333"]):
            sql.rows(f"COPY (SELECT {value}::numeric AS n) TO '/data/scale{i}.parquet'")
            self.assertEqual(sql.one(f"SELECT n::text FROM read_parquet('/data/scale{i}.parquet')"), value)
            schemas.add(schema_of(sql.get(f"/data/scale{i}.parquet")))
        self.assertEqual(len(schemas), 1)
        sql.rows("COPY (SELECT 1e30 AS large, 1e-30 AS small) TO '/data/far.parquet'")
        self.assertTrue(sql.one("SELECT large = 1e30 AND small = 1e-30 FROM read_parquet('/data/far.parquet')"))


class ParquetTest(unittest.TestCase):
    def texts(self, content: bytes, where: str = "") -> list[str]:
        sql.put("/data/file.parquet", content)
        return [text for text, in sql.rows(f"SELECT v::text FROM read_parquet('/data/file.parquet') {where}")]

    def test_table_formats_are_refused(self):
        content = parquet(Leaf(INT32, int32s(1)))
        for kind, log in {"Delta Lake": "_delta_log/00000000000000000000.json",
                          "Iceberg": "metadata/v1.metadata.json"}.items():
            table = f"/data/lake/{kind[0]}"
            sql.put(f"{table}/data/part-0.parquet", content)
            sql.put(f"{table}/{log}", "{}")
            for path in [table, f"{table}/data", f"{table}/data/part-*", f"/data/lake/**/{kind[0]}/data/*.parquet"]:
                sql.fails(f"SELECT * FROM read_parquet('{path}')", "0A000", kind)
            self.assertEqual(sql.one(f"SELECT v FROM read_parquet('{table}/data/part-0.parquet')"), 1)
        sql.put("/data/lake/plain/part-0.parquet", content)
        self.assertEqual(sql.one("SELECT v FROM read_parquet('/data/lake/*/part-0.parquet')"), 1)

    def test_only_nulls_beside_text(self):
        for i in range(20):
            leaf = Leaf(BYTES, [b"\1\0\0\0x"], converted=0) if i == 1 else Leaf(INT32, [None], logical=11)
            sql.put(f"/data/nulls/{i:02}.parquet", parquet(leaf))
        self.assertEqual(sql.rows("SELECT count(*), max(v) FROM read_parquet('/data/nulls')"), [(20, "x")])

    def test_types(self):
        halves = [b"\x00\x3e", b"\x00\xc0", b"\x00\x7c", b"\x01\x00"]
        self.assertEqual(self.texts(parquet(Leaf(FIXED, halves, logical=15))),
                         ["1.5", "-2", "Infinity", "5.9604645e-08"])
        self.assertEqual(self.texts(parquet(Leaf(FIXED, [b"".join(int32s(14, 3, 1500))], converted=21))),
                         ["1 year 2 mons 3 days 00:00:01.5"])
        for leaf in [Leaf(INT32, int32s(2**31 - 1, 1 - 2**31), converted=6),
                     Leaf(INT64, int64s(2**63 - 1, 1 - 2**63), converted=10)]:
            self.assertEqual(self.texts(parquet(leaf)), ["infinity", "-infinity"])

    def test_legacy_list_of_repeated_field(self):
        groups = [element("v", children=1, converted=3), element("bag", REPEATED, children=1)]
        leaf = Leaf(INT32, int32s(1, 2, 3), name="n", repetition=REPEATED, levels=[(0, 3), (2, 3), (1, 3)])
        self.assertEqual(self.texts(parquet(leaf, groups)), ['[{"n": [1, 2]}, {"n": [3]}]'])

    def test_bounds_need_an_order(self):
        leaf = Leaf(INT32, int32s(1, -1), converted=13, bounds=int32s(-1, 1))  # unsigned, with signed bounds
        self.assertEqual(self.texts(parquet(leaf), "WHERE v > 5"), ["4294967295"])

    def test_spark(self):
        old, new = {"org.apache.spark.version": "2.4.8"}, {"org.apache.spark.version": "3.5.0"}
        days = Leaf(INT32, int32s(-719164, -141428, -141427), converted=6)
        for keys in [old, new | {"org.apache.spark.legacyDateTime": ""}]:
            self.assertEqual(self.texts(parquet(days, keys=keys)), ["0001-01-01", "1582-10-04", "1582-10-15"])
        self.assertEqual(self.texts(parquet(days, keys=new))[1], "1582-10-14")
        times = Leaf(INT96, [int96(-719164, 3600), int96(0, 0)])
        self.assertEqual(self.texts(parquet(times, keys=old)), ["0001-01-01 01:00:00+00", "1970-01-01 00:00:00+00"])
        self.addCleanup(sql.rows, "RESET TimeZone")
        sql.rows("SET TimeZone = 'Asia/Tokyo'")
        sql.fails("SELECT v FROM read_parquet('/data/file.parquet')", "0A000", "legacy calendar")
        self.assertEqual(self.texts(parquet(times, keys=new))[1], "1970-01-01 09:00:00+09")


if __name__ == "__main__":
    with Cluster(sys.argv[1]) as cluster:
        sql = Sql(cluster.nodes[0])
        sql.put("/data/first", "")
        passed = unittest.main(argv=sys.argv[:1], exit=False).result.wasSuccessful()
    sys.exit(0 if passed else 1)
