#!/usr/bin/python3
"""`cairn load` and SQL's functions make the same table of a file, and say what they skip or change."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import json
import subprocess
import sys
import tempfile
import unittest
from datetime import date
from decimal import Decimal

from both_readers import Readers
from lake_builder import parquet_table
from parquet_builder import BYTES, INT32, INT64, INT96, Leaf, parquet
from shared_cluster import shared_cluster
from sql_client import Sql

sql: Sql
readers: Readers


def column(*values: str) -> str:
    return "id,v\n" + "".join(f'{i},"{v}"\n' if "," in v else f"{i},{v}\n" for i, v in enumerate(values))


class TypingTest(unittest.TestCase):
    def both(self, content, notice, *arguments, **options):
        """Each reader must say `notice`, or nothing if that is empty."""
        read, loaded = readers.both(content, *arguments, **options)
        for told in [read.told, loaded.told]:
            self.assertIn(notice, told)
            if not notice:
                self.assertNotRegex(told, "(?i)notice|warning|\ncolumn ")
        return read

    def test_header_is_not_taken_for_a_title(self):
        content = "name\nLee, Ann\nRay, Bob\nFox, Cy\n"
        for options in ["", ", header => true"]:
            self.assertEqual(self.both(content, "or line 2 could be the header", options=options).names, [])
        self.assertEqual(len(self.both(content, "header", "csv", ", delimiter => '|'", "--delimiter |").rows), 3)
        self.both(content.replace(", ", ",").lower(), '"name" on are skipped')
        sql.fails("SELECT * FROM read_csv('/typing/file', header => true)", "22P04", "line 1")

    def test_text_is_explained_by_a_value(self):
        for shown, *others in [
                ("1E5", "12E3", "2310"), ("NA", "9.5", "100.25"), ("1,234.50", "99.00"), ("2024.1.5",), ("007", "7"),
                ("+4930", "1"), ("$5.00",), ("12 %",), ("1 234", "5"), ("(5)", "5"), ("3,5", "4"), (" 5", "6"),
                ("01/02/2024",), ("31/12/24",), ("5 Jan 24",), ("2023-02-29", "2023-02-28"), ("yes", "true", "false"),
                ("2024-01-01 10:00", "2024-01-01 10:00Z"), ("2024-01-01 10:00:00.123456789",),
                ("2024-01-01 10:00 CST",), ("-", "1", "-", "-", "-"), ("NA", "31.12.2024")]:
            with self.subTest(shown):
                table = self.both(column(*others, shown) if shown != "1E5" else column(shown, *others), f'"{shown}"')
                self.assertEqual(table.types[1], "text")
                self.assertCountEqual([row[1] for row in table.rows], [shown, *others])

    def test_types_of_uncommon_values(self):
        nanoseconds = "2024-01-01T10:00:00.123456789Z"
        csv = {"numeric": [("1e-3", "2"), ("1e-3", "12345678901234567890123"), (".5", "2")],
               "timestamp": [("2024-01-01 10:00:00.123456000",), ("2024-01-01 10:00 PM",)],
               "timestamptz": [(f"2024-01-01 10:00{zone}",) for zone in (" UTC", " +01:00", "+01:00:30", "+01:00")],
               "text": [("1.", "2"), (nanoseconds,), ("2024-01-01 24:00", "2016-12-31 23:59:60"),
                        ("2024-01-01", "2024-01-01 10:00Z"), ("31.12.2024 10:00:00.123456789",)]}
        cases = [(values, name) for name, columns in csv.items() for values in columns]
        rows = [[f"c{i}" for i in range(len(cases))], *([values[row] for values, _ in cases] for row in (0, -1))]
        table, _ = readers.both("".join(",".join(row) + "\n" for row in rows))
        self.assertEqual(table.types, [name for _, name in cases])
        table, _ = readers.both(f'''{{"a": 10, "b": "2024-01-31", "c": true, "d": {{}}, "e": {{}}, "f": 1E5}}
            {{"a": "", "b": "", "c": "", "d": "", "e": 2, "f": 2, "g": "{nanoseconds}"}}''', "json")
        self.assertEqual(table.types, ["text", "text", "text", "jsonb", "jsonb", "numeric", "text"])

    def test_dates_that_cannot_be_misread(self):
        days = ["2024/01/05", "2024/1/5", "2024-1-5", "2024.01.05", "5 Jan 2024", "05-JAN-2024", '"January 5, 2024"']
        for time, kind, shown in ("", "date", ""), (" 9:30", "timestamp", " 09:30:00"):
            values = [day[:-1] + time + '"' if day[0] == '"' else day + time for day in days]
            table, _ = readers.both("id,day\n" + "".join(f"1,{value}\n" for value in values))
            self.assertEqual((table.types[1], set(table.rows)), (kind, {("1", "2024-01-05" + shown)}))

    def test_a_delimiter_at_the_end_of_each_line(self):
        table, _ = readers.both("id;;name;\n1;;a;\n2;;b;\n")
        self.assertEqual((table.names, table.rows), (["id", "name"], [("1", "a"), ("2", "b")]))
        sql.put("/typing/file", b"id,\n" + b"1,\n" * 30000 + b"2,late\n")
        sql.fails("SELECT count(*) FROM read_csv('/typing/file', sample_size => '16KiB')", "22P04",
                  "field 2 has a value")
        self.assertEqual(sql.one("""SELECT max(column2) FROM read_csv('/typing/file', sample_size => '16KiB',
                                                                      types => '{"column2": "text"}')"""), "late")

    def test_codes_among_measures(self):
        for values in [("1E5", "2.5"), ("2.5", "1E5")]:
            self.assertEqual(self.both(column(*values), '"1E5"').types[1], "numeric")

    def test_advice_fits_the_value(self):
        for value in ["007", "12%", "$5.00", "31/12/24"]:
            self.assertEqual("date_format" in self.both(column(value), value).told, "/" in value)
        self.assertIn("zero byte", self.both('{"a":"\\u0000"}', "0x00", "json").told)

    def test_types(self):
        for values, expected, options, flags in [
                (("9.5", "NA", "", "100.25"), ("numeric", "9.5", None, None, "100.25"), ", null_text => 'NA'",
                 "--null NA"),
                (("1,234.50", "99.00"), ("numeric", "1234.50", "99.00"), ", decimal_separator => '.'", "--decimal ."),
                (("2024/12/31",), ("date", "2024-12-31"), ", date_format => 'YYYY/MM/DD'", "--date-format YYYY/MM/DD"),
                (("1.2345678901234567891e+3", ".5"), ("numeric", "1234.5678901234567891", "0.5"), "", ""),
                (("2024-01-01 10:00 Europe/Oslo",), ("timestamptz", "2024-01-01 09:00:00+00"), "", ""),
                (("Ada", "7", "Bob"), ("text", "Ada", "7", "Bob"), "", "")]:
            table = self.both(column(*values), "", "csv", options, flags)
            self.assertEqual((table.types[1], *(row[1] for row in table.rows)), expected)

    def test_rows(self):
        two = [("1", "a"), ("2", "b")]
        for content, notice, rows in [
                ("Staff\n\nid,v\n1,a\n2,b\n", '"Staff"', two), ("id,v\n1,a\n,\n2,b\n", "line 3: rows without", two),
                ('"id",v\n1,a\n\ufeff"id",v\n2,b\n', "line 3: rows that repeat", two), ("id,v\n\n1,a\n2,b\n", "", two),
                ("1,a\n2,b\n", "taken as data", two), ("id, v\n1, a\n2, b\n", '" a" are trimmed', two),
                ("id,id\n1,a\n2,b\n", '"id_2"', two), ("id,v\n1,a\n2 rows\n", "line 3", []),
                ("id,v\n1,a\n2,b,c\n", "line 3", []), ("id\n1\n\n2\n", "blank lines", [("1",), ("2",), (None,)]),
                ('id,v\r\n1,"a\r\nb"\r\n', "", [("1", "a\r\nb")]), (b"id,v\n1,\x80\n", "encoding", []),
                ('id\tv\n1\t"\n2\t"\n', "could be rows", [("1", "\n2\t")]),
                (",id,v\n,1,a\nx,2,b\n", "", [("x", "2", "b"), (None, "1", "a")]),
                ("v,n\na,1\nSum:,2\n", "looks like a total", [("Sum:", "2"), ("a", "1")])]:
            with self.subTest(content):
                self.assertEqual(self.both(content, notice).rows, rows)

    def test_totals(self):
        for content in ["v,n\na,1\nSum:,1\n", "id,v,n\n1,a,5\n2,b,-7\n,TOTAL,-2\n,,\n",
                        'v,n\na,"$1,200.50"\nb,($0.25)\nGrand Total,"$1,200.25"\n',
                        "v;n\na;1.000,5\nb;2\nSumme;1.002,5\n",
                        "v,year,n\na,2020,0.33\nb,2020,0.33\nc,2020,0.33\nTotal,2020,1.00\n",
                        "v,n\na,1\nb,2\nSubtotal,3\nc,4\nSubtotal,4\nTotal,7\n", "v,n\na,1\nTotal,1\nb,2\nTotal,2\n"]:
            with self.subTest(content):
                self.assertEqual(self.both(content, "the total of the rows above it").rows, [])
        for content in ["firm,year,n\nShell,2020,5\nTotal,2020,7\n", "firm,land\nShell,UK\nBP,UK\nTotal,FR\n"]:
            self.assertEqual(len(self.both(content, "looks like a total").rows), content.count("\n") - 1)
        self.assertEqual(len(self.both("v, n\na, 1\nTotal, 1\nb, 2\n", "trimmed").rows), 3)
        content = "id,n\n1,5\n2,7\nTotal,12\n"
        table = self.both(content, "are skipped", "csv", ", total_rows => 'skip'", "--total-rows skip")
        self.assertEqual((table.types, table.rows), (["int8", "int8"], [("1", "5"), ("2", "7")]))
        self.assertEqual(len(readers.both(content, "csv", ", total_rows => 'keep'", "--total-rows keep")[1].rows), 3)

    def test_json(self):
        for content, notice, rows in [
                ('{"a":1,"a":2}', 'member, such as "a"', [("2",)]), ('{"a":"x","a":null}', '"a"', [(None,)]),
                ('{"a":{"x":0,"b":1,"b":2}}', 'member, such as "b"', [('{"b": 2, "x": 0}',)]),
                ('{"a":"\\ud83d"}', "\\ud83d", [("\ufffd",)]), ('{"a":1}\n{"a":""}', 'string ""', [("",), ("1",)]),
                ('{"a":[1]}\n{"a":"1"}\n{"a":""}', "", [('""',), ('"1"',), ("[1]",)]), ('{"":1}', "column1", [("1",)])]:
            with self.subTest(content):
                self.assertEqual(self.both(content, notice, "json").rows, rows)
        self.assertEqual(self.both('{"a":1}\n{"a":"NA"}', "", "json", ", null_text => 'NA'", "--null NA").types,
                         ["int8"])
        self.assertEqual(self.both('{"ID":1,"id":2}', "", "json").names, ["ID", "id"])
        self.assertEqual(sql.rows("SELECT * FROM read_json('/typing/file') AS t (id int)"), [(2,)])
        self.assertIn('"total"', readers.load(b'{"total":5,"items":[{"a":1}]}').told)

    def test_long_names(self):
        first, second = "é" * 32 + "a", "é" * 32 + "b"
        self.assertEqual(len(set(self.both(f"{first},{second}\n1,2\n", second).names)), 2)
        self.assertEqual(self.both(json.dumps({first: 1, second: 2}), second, "json").rows, [("1", "2")])
        readers.load(json.dumps({first: 1, second: 2}).encode(), table="long_names")
        self.assertEqual(readers.load(json.dumps({second: 2, first: 1}).encode(), table="long_names").rows,
                         [("1", "2")] * 2)

    def test_late_values_are_named(self):
        for sampled, late in [("1.5", "12E3"), ("2024-01-01 10:00Z", "2024-01-01 11:00"),
                              ("2024-01-01 10:00", "2024-01-01 10:00:00.1234567")]:
            sql.put("/typing/late", column(*[sampled] * 400, late))
            query = "SELECT count(v) FROM read_csv('/typing/late', sample_size => '1KiB', split_size => '2KiB')"
            self.assertIn(f'"{late}"', sql.told(query, [(401,)]))

    def test_casts_to_declared_types_are_named(self):
        content, columns = b"zip,day\n00623,2024-01-01 10:00\n", "(zip int, day date)"
        sql.put("/typing/cast", content)
        sql.rows(f"CREATE TABLE declared {columns}")
        for table in [readers.load(content, table="declared"),
                      readers.select(f"read_csv('/typing/cast') AS t {columns}")]:
            self.assertRegex(table.told, '(?s)"00623".*drops the times')
        sql.put("/typing/cast", "day\n04/06/2025\n13/06/2025\nunknown\n")
        self.assertEqual(sql.one("SELECT min(day) FROM read_csv('/typing/cast', on_error => 'skip') AS t (day date)"),
                         date(2025, 6, 4))

    def test_parquet(self):
        sql.rows(r"""COPY (SELECT i AS id, i / 7.0::float8 AS ratio, (i / 8.0)::numeric(9, 3) AS fixed, i > 5 AS late,
                     (ARRAY['007', '', E'a\t\\N\n', NULL])[i % 4 + 1] AS code, '\x00ff'::bytea AS raw,
                     timestamptz '1960-01-01' + i * interval '1 hour' AS at, date '2020-01-01' + i AS day,
                     jsonb_build_array(i) AS doc FROM generate_series(1, 600) i) TO '/typing/all.parquet'""")
        content = sql.get("/typing/all.parquet")
        self.assertEqual(len(self.both(content, "", "parquet").rows), 600)
        self.assertEqual(self.both(content[:-9], "Parquet", "parquet").names, [])
        self.assertIn("do not apply", readers.load(content, "--null", "NA").told)
        self.both(parquet(Leaf(INT96, [(1).to_bytes(8, "little") + (2440588).to_bytes(4, "little")])),
                  "nanoseconds", "parquet")
        with tempfile.NamedTemporaryFile(suffix=".parquet", buffering=0) as file:
            file.write(parquet_table([("id", 1, INT64), ("name", 2, BYTES)], [(i, "x") for i in range(30)], 7))
            self.assertIn(b"30 records", subprocess.check_output(
                [readers.binary, "load", file.name, "--prefix", "typing:", "--address", sql.node.address]))

    def test_parquet_files_whose_types_differ(self):
        sql.rows("COPY (SELECT 9007199254740993 AS n) TO '/typing/mixed/a.parquet'")
        sql.rows("COPY (SELECT 0.5::float8 AS n) TO '/typing/mixed/b.parquet'")
        self.assertIn('a.parquet: column "n" has type bigint', readers.select("read_parquet('/typing/mixed')").told)

    def test_option_types(self):
        sql.put("/typing/chosen", "zip,n\n1,1E5\n")
        query = "SELECT * FROM read_csv('/typing/chosen', types => '%s')"
        self.assertIn('"1E5"', sql.told(query % '{"zip": "text", "n": "numeric"}', [("1", 100000)]))
        self.assertIn('"zap"', sql.told(query % '{"zap": "text"}', [(1, "1E5")]))
        for bad in ["", "[]", '{"n": 1}', '{"n": "text dmy"}']:
            sql.fails(query % bad, "22023", "types")
        sql.fails(query % "{}" + " AS t (n text)", "22023", "either")

    def test_views_keep_their_types(self):
        header = "code;n;day;it's\n"
        sql.put("/typing/viewed", header + "x;1,5;13/06/2025;1\n")
        query = """SELECT upper(code), n * 2 AS n, day, "it's" FROM read_csv('/typing/viewed', types => '{}')"""
        sql.rows(f"CREATE VIEW viewed AS {query}; CREATE MATERIALIZED VIEW stored AS {query}")
        sql.put("/typing/viewed", header + "7;1.200;04/06/2025;\n")
        sql.rows("REFRESH MATERIALIZED VIEW stored")
        sql.rows("CREATE VIEW restored AS " + sql.one("SELECT pg_get_viewdef('viewed')"))
        for view in ["viewed", "stored", "restored"]:
            self.assertEqual(readers.select(view).types, ["text", "numeric", "date", "int8"])
            self.assertEqual(sql.rows(f"TABLE {view}"), [("7", Decimal(2400), date(2025, 6, 4), None)])
        sql.put("/typing/viewed", header + "7;1;04/06/2025;007\n")
        sql.fails("TABLE viewed", "22P02", '"007"')

    def test_views_over_parquet_keep_their_types(self):
        sql.put("/typing/v.parquet", parquet_table([("v", 1, INT64)], [(1,)]))
        sql.rows("CREATE VIEW columnar AS SELECT * FROM read_parquet('/typing/v.parquet')")
        sql.put("/typing/v.parquet", parquet_table([("v", 1, INT32)], [(2,)]))
        self.assertEqual((sql.columns("columnar"), sql.rows("TABLE columnar")), (["v bigint"], [(2,)]))
        sql.put("/typing/v.parquet", parquet_table([("v", 1, BYTES)], [("007",)]))
        sql.fails("TABLE columnar", "42804", 'column "v" of view "columnar" has type bigint')


if __name__ == "__main__":
    with shared_cluster(sys.argv[1]) as cluster:
        sql = Sql(cluster.nodes[1])
        readers = Readers(cluster.binary, sql)
        passed = unittest.main(argv=sys.argv[:1], exit=False).result.wasSuccessful()
    sys.exit(0 if passed else 1)
