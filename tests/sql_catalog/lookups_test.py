#!/usr/bin/python3
"""Wherever a system relation can be looked up by a column, each of its values finds the rows that a whole scan has."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-cluster: default
import subprocess
import sys
from pathlib import Path

import psycopg

from shared_cluster import shared_cluster

MORE_OBJECTS = """
CREATE SCHEMA twin;
CREATE DOMAIN twin.positive AS int CONSTRAINT same CHECK (VALUE > 0);
CREATE TYPE twin.pair AS (a int, b twin.positive);
COMMENT ON TYPE twin.pair IS 'two';
CREATE TABLE twin.part (a int PRIMARY KEY DEFAULT 1, CONSTRAINT same CHECK (a > 0)) PARTITION BY LIST (a);
CREATE TABLE twin.part_1 PARTITION OF twin.part DEFAULT;
CREATE TABLE part (a serial CONSTRAINT same UNIQUE, b twin.pair);
CREATE FUNCTION twin.noop() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE CONSTRAINT TRIGGER late AFTER INSERT ON part FOR EACH ROW EXECUTE FUNCTION twin.noop();
CREATE POLICY few ON part USING (a < 5);
SELECT lo_from_bytea(5, 'a'), lo_from_bytea(6, 'b');
COMMENT ON LARGE OBJECT 5 IS 'five';
CREATE MATERIALIZED VIEW twin.kept AS SELECT a FROM part;
CREATE TEMPORARY TABLE part (a int NOT NULL DEFAULT 2);
"""
COLUMNS = """SELECT c.oid::regclass::text, a.attname, a.atttypid = 'oid'::regtype FROM pg_class c
    JOIN pg_attribute a ON a.attrelid = c.oid WHERE a.atttypid IN ('oid'::regtype, 'name'::regtype)
    AND c.relnamespace::regnamespace::text IN ('pg_catalog', 'information_schema')"""


def is_key(connection, relation, column):
    try:
        plan = connection.execute(f"EXPLAIN SELECT * FROM {relation} WHERE \"{column}\" = '1'").fetchone()[0]
        return plan.startswith(f"Catalog Scan on {relation.split('.')[-1]} ")
    except psycopg.errors.FeatureNotSupported:
        return False


def check_key(connection, relation, column, is_oid):
    whole = connection.execute(f"SELECT {column}::text, r::text FROM {relation} r").fetchall()
    assert whole, relation
    values = sorted({row[0] for row in whole} | {"0"})
    for some in [[value] for value in values[::len(values) // 60 + 1]] + [values[i::7] for i in range(7)]:
        found = connection.execute(f"SELECT {column}::text, r::text FROM {relation} r WHERE {column} = ANY "
                                   f"(%s::text[]::{'oid' if is_oid else 'name'}[])", [some]).fetchall()
        assert sorted(found) == sorted(row for row in whole if row[0] in some), (relation, column, some, found)
    for prefix in [] if is_oid else {value[:3] for value in values if "_" not in value[:3]}:
        found = connection.execute(f"SELECT {column}::text, r::text FROM {relation} r WHERE {column} LIKE %s",
                                   [prefix + "%"]).fetchall()
        assert sorted(found) == sorted(row for row in whole if row[0].startswith(prefix)), (relation, column, prefix)


def main():
    with shared_cluster(sys.argv[1]) as cluster:
        address = f"host=127.0.0.1 port={cluster.port} dbname=cairn user=cairn"
        subprocess.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", address, "-f", Path(__file__).parent / "schema.sql"],
                       check=True, stdout=subprocess.DEVNULL)
        connection = psycopg.connect(address, autocommit=True)
        connection.execute(MORE_OBJECTS)
        keys = [key for key in connection.execute(COLUMNS).fetchall() if is_key(connection, *key[:2])]
        assert len(keys) >= 40, keys
        for key in keys:
            check_key(connection, *key)


if __name__ == "__main__":
    main()
