#!/usr/bin/python3
"""Each built-in function gets a twin in `public`. A call finds it just where the announced PostgreSQL does."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import sys

import psycopg2
from cluster import Cluster
from conda import conda_environment
from postgres import BIN, Postgres

# The types that stand for pseudo-types in a call. Functions with other pseudo-types can't be written in SQL.
EXAMPLES = {"anyelement": "integer", "anyarray": "integer[]", "anynonarray": "integer", "anyrange": "int4range"}
SIGNATURES = """
    SELECT DISTINCT proname, ARRAY(SELECT format_type(t, NULL) FROM unnest(proargtypes::oid[]) t) FROM pg_proc
    WHERE pronamespace = 11 AND provariadic = 0 AND NOT EXISTS (
        SELECT FROM pg_type WHERE oid = ANY (proargtypes::oid[]) AND typtype = 'p' AND typname <> ALL (%s))"""


def connect(port):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def signatures(cursor):
    cursor.execute(SIGNATURES, (list(EXAMPLES),))
    return {(name, tuple(types)) for name, types in cursor.fetchall()}


def create_twins(cursor, twins):
    cursor.execute("CREATE TYPE own AS ENUM (); " + ";".join(
        f"""CREATE FUNCTION public."{name}"({", ".join(types)}) RETURNS own LANGUAGE sql AS 'SELECT NULL::public.own'"""
        for name, types in twins))


def twins_found(cursor, twins, path):
    cursor.execute(f"SET search_path = {path}; SELECT 'public.own'::pg_catalog.regtype::pg_catalog.oid")
    own, found = cursor.fetchone()[0], set()
    for name, types in twins:
        try:
            arguments = ", ".join(f"NULL::{EXAMPLES.get(type, type)}" for type in types)
            cursor.execute(f"""SELECT "{name}"({arguments}) WHERE false""")
        except psycopg2.Error as error:
            assert error.pgcode, error  # such as a window function without OVER
            continue
        if cursor.description[0].type_code == own:
            found.add((name, types))
    return found


def programs_of(version):
    return BIN if version == 15 else conda_environment(f"postgresql-{version}", f"postgresql={version}") / "bin"


def main(binary):
    with Cluster(binary) as cluster:
        cairn = connect(cluster.port)
        known = {}
        for version in (15, 18):
            with Postgres(programs=programs_of(version)) as postgres:
                known[version] = signatures(connect(postgres.port))
        twins = sorted(signatures(cairn) & known[18])
        assert len(twins) > 1500 and len(set(twins) - known[15]) > 40
        create_twins(cairn, twins)
        for version in (15, 16, 17):
            cairn.execute(f"SET cairn.postgresql_version = {version}")
            with Postgres(programs=programs_of(version)) as postgres:
                oracle = connect(postgres.port)
                create_twins(oracle, twins)
                for path in ("public", "public, pg_catalog"):
                    got, wanted = twins_found(cairn, twins, path), twins_found(oracle, twins, path)
                    assert got == wanted, (version, path, "only Cairn", got - wanted, "only PostgreSQL", wanted - got)


if __name__ == "__main__":
    main(*sys.argv[1:])
