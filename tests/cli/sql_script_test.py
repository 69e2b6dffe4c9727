"""`cairn sql` runs scripts: as one transaction, or with --autocommit, and pg_dump's output. Errors name the line."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, it writes the dumps
import gzip
import subprocess
import sys
import unittest

from cluster import PATIENCE_SECONDS, Cluster
from postgres import Postgres

SOURCE = r"""
CREATE TYPE mood AS ENUM ('a;', 'b');
CREATE TABLE shop (id serial PRIMARY KEY, "na;me" text UNIQUE CHECK ("na;me" <> ''), mood mood, raw bytea);
CREATE TABLE sale (id int GENERATED ALWAYS AS IDENTITY, shop int REFERENCES shop, note text);
CREATE TABLE nothing (id int);
CREATE VIEW names AS SELECT "na;me" FROM shop;
COMMENT ON TABLE shop IS 'two;
\q lines';
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $f$ BEGIN PERFORM $$;$$; RETURN NEW; END; $f$;
CREATE TRIGGER keep BEFORE UPDATE ON shop FOR EACH ROW EXECUTE FUNCTION keep();
CREATE FUNCTION bit_of(b bool) RETURNS int BEGIN ATOMIC SELECT 0; SELECT CASE WHEN b THEN 1 ELSE 0 END; END;
INSERT INTO shop ("na;me", mood, raw) VALUES (E'it''s; é\n\\.\r\n\t--', 'a;', '\x00ff'), ('\.', NULL, NULL);
INSERT INTO sale (shop, note) SELECT 1, repeat('/*é', 500) FROM generate_series(1, 100);
"""
CONTENT = ("SELECT md5(string_agg(s::text, '' ORDER BY id) || (SELECT string_agg(note, '') FROM sale) "
           "|| obj_description('shop'::regclass) || bit_of(true)) FROM shop s")


def sql(script, *arguments, code=0):
    done = subprocess.run([sys.argv[1], "sql", "--address", cluster.nodes[0].address, *arguments], capture_output=True,
                          input=script.encode() if isinstance(script, str) else script, timeout=PATIENCE_SECONDS)
    assert done.returncode == code, done
    return done.stdout.decode(), done.stderr.decode()


def one(query, *arguments):
    return sql("", "--csv", query, *arguments)[0].splitlines()[1]


def exists(name):
    return one(f"SELECT to_regclass('{name}') IS NOT NULL") == "t"


class Scripts(unittest.TestCase):
    def test_one_transaction(self):
        self.assertEqual(sql("CREATE TABLE kept (a int);\n\n-- why\nSELECT 1/0;", code=1), (
            "CREATE TABLE\nROLLBACK\n", "cairn: ERROR 22012: division by zero (line 4)\n"
            "cairn: the transaction that began at line 1 was rolled back\n"))
        self.assertEqual(sql("CREATE TABLE kept (a int); SELECT 1/0", "--csv", code=1)[0].count("ROLLBACK"), 0)
        self.assertEqual(sql("", "SELECT 1/0", code=1), ("", "cairn: ERROR 22012: division by zero\n"))
        sql("CREATE ROLE gone; GRANT ALL ON SCHEMA public TO gone; SELECT 1/0", code=1)
        self.assertEqual(one("SELECT count(*) FROM pg_roles WHERE rolname = 'gone'"), "0")
        self.assertIn("without COMMIT", sql("BEGIN; CREATE TABLE kept (a int)", code=1)[1])
        self.assertIn("without COMMIT", sql("BEGIN; CREATE TABLE kept (a int)", "--autocommit", code=1)[1])
        self.assertIn("began at line 2",
                      sql("BEGIN; COMMIT;\nBEGIN; SAVEPOINT s;\nROLLBACK TO s; SELECT 1/0", "--autocommit",
                          code=1)[1])
        for text in ["'; VACUUM; \\q'", "E'\\'; VACUUM;'", "E'a'\n'\\'; VACUUM;'", "$a$ $$; VACUUM; $a$",
                     '1 "; VACUUM;"', "1 /* /* */; VACUUM; */", "1 -- ; VACUUM;\n", "1 AS a$b$", "'\\'",
                     "1 AS concurrently"]:
            self.assertIn("rolled back", sql(f"CREATE TABLE kept (a int); SELECT {text}; SELECT 1/0;", code=1)[1])
            self.assertEqual(sql(f"SELECT {text}; SELECT 2", "--autocommit"), sql(f"SELECT {text}; SELECT 2"))
        self.assertFalse(exists("kept"))

    def test_content_never_divides_a_script(self):
        inner = cluster.directory / "commits.sql"
        inner.write_text("COMMIT;")
        rows = "COPY whole FROM stdin;\n1\n\\.\n"
        for rest in ["\\nonsense", "SELECT\n\\dt", "SELECT 1;\n\0", "\\echo hello\nSELECT 1/0", f"{rows}SELECT 1/0",
                     "\\copy whole FROM STDIN\n1\n\\.\nSELECT 1/0", "COMMIT; SELECT 1/0", "BEGIN; END; BEGIN",
                     "COMMIT AND CHAIN; SELECT 1/0", f"\\i {inner}\nSELECT 1/0",
                     "ALTER TABLE whole ADD UNIQUE (a) INITIALLY DEFERRED; INSERT INTO whole VALUES (1), (1)"]:
            self.assertIn("rolled back", sql(f"CREATE TABLE whole (a int);\n{rest}", code=1)[1], rest)
            self.assertFalse(exists("whole"), rest)
        for rest in ["VACUUM", "CREATE DATABASE never", "CREATE INDEX CONCURRENTLY ON whole (a)", "\\c cairn",
                     "BEGIN; ROLLBACK", "COMMIT; ROLLBACK", "BEGIN; SET LOCAL timezone = 'CET'; END; SELECT 1",
                     "ROLLBACK; CREATE TABLE whole (a int)", "DO $$ BEGIN COMMIT; END $$"]:
            self.assertIn("--autocommit", sql(f"CREATE TABLE whole (a int);\n{rest}", code=1)[1], rest)
            self.assertFalse(exists("whole"), rest)
        self.assertEqual(sql("BEGIN; CREATE TABLE whole (a int); ROLLBACK"), ("BEGIN\nCREATE TABLE\nROLLBACK\n", ""))
        self.assertEqual(sql(f"CREATE TABLE whole (a int); BEGIN; {rows}COMMIT; -- end\n\\echo done\n", "--csv"),
                         ("done\n", ""))
        sql(f"{rows}\\q\nSELECT 1/0")
        sql(f"BEGIN; {rows}COMMIT;\nBEGIN; {rows}END;\n{rows}")  # as pg_dump writes large objects
        self.assertEqual(one("SELECT count(*) FROM whole"), "5")
        self.assertIn("serializable", sql("BEGIN ISOLATION LEVEL SERIALIZABLE; SHOW transaction_isolation; END")[0])
        self.assertEqual(sql("-- alone\nVACUUM; ; /* still */\n")[0], "VACUUM\n")
        sql("DROP TABLE whole")

    def test_one_by_one(self):
        out, errors = sql("CREATE DATABASE second;\n\\c second\nCREATE TABLE t (a int);\n"
                          "create /* now */ UNIQUE index CONCURRENTLY i ON t (a);\nSELECT 1/0;\nDROP TABLE t;",
                          "--autocommit", code=1)
        self.assertTrue(out.endswith("CREATE INDEX\n"), out)
        self.assertRegex(errors, r"\(line 5\)\n.*is kept")
        sql("\\c second\nINSERT INTO t VALUES (1); SELECT 1/0", code=1)
        self.assertEqual(one("SELECT count(*) FROM t", "--database", "second"), "0")
        self.assertIn("second", sql("", "\\l sec*")[0])
        sql("", "DROP DATABASE second WITH (FORCE)")
        sql("CREATE TABLE alone (a int); SELECT 1/0", "--autocommit", code=1)
        self.assertTrue(exists("alone"))

    def test_lines_of_errors(self):
        for flags in [(), ("--autocommit",)]:
            for script in ["SELECT 'ééééééééé';\nSELECT 1,\nFROM;\n\n", "SELECT 1;\r\nSELECT 1,\r\nmissing\r\n;",
                           ";;SELECT 1;\n/* a\n*/ SELECT\n1/0", "SELECT 1;\n\nSELECT 'open;\n\n",
                           "\n\n/* open\nSELECT 1;", b"SELECT 1;\nSELECT\n'\xe9';\n"]:
                self.assertIn("(line 3)", sql(script, *flags, code=1)[1], script)
        path = cluster.directory / "inner script.sql"
        path.write_text("SELECT 1;\nSELECT 1/0;")
        self.assertIn(f"(line 2 of {path})", sql(f"\\i '{path}'", code=1)[1])
        path.write_text(f"\\i '{path}'")
        self.assertIn("nested", sql(f"\\i '{path}'", code=1)[1])

    def test_files_as_people_save_them(self):
        script = "-- rows\nCREATE TEMP TABLE t (a text);\nCOPY t FROM stdin;\né\n\\.\n\\echo done\nTABLE t"
        for encoding in ["utf-8", "utf-8-sig", "utf-16"]:
            for ending in ["\n", "\r\n", "\r"]:
                self.assertEqual(sql(script.replace("\n", ending).encode(encoding), "--csv")[0], "done\na\né\n")
        self.assertRegex(sql(script.encode("cp1252"), code=1)[1], r"--encoding .*\(line 4\)")
        self.assertIn("--encoding utf-16le", sql("SELECT 1".encode("utf-16le"), code=1)[1])
        self.assertEqual(sql("SELECT 'я' AS a".encode("koi8-r"), "--csv", "--encoding", "koi8-r")[0], "a\nя\n")
        sql("", "--encoding", "none", code=2)
        copy = "CREATE TEMP TABLE t (a text); COPY t FROM STDIN (FORMAT csv); TABLE t"
        for encoding in ["utf-8-sig", "utf-16"]:
            self.assertEqual(sql('"é"\r\n'.encode(encoding), "--csv", copy)[0], "a\né\n")
        self.assertIn("--encoding", sql(b"\xe9\n", copy, code=1)[1])
        self.assertEqual(sql(b"\xe9\n", "--csv", "--encoding", "latin1", copy)[0], "a\né\n")
        self.assertIn("gunzip", sql(gzip.compress(script.encode()), code=1)[1])
        self.assertIn("ends before the line", sql(script.partition("\\.")[0], code=1)[1])
        self.assertIn("not allowed", sql("\\restrict key\n\\echo no", code=1)[1])
        self.assertEqual(sql(""), ("", ""))

    def test_dumps(self):
        name = "the shop's"
        with Postgres() as postgres:
            def tool(program, *arguments):
                done = postgres.tool(program, *postgres.address(), *arguments, name)
                assert done.returncode == 0, done
                return done.stdout
            tool("createdb")
            content = tool("psql", "-XAtq", "-c", SOURCE, "-c", CONTENT).decode().strip()
            self.assertIn("pg_restore", sql(tool("pg_dump", "-Fc"), code=1)[1])
            self.assertIn("--autocommit", sql(tool("pg_dump", "--create"), code=1)[1])
            sql(tool("pg_dump", "--create"), "--autocommit")
            self.assertEqual(one(CONTENT, "--database", name), content)
            for form in [(), ("--rows-per-insert=50",)]:
                sql(tool("pg_dump", "--clean", *form), "--database", name)
                self.assertEqual(one(CONTENT, "--database", name), content)
        for command, parts in {
                "d shop": ['Table "public.shop"', "nextval(", "shop_pkey PRIMARY KEY, btree (id)", "CHECK",
                           "Referenced by:\n    sale FOREIGN KEY", "CREATE TRIGGER keep"],
                "d+ PUBLIC.sa?e": ["always as identity", "Comment"], 'd "names"': ["FROM shop"], "d": ["(6 rows)"],
                "dt+": ["two;", "(3 rows)"], "dt s*": ["(2 rows)"], "dt s_op": ["(0 rows)"], "dt it's": ["(0 rows)"],
                "dv": ["names"], "dm": ["(0 rows)"], "di": ["shop_pkey"], "ds": ["shop_id_seq"], "df+": ["b boolean"],
                "dn+": ["public"], "du+": ["Login"], "l+": [name]}.items():
            out = sql(f"\\{command}", "--database", name)[0]
            for part in parts:
                self.assertIn(part, out)


with Cluster(sys.argv[1]) as cluster:
    unittest.main(argv=sys.argv[:1])
