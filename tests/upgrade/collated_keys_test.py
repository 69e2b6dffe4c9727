#!/usr/bin/python3
"""Indexes of cluster version 3 that ignore a collation give right answers, and rows that break a domain are named.

    collated_keys_test.py CAIRN           restores testdata/collated_keys.tar.xz, a backup of such tables
    collated_keys_test.py --record OLD    has the binary OLD write that backup. It is never written again
"""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
import tarfile
from pathlib import Path

import psycopg2

from cluster import Cluster
from fixture import without_owner
from steps import must_run

BACKUP = Path(__file__).with_name("testdata") / "collated_keys.tar.xz"
OLD_OBJECTS = """
    CREATE EXTENSION citext;
    CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
    CREATE TYPE pair AS (t text COLLATE ci, n int);
    CREATE TABLE twins (id int PRIMARY KEY, p pair UNIQUE);
    INSERT INTO twins VALUES (1, '(a,1)'), (2, '(A,1)'), (3, '(b,1)'), (4, NULL), (5, NULL);
    CREATE TABLE parents (p pair PRIMARY KEY) WITH (partitions = 2);
    CREATE TABLE children (p pair REFERENCES parents ON DELETE CASCADE); CREATE INDEX ON children (p);
    INSERT INTO parents VALUES ('(a,1)'), ('(b,1)'); INSERT INTO children SELECT * FROM parents;
    CREATE TABLE keyed (p pair PRIMARY KEY); INSERT INTO keyed VALUES ('(a,1)');
    CREATE TABLE listed (k int, p pair, UNIQUE (k, p)) PARTITION BY LIST (k);
    CREATE TABLE listed_1 PARTITION OF listed FOR VALUES IN (1); INSERT INTO listed VALUES (1, '(a,1)');
    CREATE TABLE words (w citext COLLATE "de-x-icu" PRIMARY KEY, c citext COLLATE ci UNIQUE, n int);
    CREATE INDEX early ON words (n) WHERE w < 'b'; CREATE INDEX encoded ON words (convert_to(w, 'UTF8'));
    INSERT INTO words VALUES ('a', 'a', 1), ('Ärger', 'Ärger', 1), ('z', 'z', 1);
    CREATE DOMAIN required AS int NOT NULL;
    CREATE TABLE nulls (id int PRIMARY KEY, v required, n int); INSERT INTO nulls VALUES (1, nullif(1::required, 1));
    CREATE VIEW gathered AS SELECT nullif(v, 1) AS v, array_agg(v) AS vs FROM nulls GROUP BY v;
    CREATE VIEW counted AS WITH RECURSIVE r (v) AS (
        SELECT 1::required UNION ALL SELECT nullif(v, 1) FROM r WHERE v IS NOT NULL) SELECT v FROM r"""


def sql(node, *statements):
    """Gives the first column of the last rows, or a SQLSTATE."""
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="old")
    connection.autocommit = True
    try:
        with connection.cursor() as cursor:
            for statement in ["SET enable_seqscan = off", *statements]:
                cursor.execute(statement)
            return [row[0] for row in cursor.fetchall()] if cursor.description else None
    except psycopg2.Error as error:
        return error.pgcode
    finally:
        connection.close()


def findings(node):
    done = subprocess.run([node.binary, "check", "--address", node.address, "--json"], capture_output=True, text=True)
    return sorted((item["object"], item["problem"]) for item in json.loads(done.stdout)["findings"])


