#!/usr/bin/python3
"""cairn.file_typing = '0.2' brings back the types that release 0.2 gave to files, and messages name it."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import sys
import unittest

from both_readers import Readers
from shared_cluster import shared_cluster
from sql_client import Sql

NAMED = "cairn.file_typing = '0.2'"
NANOSECONDS = "2024-01-01T10:00:00.123456789Z"
# The values of a column; its type now; in 0.2's functions; in 0.2's `cairn load`.
CSV = [(["1e-3", "2"], "numeric", "float8", "numeric"),
       (["1e-3", "12345678901234567890123"], "numeric", "numeric", "numeric"),
       (["12E3", "7"], "text", "float8", "text"),
       (["1E5", "2.5"], "numeric", "float8", "text"),
       (["1.", "2"], "text", "numeric", "text"),
       ([".5", "2"], "numeric", "numeric", "text"),
       ([NANOSECONDS], "text", "timestamptz", "text"),
       (["2024-01-01 10:00:00.123456000"], "timestamp", "timestamp", "text"),
       (["2024-01-01 24:00", "2016-12-31 23:59:60"], "text", "timestamp", "text"),
       (["2024-01-01 10:00 CST"], "text", "timestamptz", "text"),
       (["2024-01-01", "2024-01-01 10:00Z"], "text", "timestamptz", "text"),
       (["31.12.2024 10:00:00.123456789"], "text", "timestamp", "text"),
       (["2024-01-01 10:00 PM"], "timestamp", "timestamp", "text"),
       (["2024-01-01 10:00 UTC"], "timestamptz", "timestamptz", "text"),
       (["2024-01-01 10:00 +01:00"], "timestamptz", "timestamptz", "text"),
       (["2024-01-01 10:00+01:00:30"], "timestamptz", "timestamptz", "text"),
       (["2024-01-01 10:00+01:00"], "timestamptz", "timestamptz", "timestamptz"),
       (["007", "7"], "text", "text", "text")]
JSON = [(["10", '""', "9"], "text", "text", "int8"),
        (['"2024-01-31"', '""'], "text", "text", "date"),
        (["true", '""'], "text", "text", "bool"),
        (['{"a": 1}', '""'], "jsonb", "jsonb", "jsonb"),
        (['{"a": 1}', "2"], "jsonb", "jsonb", "text"),
        (['"x"', '""'], "text", "text", "text"),
        (["1E5", "2"], "numeric", "float8", "numeric"),
        ([f'"{NANOSECONDS}"'], "text", "timestamptz", "text")]


def files():
    """One of each kind, with a column for each case."""
    def rows(cases):
        return [[values[row % len(values)] for values, *_ in cases] for row in range(3)]

    csv = "".join(",".join(row) + "\n" for row in [[f"c{i}" for i in range(len(CSV))], *rows(CSV)])
    json = "".join("{" + ", ".join(f'"c{i}": {each}' for i, each in enumerate(row)) + "}\n" for row in rows(JSON))
    return [("csv", csv, CSV), ("json", json, JSON)]


class EarlierTypingTest(unittest.TestCase):
    def setUp(self):
        self.sql = Sql(cluster.nodes[1])
        self.addCleanup(self.sql.connection.close)
        self.readers = Readers(cluster.binary, self.sql)
        self.sql.put("/earlier/times.csv", f"t,n\n{NANOSECONDS},1e-3\n")

    def set_for_database(self):
        self.sql.rows(f"ALTER DATABASE cairn SET {NAMED}")
        self.addCleanup(self.sql.rows, "ALTER DATABASE cairn RESET cairn.file_typing")

    def test_types(self):
        for kind, content, cases in files():
            self.assertEqual(self.readers.both(content, kind)[0].types, [case[1] for case in cases])
        self.set_for_database()
        later = Readers(cluster.binary, Sql(cluster.nodes[1]))
        self.addCleanup(later.sql.connection.close)
        for kind, content, cases in files():
            self.sql.put("/earlier/file", content)
            read = later.select(f"read_{kind}('/earlier/file')")
            self.assertEqual((read.types, len(read.rows)), ([case[2] for case in cases], 3), read.told)
            loaded = later.load(content.encode())
            self.assertEqual((loaded.types, len(loaded.rows)), ([case[3] for case in cases], 3), loaded.told)
            self.assertIn("because cairn.file_typing is '0.2'", loaded.told)

    def test_loaded_rows(self):
        self.set_for_database()
        for content, rows in [(b'{"n": 10}\n{"n": ""}\n{"n": 9}', [("10",), ("9",), (None,)]),
                              (b'{"n": [1]}\n{"n": ""}', [("[1]",), (None,)]),
                              (b'{"n": "x"}\n{"n": ""}', [("",), ("x",)]), (b"n\n1\n\n2\n", [("1",), ("2",)]),
                              (b'id,v\r\n1,"a\r\nb"\r\n', [("1", "a\nb")])]:
            self.assertEqual(self.readers.load(content).rows, rows)

    def test_notices_name_it_where_it_helps(self):
        self.assertIn(f"{NAMED} it is timestamptz", self.readers.select("read_csv('/earlier/times.csv')").told)
        self.assertIn(f"{NAMED} it is bigint", self.readers.load(b'{"n": 10}\n{"n": ""}\n{"n": 9}').told)
        for table in self.readers.both("id,zip\n1,007\n"):
            self.assertIn('"007"', table.told)
            self.assertNotIn("file_typing", table.told)

    def test_errors_name_it_where_it_helps(self):
        source = "read_csv('/earlier/times.csv')"
        self.sql.rows("CREATE TABLE times (t timestamptz)")
        failing = [(f"SELECT 1 FROM {source} WHERE t < now()", "42883"),
                   (f"WITH f AS (SELECT * FROM {source}) SELECT date_trunc('day', t) FROM f", "42883"),
                   (f"SELECT t FROM {source} UNION SELECT now()", "42804"),
                   (f"INSERT INTO times SELECT t FROM {source}", "42804"),
                   (f"CREATE VIEW past AS SELECT 1 AS one FROM {source} WHERE t < now()", "42883")]
        for statement, code in failing:
            self.sql.fails(statement, code, f"SET {NAMED}")
            self.sql.fails(statement, code, '"t" is text, and was timestamp with time zone')
        for statement in [f"SELECT absent FROM {source}",
                          "SELECT 1 FROM read_csv('/earlier/times.csv', all_text => true) WHERE t < now()"]:
            with self.assertRaisesRegex(Exception, "does not exist") as raised:
                self.sql.rows(statement)
            self.assertNotIn("file_typing", str(raised.exception))
        self.sql.rows(f"SET {NAMED}")
        for statement, _ in failing:
            self.sql.rows(statement)
        self.sql.fails("SET cairn.file_typing = '0.1'", "22023", "cairn.file_typing")

    def test_plans_follow_it_and_views_do_not(self):
        query = "SELECT pg_typeof(t)::text AS type FROM read_csv('/earlier/times.csv', cache => true) WHERE t NOTNULL"
        self.sql.rows(f"PREPARE typed AS {query}")
        self.sql.rows(f"CREATE FUNCTION typed() RETURNS text LANGUAGE plpgsql AS $$BEGIN RETURN ({query}); END$$")
        self.sql.rows(f"CREATE VIEW current AS {query}")
        self.sql.rows(f"BEGIN; SET LOCAL {NAMED}; CREATE VIEW earlier AS {query}; "
                      f"CREATE MATERIALIZED VIEW earlier_stored AS {query}; COMMIT")
        earlier = "timestamp with time zone"
        for value, expected in [("0.3", "text"), ("0.2", earlier), ("0.3", "text")]:
            self.sql.rows(f"SET cairn.file_typing = {value}; REFRESH MATERIALIZED VIEW earlier_stored")
            found = [self.sql.one(each) for each in [query, "EXECUTE typed", "SELECT typed()", "TABLE current",
                                                     "TABLE earlier", "TABLE earlier_stored"]]
            self.assertEqual(found, [expected] * 3 + ["text", earlier, earlier])

    def test_other_nodes_read_the_same_types(self):
        self.sql.put("/earlier/many.csv", "t,n\n" + f"{NANOSECONDS},5E1\n" * 2000)
        self.sql.rows(f"SET {NAMED}; SET cairn.distribute = always")
        query = "SELECT sum(n) FROM read_csv('/earlier/many.csv', split_size => '4KiB') WHERE t < now()"
        self.assertIn("Gather", str(self.sql.rows(f"EXPLAIN {query}")))
        self.assertEqual(self.sql.rows(query), [(100000.0,)])


if __name__ == "__main__":
    with shared_cluster(sys.argv[1]) as cluster:
        passed = unittest.main(argv=sys.argv[:1], exit=False).result.wasSuccessful()
    sys.exit(0 if passed else 1)
