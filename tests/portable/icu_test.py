"""Indexes that another version of ICU has made are noticed, give no wrong answer, and are rebuilt while serving.

    icu_test.py CAIRN          the other version is played by other_icu.c
    icu_test.py CAIRN OTHER    it is that of the binary OTHER
"""
# SPDX-License-Identifier: Apache-2.0
# test-build: release other_icu
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2
import pymongo

from cluster import Cluster, by_tier

CASELESS = {"locale": "en", "strength": 2}
SCHEMA = """
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE plain (name text COLLATE caseless, n int);
CREATE INDEX ON plain (name);
CREATE TABLE distinct_names (name text COLLATE caseless UNIQUE, n int);
CREATE TABLE keyed (name text COLLATE caseless PRIMARY KEY, n int);
CREATE INDEX ON keyed (n);
CREATE TABLE child (name text COLLATE caseless REFERENCES keyed);
CREATE TABLE parted (name text COLLATE caseless, n int, UNIQUE (name, n)) PARTITION BY LIST (n);
CREATE TABLE first_part PARTITION OF parted FOR VALUES IN (1);
CREATE TABLE other_part PARTITION OF parted DEFAULT;
"""
TABLES = ["plain", "distinct_names", "keyed", "parted"]


def sql(node, text):
    """The rows, or the SQLSTATE of an error."""
    connection = psycopg2.connect(host=node.host, port=node.port, dbname="cairn", user="cairn")
    connection.autocommit = True
    try:
        cursor = connection.cursor()
        cursor.execute(text)
        return cursor.fetchall() if cursor.description else []
    except psycopg2.Error as error:
        print(text, "=>", error)
        return error.pgcode
    finally:
        connection.close()


def people(node):
    return pymongo.MongoClient(node.host, node.port, directConnection=True).shop.people


def error_of_insert(collection, name):
    try:
        collection.insert_one({"name": name})
    except pymongo.errors.OperationFailure as error:
        return str(error)
    return ""


def check(node):
    return subprocess.run([node.binary, "check", "--address", node.address], capture_output=True, text=True)


def fill(node):
    assert sql(node, SCHEMA) == []
    for table in TABLES:
        assert sql(node, f"INSERT INTO {table} VALUES ('Éva', 1), ('bob', 2)") == []
    assert sql(node, "INSERT INTO child VALUES ('BOB')") == []
    people(node).create_index("name", unique=True, collation=CASELESS)
    people(node).insert_one({"name": "Éva"})


def check_reads(node):
    for table in TABLES:
        assert sql(node, f"SELECT name FROM {table} WHERE name IN ('éva', 'BOB') ORDER BY 1") == [("bob",), ("Éva",)]


def check_outdated(node):
    report = check(node)
    assert report.returncode == 1 and report.stdout.count("other ICU version") == 6, report
    for table in TABLES:
        assert sql(node, f"INSERT INTO {table} VALUES ('ÉVA', 1)") == "55000"
    assert sql(node, "INSERT INTO child VALUES ('éva')") == "55000"
    assert sql(node, "INSERT INTO distinct_names VALUES ('éva') ON CONFLICT (name) DO NOTHING") == "55000"
    assert sql(node, "UPDATE distinct_names SET name = 'cy' WHERE n = 1") == "55000"
    assert sql(node, "UPDATE distinct_names SET n = 3 WHERE name = 'BOB' RETURNING n") == [(3,)]
    assert "ICU" in error_of_insert(people(node), "ÉVA")
    assert people(node).update_one({"name": "éva"}, {"$inc": {"n": 1}}, collation=CASELESS).modified_count == 1


def follow_remedies(node):
    for table in ["plain", "distinct_names", "keyed", "first_part", "other_part"]:
        check_reads(node)
        (remedy,), = sql(node, f"SELECT remedy FROM cairn.check_table('{table}')")
        assert "CONCURRENTLY" in remedy and sql(node, remedy) == []


def follow_remedies_under_writes(node):
    with ThreadPoolExecutor() as pool:
        rebuilding = pool.submit(follow_remedies, node)
        while not rebuilding.done():
            for table in TABLES:
                assert sql(node, f"INSERT INTO {table} VALUES (gen_random_uuid(), 5)") in ([], "55000")
        rebuilding.result()


def check_rebuilt(node):
    check_reads(node)
    for table in TABLES:
        assert sql(node, f"INSERT INTO {table} VALUES ('cy', 4); DELETE FROM {table} WHERE name = 'CY'") == []
        plan = sql(node, f"SET enable_seqscan = off; EXPLAIN SELECT * FROM {table} WHERE name = 'BOB'")
        assert "Index" in str(plan), plan
    for table in TABLES[1:]:
        assert sql(node, f"INSERT INTO {table} VALUES ('ÉVA', 1)") == "23505"
    assert sql(node, "INSERT INTO parted VALUES ('ÉVA', 1) ON CONFLICT (name, n) DO NOTHING RETURNING n") == []
    assert sql(node, "INSERT INTO child VALUES ('éva')") == []
    people(node).database.command("reIndex", "people")
    assert "E11000" in error_of_insert(people(node), "ÉVA")
    report = check(node)
    assert report.returncode == 0, report


def restart(node, binary, variables):
    node.stop()
    node.binary, node.variables = binary, variables
    node.start()
    node.wait_ready()


def main(binary, other=None):
    with Cluster(binary) as cluster:
        node, = cluster.nodes
        fill(node)
        restart(node, Path(other or binary), {} if other else {"LD_PRELOAD": f"{cluster.binary.parent}/other_icu.so"})
        check_outdated(node)
        by_tier(follow_remedies, follow_remedies_under_writes)(node)
        check_rebuilt(node)
        if not other:
            restart(node, cluster.binary, {})
            check_outdated(node)
            assert sql(node, "REINDEX DATABASE cairn") == []
            check_rebuilt(node)


main(*sys.argv[1:])
