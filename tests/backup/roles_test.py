#!/usr/bin/python3
"""Restored objects keep their owners and grants in a cluster that has roles already."""
# SPDX-License-Identifier: Apache-2.0
import sys

from backup_client import cairn, sql
from cluster import Cluster

SCHEMA = f"""
CREATE SCHEMA books AUTHORIZATION ann;
CREATE TABLE books.t (k int, secret text);
INSERT INTO books.t VALUES (1, 's');
CREATE TABLE books.long (k int);
COMMENT ON TABLE books.long IS '{"x" * 300_000}';
CREATE FUNCTION peek() RETURNS text SECURITY DEFINER LANGUAGE sql AS 'SELECT secret FROM books.t';
ALTER TABLE books.t OWNER TO ann;
ALTER TABLE books.long OWNER TO bob;
ALTER FUNCTION peek OWNER TO ann;
GRANT USAGE ON SCHEMA books TO bob;
GRANT SELECT (k) ON books.t TO bob;
GRANT TRUNCATE ON books.t TO cay;
ALTER DEFAULT PRIVILEGES FOR ROLE ann GRANT TRUNCATE ON TABLES TO bob
"""
OF_DATABASE = [
    "SELECT relname, relowner::regrole::text, length(obj_description(oid)) FROM pg_class"
    " WHERE relnamespace = 'books'::regnamespace ORDER BY 1",
    "SELECT nspowner::regrole::text FROM pg_namespace WHERE nspname = 'books'",
    "SELECT r, has_schema_privilege(r, 'books', 'USAGE'), has_column_privilege(r, 'books.t', 'k', 'SELECT'),"
    " has_table_privilege(r, 'books.t', 'TRUNCATE'), has_table_privilege(r, 'books.long', 'TRUNCATE')"
    " FROM unnest('{ann,bob,cay}'::text[]) r",
    "SELECT defaclacl::text FROM pg_default_acl", "SELECT peek()"]
OF_CLUSTER = ["SELECT rolname, rolconfig, rolconnlimit FROM pg_roles WHERE rolname IN ('ann', 'bob', 'cay') ORDER BY 1"]


def compare(old, new, database, queries):
    for query in queries:
        expected, found = sql(old, query, database="shop"), sql(new, query, database=database)
        assert expected and found == expected, (query, expected, found)


with Cluster(sys.argv[1], 1) as source, Cluster(sys.argv[1], 1) as target:
    old, new, place = source.nodes[0], target.nodes[0], source.directory / "backups"
    sql(old, "CREATE DATABASE shop", "CREATE ROLE ann", "CREATE ROLE bob", "CREATE ROLE cay",
        "ALTER ROLE bob SET statement_timeout = '7min'", "ALTER ROLE ann CONNECTION LIMIT 3")
    sql(old, *SCHEMA.split(";\n"), database="shop")
    cairn(old, "backup", "create", "--to", place)

    sql(new, "CREATE ROLE bob", "CREATE ROLE stranger")  # bob has the id of ann, and stranger that of bob
    cairn(new, "backup", "restore", "--from", place)
    compare(old, new, "shop", OF_DATABASE + OF_CLUSTER)
    sql(new, "CREATE DATABASE again", "GRANT CONNECT ON DATABASE again TO stranger", "DROP DATABASE again")
    assert "again" in cairn(new, "user", "list")
    cairn(new, "backup", "restore", "--from", place, "--database", "shop", "--as", "again")
    assert "again" not in cairn(new, "user", "list"), "the grants of the dropped database have stayed"
    compare(old, new, "again", OF_DATABASE)
    for database in "shop", "again":
        assert sql(new, "SELECT has_schema_privilege('stranger', 'books', 'USAGE')", database=database) == [(False,)]
