#!/usr/bin/python3
"""What a name finds under each announced version, on other nodes, on workers and after a dump.

tests/sql/statements/search_paths.sql compares the rest with PostgreSQL 15.
"""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

import psycopg2
from cluster import Cluster
from postgres import BIN


class Session:
    def __init__(self, port, database="cairn"):
        connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname=database)
        connection.autocommit = True
        self.cursor = connection.cursor()

    def rows(self, sql):
        self.cursor.execute(sql)
        return self.cursor.fetchall() if self.cursor.description else None

    def expect(self, sql, *wanted):
        got = self.rows(sql)
        assert got == [wanted], f"{sql}: {got}"

    def refusal(self, sql):
        try:
            self.rows(sql)
        except psycopg2.Error as error:
            return error.pgcode
        raise AssertionError(f"accepted: {sql}")


def own_function(signature):
    return f"CREATE FUNCTION {signature} RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN 'own'; END $$;"


def announced_versions(session):
    calls = "SELECT erf(0::float8)::text, to_bin(5), to_bin(5::int2), crc32('')::text, json_value('1'::jsonb, '$')"
    built_in = ("0", "101", "0", "1")
    session.rows("CREATE VIEW before AS SELECT erf(0::float8)::text, to_bin(5), crc32('')::text;"
                 "CREATE MATERIALIZED VIEW kept AS SELECT to_bin(5)")
    session.expect(calls.replace("to_bin(5::int2), ", ""), *built_in)
    session.rows("".join(map(own_function, ("erf(float8)", "to_bin(int)", "crc32(bytea)", "json_value(jsonb, text)"))))
    session.rows(f"CREATE VIEW under_15 AS {calls.replace('to_bin(5::int2), ', '')}; PREPARE bits AS SELECT to_bin(5);"
                 "CREATE FUNCTION bits() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN to_bin(5); END';"
                 "CREATE COLLATION unicode FROM \"C\"")
    for version in (15, 16, 17, 15):
        session.rows(f"SET cairn.postgresql_version = {version}")
        bits = "101" if version == 17 else "own"
        session.expect("SELECT erf(0::float8)::text, to_bin(5), crc32('')::text, json_value('1'::jsonb, '$')",
                       "own" if version == 15 else "0", bits, "own", "1" if version == 17 else "own")
        session.expect("EXECUTE bits", bits)
        session.expect("SELECT bits(), pg_catalog.to_bin(5), public.to_bin(5)", bits, "101", "own")
        session.expect("SELECT 'a' < 'B' COLLATE unicode, pg_function_is_visible('public.to_bin(int)'::regprocedure), "
                       "'to_bin(int)'::regprocedure::oid < 16384", version != 15, version != 17, version == 17)
        if version == 17:
            assert session.refusal(calls) == "42725"  # smallint fits both built-in functions
            assert session.refusal("DROP FUNCTION to_bin(int)") == "42501"
        session.rows("REFRESH MATERIALIZED VIEW kept")
        session.expect("SELECT * FROM before, kept", "0", "101", "0", "101")
        session.expect("SELECT * FROM under_15", "own", "own", "own", "own")
        for view in ("before", "under_15"):
            definition = session.rows(f"SELECT pg_get_viewdef('{view}')")[0][0]
            assert session.rows(definition) == session.rows(f"SELECT * FROM {view}"), definition


def own_syntax(session):
    """Cairn's functions that are syntax to the binder have the place of pg_catalog too."""
    session.rows("CREATE SCHEMA files;" + own_function("files.read_csv(text)") +
                 "SET search_path = files, pg_catalog; CREATE VIEW public.read AS SELECT * FROM read_csv('x');"
                 "SET search_path = files, public")
    session.expect("SELECT * FROM read", "own")
    session.expect(session.rows("SELECT pg_get_viewdef('read')")[0][0], "own")
    assert session.refusal("SELECT * FROM read_csv('x')") != "42883"
    session.rows("RESET search_path")


def other_nodes(cluster):
    maker, reader = (Session(node.port) for node in cluster.nodes[:2])
    maker.rows("CREATE SCHEMA s; CREATE TABLE t (id int PRIMARY KEY, name text) WITH (partitions = 4);"
               "INSERT INTO t SELECT n, 'A' FROM generate_series(1, 100) n")
    reader.rows("SET search_path = s, pg_catalog; PREPARE one AS SELECT lower(name), id + 1 FROM public.t WHERE id = 5")
    reader.expect("EXECUTE one", "a", 6)
    reader.rows("PREPARE change AS UPDATE public.t SET name = 'A' WHERE id = 5 RETURNING upper(name), '1'::jsonb::text")
    reader.expect("EXECUTE change", "A", "1")
    maker.rows(own_function("s.upper(text)"))
    reader.expect("EXECUTE change", "own", "1")
    maker.rows("CREATE DOMAIN s.number AS numeric(2, 1)")
    reader.expect("EXECUTE change", "own", "1")
    maker.rows("ALTER DOMAIN s.number RENAME TO jsonb")
    reader.expect("EXECUTE change", "own", "1.0")
    maker.rows(own_function("s.lower(text)"))
    reader.expect("EXECUTE one", "own", 6)
    maker.rows("CREATE OPERATOR s.+ (LEFTARG = int, RIGHTARG = int, FUNCTION = int4mi);"
               "CREATE TEXT SEARCH CONFIGURATION s.english (COPY = simple);"
               "CREATE VIEW plain AS SELECT lower(name), id + 1 AS next, to_tsvector('english', 'cats' || name) FROM t")
    reader.expect("EXECUTE one", "own", 4)
    reader.rows("CREATE VIEW public.hidden AS SELECT lower(name), id + 1 AS next, "
                "to_tsvector('english', 'cats' || name) FROM public.t; SET cairn.distribute = always")
    reader.expect("SELECT max(lower(name)), sum(id + 1), max(to_tsvector('english', name || ' cats')::text) "
                  "FROM public.t", "own", 4950, "'a':1 'cats':2")
    reader.expect("SELECT max(lower), sum(next) FROM public.plain", "a", 5150)
    reader.expect("SELECT max(lower), sum(next) FROM public.hidden", "own", 4950)
    reader.rows("CREATE MATERIALIZED VIEW public.running WITH (continuous) AS "
                "SELECT id, pg_catalog.lower(name) AS built_in, lower(name) AS own FROM public.t")
    reader.expect("SELECT max(built_in), max(own) FROM public.running", "a", "own")
    reader.rows("DROP MATERIALIZED VIEW public.running")


def dump_and_restore(port):
    address = ["-h", "127.0.0.1", "-p", str(port), "-U", "cairn"]
    dump = subprocess.run([BIN / "pg_dump", *address, "cairn"], check=True, capture_output=True).stdout
    original = Session(port)
    original.rows("CREATE DATABASE restored")
    subprocess.run([BIN / "psql", *address, "-q", "-v", "ON_ERROR_STOP=1", "restored"], input=dump, check=True,
                   stdout=subprocess.DEVNULL)
    restored = Session(port, "restored")
    for view in ("before", "kept", "under_15", "read", "plain", "hidden"):
        query = f"SELECT v::text FROM {view} v ORDER BY 1"
        assert restored.rows(query) == original.rows(query), view


def main(binary):
    with Cluster(binary, 3) as cluster:
        announced_versions(Session(cluster.port))
        own_syntax(Session(cluster.port))
        other_nodes(cluster)
        dump_and_restore(cluster.port)


if __name__ == "__main__":
    main(*sys.argv[1:])
