#!/usr/bin/python3
"""Views, checks and indexes that cluster version 2 stored mean one thing in every session, also after later DDL.

    stored_sql_test.py CAIRN           restores testdata/stored_sql.tar.xz, a backup of such objects
    stored_sql_test.py --record OLD    has the binary OLD write that backup. It is never written again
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

BACKUP = Path(__file__).with_name("testdata") / "stored_sql.tar.xz"
OLD_OBJECTS = """
    CREATE SCHEMA app; CREATE SCHEMA other; SET search_path = app, public;
    CREATE TYPE public.mood AS ENUM ('sad', 'glad'); CREATE SEQUENCE s; CREATE SEQUENCE other.s START 1000;
    CREATE TABLE ev (id serial PRIMARY KEY, k text CHECK (k IN ('a', 'b')), m mood DEFAULT 'sad', at timestamptz,
                     seen timestamptz DEFAULT 'now');
    CREATE UNIQUE INDEX zoned ON ev (k) WHERE at >= '2024-01-01';
    CREATE INDEX with_offset ON ev (k) WHERE at >= '2024-01-01 00:00+00';
    CREATE INDEX lowered ON ev (lower(k));
    INSERT INTO ev (k, at) VALUES ('a', '2024-01-01 02:00Z');
    CREATE VIEW recent AS SELECT id, nextval('s') AS n FROM ev WHERE at >= '2024-01-01' AND m < 'glad'::mood;
    CREATE VIEW inner_view AS SELECT 1 AS one;
    CREATE VIEW outer_view AS SELECT (SELECT k FROM inner_view) AS k FROM ev WHERE id = 1;
    CREATE VIEW as_json AS SELECT to_jsonb(ev) ? 'note' AS has_note, 1 AS note FROM ev WHERE id = 1;
    ALTER TABLE ev ADD COLUMN note text;
    CREATE TABLE broken (at timestamptz, due timestamp DEFAULT ((now() + interval '1 day') AT TIME ZONE 'utc'))"""


def sql(node, *statements):
    """Runs in a session that is unlike the one that made the objects. Gives the last rows, or a SQLSTATE."""
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="old")
    connection.autocommit = True
    try:
        with connection.cursor() as cursor:
            for statement in ["SET search_path = other; SET TIME ZONE 'America/New_York'", *statements]:
                cursor.execute(statement)
            return cursor.fetchall() if cursor.description else None
    except psycopg2.Error as error:
        return error.pgcode
    finally:
        connection.close()


def findings(node):
    done = subprocess.run([node.binary, "check", "--address", node.address, "--json"], capture_output=True, text=True)
    return json.loads(done.stdout)["findings"]


def check_meaning(node):
    assert sql(node, "SELECT id, n < 1000 FROM app.recent") == [(1, True)]
    assert sql(node, "SELECT k FROM app.outer_view") == [("a",)]
    assert sql(node, "SELECT has_note FROM app.as_json") == [(True,)]
    assert sql(node, "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'c'") == [
        ("CHECK ((k = ANY (ARRAY['a'::text, 'b'::text])))",)]
    assert sql(node, "INSERT INTO app.ev (k, at) VALUES ('a', '2024-01-01 02:00Z')") == "23505"
    assert sql(node, "BEGIN", "INSERT INTO app.ev (k) VALUES ('b') RETURNING seen = now()") == [(True,)]
    assert sql(node, "SELECT count(*) FROM app.broken") == [(0,)]
    assert isinstance(sql(node, "INSERT INTO app.broken (at) VALUES (now())"), str)


def record(old):
    with Cluster(old, 1) as cluster:
        node = cluster.nodes[0]
        must_run(node, 'cairn sql --address $address "CREATE DATABASE old"')
        assert sql(node, "SET TIME ZONE 'UTC'", *OLD_OBJECTS.split(";")) is None
        must_run(node, "cairn backup create --address $address --to backup")
        with tarfile.open(BACKUP, "x:xz") as archive:
            archive.add(cluster.directory / "backup", "backup", filter=without_owner)


def main(binary):
    with Cluster(binary, 1) as cluster:
        node = cluster.nodes[0]
        with tarfile.open(BACKUP) as archive:
            archive.extractall(cluster.directory)
        must_run(node, "cairn backup restore --address $address --from backup")
        check_meaning(node)
        found = findings(node)
        assert [(item["object"], item["problem"]) for item in found] == [("zoned", "not valid")], found
        assert sql(node, found[0]["remedy"],
                   "CREATE OR REPLACE VIEW app.inner_view AS SELECT 1 AS one, 'inner' AS k",
                   "CREATE TYPE app.mood AS ENUM ('glad', 'sad')",
                   "ALTER TYPE public.mood RENAME VALUE 'glad' TO 'happy'") is None
        node.stop()
        node.start()
        cluster.wait_healthy()
        check_meaning(node)
        assert findings(node) == []


record(sys.argv[2]) if sys.argv[1] == "--record" else main(sys.argv[1])
