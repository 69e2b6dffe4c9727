#!/usr/bin/python3
"""`cairn check` names the indexes that cluster version 2 has damaged, and finds nothing after its repairs.

Version 2 read a literal in an index's predicate in the time zone of whichever session wrote the row.

    check_test.py CAIRN                 restores testdata/zoned_index.tar.xz, a backup of such data
    check_test.py CAIRN OLD             has the binary OLD write it, and starts CAIRN on its directory
    check_test.py CAIRN OLD --record    also writes the backup again
"""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
import tarfile
import threading
from pathlib import Path

import psycopg2

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "lib"), str(TESTS / "upgrade")]
from cluster import Cluster  # noqa: E402
from fixture import without_owner  # noqa: E402
from steps import must_run, run_step  # noqa: E402

BACKUP = TESTS / "sql" / "testdata" / "zoned_index.tar.xz"
NEW_YORK = "SET TIME ZONE 'America/New_York';"  # where 02:00 UTC on the first of January is still in the old year
ITEMS = {"TableName": "items", "BillingMode": "PAY_PER_REQUEST",
         "KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}],
         "AttributeDefinitions": [{"AttributeName": name, "AttributeType": "S"} for name in ("id", "tag")],
         "GlobalSecondaryIndexes": [{"IndexName": "by_tag", "Projection": {"ProjectionType": "ALL"},
                                     "KeySchema": [{"AttributeName": "tag", "KeyType": "HASH"}]}]}


def sql(node, statement, database="cairn"):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname=database)
    connection.autocommit = True
    try:
        with connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else None
    finally:
        connection.close()


def sqlstate(node, statement, database="cairn"):
    try:
        sql(node, statement, database)
    except psycopg2.Error as error:
        return error.pgcode
    return None


def write_old_data(node):
    sql(node, "CREATE DATABASE events")
    for table, options in ("ev", ""), ("spread", "WITH (partitions = 2)"):
        for statement in [
                f"CREATE TABLE {table} (id int PRIMARY KEY, k int, at timestamptz) {options}",
                f"CREATE UNIQUE INDEX {table}_k ON {table} (k) WHERE at >= '2024-01-01'",
                f"{NEW_YORK} INSERT INTO {table} VALUES (1, 7, '2024-01-01 02:00Z'), (2, 8, '2024-01-01 02:00Z')",
                f"INSERT INTO {table} VALUES (3, 7, '2024-01-01 02:00Z'), (4, 9, '2024-01-01 02:00Z')",
                f"{NEW_YORK} DELETE FROM {table} WHERE id = 4"]:
            sql(node, statement, "events")
    for step in [
            '''cql "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"''',
            'cql "CREATE TABLE shop.orders (id text PRIMARY KEY, tags set<text>)"',
            'cql "CREATE INDEX ON shop.orders (tags)"',
            '''cql "INSERT INTO shop.orders (id, tags) VALUES ('first', {'red', 'blue'})"''',
            f"dynamo CreateTable '{json.dumps(ITEMS)}'",
            """dynamo PutItem '{"TableName": "items", "Item": {"id": {"S": "pen"}, "tag": {"S": "red"}}}'""",
            """mongo shop '{"createIndexes": "stock", "indexes": [{"name": "tags", "key": {"tags": 1}}]}'""",
            """mongo shop '{"insert": "stock", "documents": [{"_id": 1, "tags": ["red", "blue"]}]}'"""]:
        must_run(node, step)


