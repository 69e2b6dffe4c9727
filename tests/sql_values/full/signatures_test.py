#!/usr/bin/python3
"""Calls Cairn's functions, operators and casts with ordinary and extreme arguments, here and in PostgreSQL.

The two must give the same type and text, or both fail. Usage: signatures_test.py CAIRN [SEED]
"""
# SPDX-License-Identifier: Apache-2.0
import itertools
import random
import re
import sys
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from cluster import Cluster  # noqa: E402
from postgres import Postgres  # noqa: E402

CALLS_PER_SIGNATURE = 12
TEXTS = ["", "a", "b", "héllo wörld", " a,b ", "12", "%a_", "(a)|l+", "day", "year", "i", "hex", "UTC",
         "YYYY-MM-DD", "990.9"]
MOMENTS = ["2024-02-29 13:14:15.678", "1969-12-31 23:59:59.5", "2000-01-01", "0044-03-15 12:00 BC", "2024-11-03 01:30"]
DOCUMENTS = ["null", "1.50", '"a"', "true", "[]", "{}", '[1, "a", [null]]', '{"a": {"b": null}, "b": [1, 2]}']
SAMPLES = {
    "boolean": ["t", "f"],
    "smallint": ["0", "1", "-1", "7", "32767", "-32768"],
    "integer": ["0", "1", "2", "-1", "3", "12", "-7", "2147483647", "-2147483648"],
    "bigint": ["0", "1", "-1", "20", "9223372036854775807", "-9223372036854775808"],
    "numeric": ["0", "1", "-1", "0.50", "2.5", "-12.345", "10", "0.000012",
                "123456789012345678901234.5", "NaN", "Infinity"],
    "real": ["0", "1", "-2.5", "0.1", "3e38", "NaN", "-Infinity"],
    "double precision": ["0", "1", "-1", "0.5", "2.5", "-30", "1e-300", "1.5e300", "NaN", "Infinity"],
    "text": TEXTS, "character varying": TEXTS, "name": ["a", "UTF8"], "bpchar": ["a  ", "", "b"],
    "bytea": ["", "a", r"\x00ff61", "ab%"],
    "date": [*MOMENTS, "infinity"],
    "timestamp without time zone": [*MOMENTS, "-infinity"], "timestamp with time zone": [*MOMENTS, "infinity"],
    "time without time zone": ["00:00", "13:14:15.678", "24:00"], "time with time zone": ["00:00+05:30", "23:59:59-08"],
    "interval": ["0", "1 day", "-1 month 3 days", "1 year 2 months -3 days 04:05:06.7", "100 hours", "-00:00:00.5"],
    "json": DOCUMENTS, "jsonb": DOCUMENTS,
    "inet": ["10.1.2.3", "10.1.2.3/8", "::1/64"], "cidr": ["10.0.0.0/8"],
    "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"], "oid": ["0", "4294967295"],
    "text[]": ["{}", "{a}", "{a,b}", "{b,0}", "{2,0}", "{a,NULL}"],
    "integer[]": ["{}", "{1}", "{2,1,NULL}", "{{1,2},{3,4}}", "[0:1]={2,3}"],
}
STAND_INS = {"anyelement": "integer", "anycompatible": "integer", "anynonarray": "integer", '"any"': "numeric",
             "anyarray": "integer[]", "anycompatiblearray": "integer[]", "character": "bpchar"}

# Functions of the session or the catalogs, those that PostgreSQL lacks, and those whose results are meant to differ.
NOT_COMPARED = re.compile(r"pg_|_pg_|has_|to_reg|current_|txid_|hashtext|set_config|version|now|random|gen_random|"
                          r"(clock|statement|transaction)_timestamp|.*_description|format_type|percentile|mode|"
                          r"timeofday|row_security_active|session_user|user|lastval|getdatabase|tumble$|hop$|cql_|"
                          r"session_start|gateway_region")