def check_old_indexes(node):
    assert sql(node, "SELECT id FROM twins WHERE p = '(A,1)'::pair ORDER BY id") == [1, 2]
    assert sql(node, "INSERT INTO twins VALUES (6, '(b,1)')") == "23505"
    assert sql(node, "SELECT (p).t FROM parents WHERE p = '(B,1)'::pair") == ["b"]
    assert sql(node, "ALTER TABLE parents ADD note text", "CREATE INDEX ON parents (p, note)",
               "REINDEX TABLE children", "DELETE FROM parents WHERE p = '(B,1)'::pair",
               "SELECT (p).t FROM children") == ["a"]
    assert sql(node, "CREATE TABLE listed_2 PARTITION OF listed FOR VALUES IN (2)", "REINDEX TABLE listed",
               "INSERT INTO listed VALUES (2, '(A,1)')",
               "SELECT k FROM listed WHERE p = '(a,1)'::pair ORDER BY k") == [1, 2]
    assert sql(node, "SELECT count(*) FROM pg_inherits, pg_index WHERE inhrelid = indexrelid") == [2]
    assert sql(node, "SELECT w FROM words ORDER BY w") == ["a", "Ärger", "z"]
    assert sql(node, "SELECT w FROM words WHERE n = 1 AND w < 'b' ORDER BY w") == ["a", "Ärger"]
    assert sql(node, "SELECT c FROM words WHERE c > 'A' ORDER BY c") == ["Ärger", "z"]
    assert sql(node, "INSERT INTO words VALUES ('y', 'Z')") == "23505"
    assert sql(node, "INSERT INTO words VALUES ('y', 'Z') ON CONFLICT (c) DO UPDATE SET n = 2 RETURNING w") == ["z"]
    assert sql(node, "INSERT INTO words VALUES ('ä', 'ä', 1)", "UPDATE words SET n = 3 WHERE w = 'ärger'") is None


def check_domains(node):
    assert sql(node, "SELECT v FROM counted") == [1, None]
    replace = "CREATE OR REPLACE VIEW gathered AS SELECT {} AS v, array_agg(v) AS vs FROM nulls GROUP BY nulls.v"
    assert sql(node, replace.format("nullif(v, 1)"), "SELECT v FROM gathered") == [None]
    assert sql(node, replace.format("v")) == "42P16"
    assert sql(node, "UPDATE nulls SET n = 1 RETURNING v") == [None]
    assert sql(node, "INSERT INTO nulls VALUES (2, nullif(1::required, 1))") == "23502"
    # Only the writer can refuse this value: it already has the domain's type, so nothing casts it.
    define = "CREATE OR REPLACE FUNCTION fits(int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN {}; END'"
    assert sql(node, define.format("true"), "CREATE DOMAIN fitting AS int CHECK (fits(VALUE))",
               "CREATE TABLE fitted AS SELECT 1::fitting AS v", define.format("false"),
               "INSERT INTO fitted SELECT v FROM fitted") == "23514"
    assert sql(node, "DROP TABLE fitted") is None


def check_repair(node):
    assert findings(node) == [("twins_p_key", "violating rows"), ("v", "violating rows")], findings(node)
    assert sql(node, "REINDEX TABLE twins") == "23505"
    assert sql(node, "DELETE FROM twins WHERE id = 2", "UPDATE nulls SET v = 1", "REINDEX TABLE twins",
               "REINDEX TABLE words") is None
    assert sql(node, "INSERT INTO twins VALUES (2, '(A,1)')") == "23505"
    assert "twins_p_key" in str(sql(node, "EXPLAIN SELECT id FROM twins WHERE p = '(A,1)'::pair"))
    assert sql(node, "ALTER TABLE keyed ALTER p TYPE pair USING p") is None
    assert sql(node, "INSERT INTO keyed VALUES ('(A,1)')") == "23505"
    assert sql(node, "SELECT w FROM words WHERE n = 3 AND w < 'b'") == ["Ärger"]
    assert findings(node) == []


def record(old):
    with Cluster(old, 1) as cluster:
        node = cluster.nodes[0]
        must_run(node, 'cairn sql --address $address "CREATE DATABASE old"')
        assert sql(node, *OLD_OBJECTS.split(";")) is None
        must_run(node, "cairn backup create --address $address --to backup")
        with tarfile.open(BACKUP, "x:xz") as archive:
            archive.add(cluster.directory / "backup", "backup", filter=without_owner)


def main(binary):
    with Cluster(binary, 1) as cluster:
        node = cluster.nodes[0]
        with tarfile.open(BACKUP) as archive:
            archive.extractall(cluster.directory)
        must_run(node, "cairn backup restore --address $address --from backup")
        check_old_indexes(node)
        check_domains(node)
        check_repair(node)


record(sys.argv[2]) if sys.argv[1] == "--record" else main(sys.argv[1])
