#!/usr/bin/python3
"""`cairn load` against three nodes: what is stored, what is said, and the exit code."""
# SPDX-License-Identifier: Apache-2.0
import gzip
import json
import socket
import subprocess
import sys
import unittest

from cluster import Cluster, wait_until

cluster: Cluster


def cairn(*arguments, data=None):
    return subprocess.run([cluster.binary, *arguments, "--address", cluster.nodes[0].address], input=data,
                          capture_output=True, cwd=cluster.directory)


def redis(commands, table="default"):
    """The replies to a pipeline of commands; arrays become lists."""
    def read(stream):
        kind, text = stream.read(1), stream.readline()[:-2].decode()
        assert kind != b"-", text
        if kind == b"*":
            return [read(stream) for _ in range(int(text))]
        if kind == b"$":
            return None if text == "-1" else stream.read(int(text) + 2)[:-2].decode()
        return text

    commands = [["TABLE", "USE", table], *commands]
    with socket.create_connection(("127.0.0.1", cluster.port)) as connection, connection.makefile("rb") as stream:
        for command in commands:
            words = [word.encode() for word in command]
            connection.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words))
        return [read(stream) for _ in commands][1:]


def hashes(*keys, table="default"):
    return [dict(zip(flat[::2], flat[1::2])) for flat in redis([["HGETALL", key] for key in keys], table)]


