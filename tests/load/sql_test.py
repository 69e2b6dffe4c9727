#!/usr/bin/python3
"""`cairn load --sql` against three nodes: inferred types, existing tables, and all or nothing."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: aged
import subprocess
import sys
import unittest

from cluster import Cluster
from shared_cluster import shared_cluster

cluster: Cluster


def cairn(*arguments, data="", node=0, code=0):
    result = subprocess.run([cluster.binary, *arguments, "--address", cluster.nodes[node].address], input=data,
                            capture_output=True, text=True)
    assert result.returncode == code, result
    return result.stdout + result.stderr


def rows(query):
    return cairn("sql", "--csv", query, node=1).splitlines()[1:]


class SqlLoadTest(unittest.TestCase):
    def test_types_come_from_the_whole_file(self):
        data = "Id;Zip;Unit price;day;ok;late\n" + "".join(f"{i};0{i};{i}.50;2024-02-29;true;1\n" for i in range(9999))
        output = cairn("load", "-", "--sql", "Items", "--key", "id", data=data + "9999;;;;;x\n")
        self.assertIn("(id bigint, zip text, Unit price numeric, day date, ok boolean, late text)", output)
        self.assertEqual(rows('SELECT count(*), count(zip), max("Unit price") FROM items'), ["10000,9999,9998.50"])
        self.assertEqual(rows("SELECT zip, day + 1 FROM items WHERE id = 7 AND ok"), ["07,2024-03-01"])

    def test_json_columns_and_awkward_text(self):
        data = '{"id":1,"a\\"; --":"x\\ty\\\\N\\n"}\n{"id":2,"doc":{"k":[1,2]},"a\\"; --":""}\n'
        cairn("load", "-", "--sql", "docs", data=data)
        self.assertEqual(rows('SELECT id, length("a""; --"), doc->\'k\'->>1 FROM docs ORDER BY id'), ["1,6,", "2,0,2"])

    def test_existing_table(self):
        cairn("sql", 'CREATE TABLE people (id int PRIMARY KEY, "Name" text, born int, source text DEFAULT \'file\')')
        cairn("load", "-", "--sql", "people", data='name,ID,born\nAda,1,1815\n"",2,""\n')
        self.assertEqual(rows('SELECT id, length("Name"), born, source FROM people ORDER BY id'),
                         ["1,3,1815,file", "2,0,,file"])
        self.assertIn("nothing was stored", cairn("load", "-", "--sql", "people", data="id\n3\n1\n", code=1))
        self.assertEqual(rows("SELECT count(*) FROM people"), ["2"])

    def test_decimal_commas_and_day_first_dates(self):
        data = "artikel;menge;preis;tag;offen\nA;1.200;3,50;04/06/2025;01/02/2025\nB;950;4,20;13/06/2025;\n"
        self.assertIn("Column offen is text", cairn("load", "-", "--sql", "waren", data=data))
        self.assertEqual(rows("SELECT sum(menge), sum(preis), min(tag) FROM waren"), ["2150,7.70,2025-06-04"])
        cairn("sql", "CREATE TABLE lager (menge numeric, tag date, roh text)")
        load, data = ["load", "-", "--sql", "lager"], "menge;tag;roh\n1.200;04/06/2025;1.200\n"
        self.assertIn("--decimal", cairn(*load, data=data, code=1))
        self.assertIn("--date-format", cairn(*load, "--decimal", ",", data=data, code=1))
        cairn(*load, "--decimal", ",", "--date-format", "DD/MM/YYYY", data=data)
        self.assertEqual(rows("SELECT * FROM lager"), ["1200,2025-06-04,1.200"])

    def test_a_refused_row_is_named_by_its_line_in_the_file(self):
        cairn("sql", "CREATE TABLE strict (id int CHECK (id > 0), note text)")
        load, above = ["load", "-", "--sql", "strict"], 'A title\n\nid,note\n1,"two\nlines"\n\n'
        self.assertIn(": line 7, column id: invalid input syntax for type integer",
                      cairn(*load, data=above + "x,y\n", code=1))
        refusal = cairn(*load, data=above + "2,y\n" * 9000 + "0,z\n", code=1)
        self.assertIn(": line 9007: new row for relation", refusal)
        self.assertNotIn("COPY", refusal)
        self.assertIn(": line 1, record 2: ", cairn(*load, data='[{"id": 1}, {"id": 0}]', code=1))

    def test_failure_leaves_no_table(self):
        self.assertIn("line 3", cairn("load", "-", "--sql", "never", data="id,a\n1,x\n2,y,z\n", code=1))
        self.assertIn("duplicate key", cairn("load", "-", "--sql", "never", "--key", "id", data="id\n1\n1\n", code=1))
        self.assertIn("does not exist", cairn("sql", "SELECT * FROM never", code=1))


if __name__ == "__main__":
    with shared_cluster(sys.argv[1]) as cluster:
        passed = unittest.main(argv=sys.argv[:1], exit=False).result.wasSuccessful()
    sys.exit(0 if passed else 1)