# Calls that differ on purpose: docs/reference/sql-functions.md and sql-types.md say how.
KNOWN_DIFFERENCES = re.compile(r"(age|timezone|date_trunc)\(.*infinity|make_interval.*21474|timezone\('100 hours|"
                               r"regexp.*'b'|^SELECT avg.*e300|'12'.* AS cidr|\.a?(sin|cos|tan|cot|tan2)d\(|"
                               r"right\(.*-21474|to_char.*interval, '(i|héllo wörld)'")
# With a huge count these would take PostgreSQL a gigabyte.
GROWING = {"repeat", "lpad", "rpad", "round", "trunc"}


def connect(port):
    connection = psycopg2.connect(host="127.0.0.1", port=port, dbname="cairn", user="cairn")
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute("SET TIME ZONE 'America/New_York'")
    return cursor


def rows_of(cursor, query):
    cursor.execute(query)
    return cursor.fetchall()


def templates(cairn):
    """Gives a name, a select list with {} for each argument, and the argument types."""
    for name, kind, types in rows_of(cairn, "SELECT proname, prokind, pg_get_function_arguments(oid) FROM pg_proc "
                                            "WHERE pronamespace = 11 AND prokind <> 'w'"):
        types = types.split(", ") if types else []
        if NOT_COMPARED.match(name):
            continue
        if kind == "a":
            columns, row = ", ".join("xy"[:len(types)]), "(" + ", ".join(["{}"] * len(types)) + ")"
            if types:
                yield name, f"{name}({columns}) FROM (VALUES {row}, {row}, {row}) t({columns})", types * 3
        else:
            yield name, f"pg_catalog.{name}({', '.join(['{}'] * len(types))}) LIMIT 5", types
    for name, left, right in rows_of(cairn, "SELECT oprname, oprleft::regtype, oprright::regtype FROM pg_operator"):
        yield (name, f"{name} {{}}", [right]) if left == "-" else (name, f"{{}} {name} {{}}", [left, right])
    for source, target in itertools.product(SAMPLES, SAMPLES):
        yield "cast", f"CAST({{}} AS {target})", [source]


def literal(chance, name, type_name):
    samples = [s for s in SAMPLES[type_name] if name not in GROWING or not s.lstrip("-").startswith("21474")]
    return f"NULL::{type_name}" if chance.random() < 0.03 else f"'{chance.choice(samples)}'::{type_name}"


def answer(cursor, query):
    try:
        return rows_of(cursor, query), cursor.description[0].type_code
    except psycopg2.Error as error:
        assert error.pgcode is not None, f"the connection was lost in: {query}"
        return "error"


def main():
    psycopg2.extensions.string_types.clear()  # values stay as the server's text
    seed = sys.argv[2] if len(sys.argv) > 2 else "1"
    calls = differences = 0
    with Postgres() as postgres, Cluster(sys.argv[1]) as cluster:
        oracle, cairn = connect(postgres.port), connect(cluster.port)
        for name, template, types in list(templates(cairn)):
            types = [STAND_INS.get(type_name, type_name) for type_name in types]
            if not all(type_name in SAMPLES for type_name in types):
                continue
            chance = random.Random(f"{seed} {template} {types}")  # a new function leaves the other calls as they are
            queries = {"SELECT " + template.format(*(literal(chance, name, type_name) for type_name in types))
                       for _ in range(CALLS_PER_SIGNATURE)}
            for query in sorted(itertools.filterfalse(KNOWN_DIFFERENCES.search, queries)):
                expected, actual = answer(oracle, query), answer(cairn, query)
                calls += 1
                if expected != actual:
                    differences += 1
                    print(f"{query}\n  PostgreSQL: {str(expected)[:200]}\n  Cairn:      {str(actual)[:200]}")
    print(f"{calls - differences} of {calls} calls agree")
    sys.exit(0 if calls > 0 and differences == 0 else 1)


if __name__ == "__main__":
    main()