class LoadTest(unittest.TestCase):
    def load(self, data, *options, code=0):
        result = cairn("load", *(options if "--deb822" in options else ("-", *options)), data=data)
        output = (result.stdout + result.stderr).decode()
        self.assertEqual(result.returncode, code, output)
        return output

    def test_compressed_file_into_a_table(self):
        self.assertEqual(cairn("table", "create", "people", "--partitions", "2").returncode, 0)
        text = 'Staff\r\n\r\nName;Id;Note\r\nZoë;7;"a\r\nb"\r\n'
        (cluster.directory / "people.csv.gz").write_bytes(gzip.compress(text.encode("utf-16")))
        result = cairn("load", "people.csv.gz", "--table", "people", "--prefix", "p:")
        self.assertIn("separated by ';', 3 columns, header on line 3, UTF-16, gzip", result.stdout.decode())
        self.assertEqual(hashes("p:7", table="people"), [{"Name": "Zoë", "Id": "7", "Note": "a\nb"}])

    def test_missing_table_stores_nothing_elsewhere(self):
        self.assertIn("nowhere", self.load(b"id,a\nstray,1\n", "--table", "nowhere", code=1))
        self.assertEqual(hashes("stray"), [{}])

    def test_csv_tells_how_to_get_an_sql_table(self):
        self.assertIn("add --sql TABLE", self.load(b"id,a\nhint,x\n"))
        self.assertNotIn("--sql", self.load(b"id,a\nhint,x\n", "--prefix", "p:"))

    def test_key_of_two_columns(self):
        self.load(b"a,b,c\nx,y,z\n", "--key", "a,B")
        self.assertEqual(hashes("x:y"), [{"a": "x", "b": "y", "c": "z"}])
        self.assertIn("no column 'd'; the columns are a, b, c", self.load(b"a,b,c\nx,y,z\n", "--key", "d", code=1))

    def test_deb822_record_replaces_an_earlier_one_whole(self):
        data = b"\xef\xbb\xbfPackage: libfoo\nVersion: 1.0\nDepends: libold\n\nPackage: libfoo\nVersion: 2.0\n"
        self.assertIn("1 record replaced an earlier one", self.load(data, "--deb822", "-"))
        self.assertEqual(hashes("package:libfoo"), [{"Package": "libfoo", "Version": "2.0"}])

    def test_a_key_that_the_loader_chose_must_not_repeat(self):
        data = b"city,year\nOslo,1\nLima,1\nOslo,2\nLima,2\n"
        self.assertRegex(self.load(data, code=1), "line 4 repeats the key 'Oslo' .* --key")
        self.assertEqual(hashes("Oslo"), [{"city": "Oslo", "year": "1"}])
        self.assertIn("4 records", self.load(data, "--key", "city,year"))

    def test_legacy_text_needs_its_encoding(self):
        for encoding, word in (("cp1251", "Москва"), ("cp1250", "Łódź"), ("koi8-r", "Киев"), ("gbk", "北京")):
            data = f"id,name\n{encoding},{word}\n".encode(encoding)
            for options in ((), ("--sql", "legacy")):
                self.assertRegex(self.load(data, *options, code=1), "line 2: .* --encoding")
            self.assertEqual(hashes(encoding), [{}])
            self.load(data, "--encoding", encoding)
            self.assertEqual(hashes(encoding), [{"id": encoding, "name": word}])
        self.assertIn("--encoding must be", self.load(b"", "--encoding", "klingon", code=2))

    def test_an_existing_column_gets_no_date_of_an_open_order(self):
        self.assertEqual(cairn("sql", "CREATE TABLE days (day date)").returncode, 0)
        self.assertIn("--date-format", self.load(b"day\n03/04/27\n", "--sql", "days", code=1))

    def test_last_of_many_wins(self):
        redis([["SET", "many:3", "a string"]])
        records = [{"id": i % 50, f"field{i}": str(i)} for i in range(10_000)]
        output = self.load("\n".join(map(json.dumps, records)).encode(), "--prefix", "many:", "--key", "id")
        self.assertIn("10,000 records", output)
        self.assertIn("9,951 records replaced", output)
        self.assertEqual(hashes(*(f"many:{i}" for i in range(50))),
                         [{**record, "id": str(record["id"])} for record in records[-50:]])

    def test_error_names_its_line_and_what_was_stored(self):
        data = b"Package: alpha\nVersion: 1\n\nPackage: beta\nVersion: 2\n\nPackage: gamma\nVersion 3\n"
        self.assertRegex(self.load(data, "--deb822", "-", code=1), "line 8 .* 2 records stored")
        self.assertEqual([len(record) for record in hashes("package:alpha", "package:beta", "package:gamma")],
                         [2, 2, 0])

    def test_nothing_stored_is_a_failure(self):
        self.assertIn("not deb822", self.load(b'{"Package":"a"}\n', "--deb822", "-", code=1))
        self.assertIn("no records", self.load(b"id,name\n", code=1))
        self.assertIn("nothing was stored", self.load(b"Source: a\n", code=1))

    def test_record_without_a_key_is_reported(self):
        self.assertIn("the first on line 3", self.load(b"id,a\nkept,1\n,2\n", code=1))
        self.assertEqual(hashes("kept"), [{"id": "kept", "a": "1"}])

    def test_load_survives_the_loss_of_a_node(self):
        self.assertEqual(cairn("table", "create", "bulk", "--partitions", "3").returncode, 0)
        rows = [f"{i % 9_000},{i:060}\n".encode() for i in range(12_000)]
        command = [cluster.binary, "load", "-", "--table", "bulk", "--key", "id",
                   "--address", cluster.nodes[0].address]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as loader:
            loader.stdin.write(b"id,value\n" + b"".join(rows[:8_000]))
            loader.stdin.flush()
            wait_until(lambda: redis([["DBSIZE"]], "bulk") != ["0"], "the load has begun")
            cluster.nodes[2].kill()
            loader.stdin.write(b"".join(rows[8_000:]))
        cluster.nodes[2].start()
        cluster.wait_healthy()
        self.assertEqual(loader.returncode, 0)
        self.assertEqual(redis([["DBSIZE"], ["HGET", "2999", "value"]], "bulk"), ["9000", f"{11_999:060}"])


if __name__ == "__main__":
    with Cluster(sys.argv[1], nodes=3) as cluster:
        passed = unittest.main(argv=sys.argv[:1], exit=False).result.wasSuccessful()
    sys.exit(0 if passed else 1)