def check(node, *arguments):
    done = subprocess.run([node.binary, "check", "--address", node.address, *arguments], capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr


def findings(node, *arguments):
    """Leaves out the replacement of an index that a rebuild in the background is filling."""
    code, text = check(node, "--json", *arguments)
    result = json.loads(text)
    assert result["not_checked"] == 0 and code == (1 if result["findings"] else 0), text
    return [finding for finding in result["findings"] if "_ccnew" not in finding["object"]]


def damage_is_named_and_repaired(node):
    found = findings(node)
    seen = {(item["database"], item["name"], item["object"], item["problem"], item["count"], item["example"])
            for item in found if item["problem"] != "not valid"}
    assert seen == {("events", f"public.{table}", f"{table}_k", *problem) for table in ("ev", "spread")
                    for problem in [("duplicate keys", 1, "id = 1"), ("missing entries", 1, "id = 2"),
                                    ("stray entries", 1, None)]}, found
    code, text = check(node, "ev")
    assert code == 1 and "  REINDEX INDEX CONCURRENTLY public.ev_k;\n" in text and "spread" not in text, text
    assert findings(node, "--database", "shop") == findings(node, "--database", "cairn") == []
    assert check(node, "nothing")[0] == check(node, "--database", "nothing")[0] == 1

    for remedy in {item["remedy"] for item in found}:
        assert sqlstate(node, remedy, "events") == "23505"
    sql(node, "DELETE FROM ev WHERE id = 1; DELETE FROM spread WHERE id = 1", "events")
    for remedy in {item["remedy"] for item in found}:
        sql(node, remedy, "events")
    assert findings(node) == []
    for table in "ev", "spread":
        for k, expected in (7, "23505"), (8, "23505"), (9, None):
            assert sqlstate(node, f"INSERT INTO {table} VALUES (9, {k}, '2025-01-01')", "events") == expected


def other_protocols_are_rebuilt(node):
    for statement in "REINDEX DATABASE cairn", "REINDEX DATABASE CONCURRENTLY cairn":
        sql(node, statement)
        assert "first" in must_run(node, '''cql "SELECT id FROM shop.orders WHERE tags CONTAINS 'blue'"''')
        assert "pen" in must_run(node, """dynamo Scan '{"TableName": "items", "IndexName": "by_tag"}'""")
    must_run(node, """mongo shop '{"reIndex": "stock"}'""")
    find = """mongo shop '{"find": "stock", "filter": {"tags": "blue"}, "hint": "tags"}'"""
    assert "red" in str(must_run(node, find))
    assert run_step(node, """mongo shop '{"reIndex": "nothing"}'""").status == "error 26"
    code, text = check(node)
    assert code == 0 and text.endswith(" and 1 collection: 0 problems.\n"), text


def writers_go_on(node):
    """Neither the check nor a concurrent rebuild makes a writer fail, and the check never sees half a change."""
    sql(node, "CREATE TABLE busy (id int PRIMARY KEY, n int UNIQUE) WITH (partitions = 2)")
    sql(node, "INSERT INTO busy SELECT g, g FROM generate_series(1, 1200) g")
    done, errors = threading.Event(), []

    def write():
        while not done.is_set():
            errors.append(sqlstate(node, "UPDATE busy SET n = n + 1200 WHERE id IN (1, 600, 1200)"))

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for _ in range(3):
            sql(node, "REINDEX TABLE CONCURRENTLY busy")
            assert findings(node, "busy") == []
    finally:
        done.set()
        writer.join()
    assert set(errors) == {None}, errors


def main(binary, old=None, record=None):
    with Cluster(old or binary, 1) as cluster:
        node = cluster.nodes[0]
        if old is None:
            with tarfile.open(BACKUP) as archive:
                archive.extractall(cluster.directory)
            must_run(node, "cairn backup restore --address $address --from backup")
        else:
            write_old_data(node)
            if record:
                must_run(node, "cairn backup create --address $address --to backup")
                with tarfile.open(BACKUP, "w:xz") as archive:
                    archive.add(cluster.directory / "backup", "backup", filter=without_owner)
            node.stop()
            node.binary = Path(binary).resolve()
            node.start()
            cluster.wait_healthy()
        damage_is_named_and_repaired(node)
        other_protocols_are_rebuilt(node)
        writers_go_on(node)
        node.stop()


main(*sys.argv[1:])
