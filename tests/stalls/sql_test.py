#!/usr/bin/python3
"""No SQL function, operator or cast holds up the event loop, ignores a cancel, or exceeds the memory of a small node.

The signatures come from the node's catalog, so a new function is tested without an edit here.
Usage: sql_test.py CAIRN [CALLS_PER_SIGNATURE [CPU_SECONDS_PER_CALL [NAME_PATTERN]]]
"""
# SPDX-License-Identifier: Apache-2.0
import itertools
import os
import random
import re
import subprocess
import sys

import psycopg2
from watched import watched_node
from cluster import by_tier  # after watched, which finds it

# The first size is computed on the loop, where a quadratic function must yield. The second goes to a worker.
SIZES = (60000, 3000000)


def documents(size):
    return [f"'[' || repeat('0,', {size // 16}) || '1]'", f"'\"' || repeat('a', {size}) || '\"'",
            f"(SELECT jsonb_object_agg(i, i)::text FROM generate_series(1, {size // 30}) i)"]


def numbers(size):
    return f"ARRAY(SELECT (i * 7919::bigint % 1000003)::int FROM generate_series(1, {size // 24}) i)"


TEXTS = [f"repeat('{unit}', {size // len(unit.encode())})"
         for size in SIZES for unit in ("a", "é", "ü", "a,", "9", "%a", "YYYY ")]
LARGE = {
    "text": TEXTS,
    "bpchar": [f"repeat(' ', {size})" for size in SIZES],
    "bytea": [f"convert_to(repeat('a', {size}), 'UTF8')" for size in SIZES],
    "numeric": ["repeat('9', 60000)", "repeat('7', 130000)", "'0.' || repeat('3', 16000)",
                "'1.' || repeat('0', 999) || '1'"],
    "json": [text for size in SIZES for text in documents(size)],
    "jsonb": [text for size in SIZES for text in documents(size)],
    "bit": [f"1::bit({size})" for size in SIZES],
    "int4multirange": [f"(SELECT range_agg(int4range(2 * i, 2 * i + 1)) FROM generate_series(1, {size // 24}) i)"
                       for size in SIZES],
    "integer[]": [numbers(size) for size in SIZES] + ["ARRAY[10000000]"],
    "text[]": [numbers(size) for size in SIZES],
    "tsvector": [f"to_tsvector('simple', array_to_string({numbers(size // 2)}, ' a '))" for size in SIZES],
    "tsquery": [f"array_to_string({numbers(size // 2)}, '{operator}')"
                for size in SIZES for operator in (":*|", "<->")],
    "jsonpath": ["'$.**.** ? ($.** == $.**.**)'", "'$[' || repeat('0 to last,', 3000) || '0]'"],
    "ltree": ["repeat('a.', 30000) || 'b'"],
    "lquery": ["repeat('*.a|b%.', 10000) || 'c'"],
    "citext": [f"repeat('{unit}', {size // 2})" for size in SIZES for unit in ("É", "%A")],
    "hstore": [f"(SELECT hstore(v::text[], v::text[]) FROM (SELECT {numbers(size)}) t(v))" for size in SIZES],
    **dict.fromkeys(["vector", "halfvec", "sparsevec"], ["array_fill(1.1::real / 3, ARRAY[16000])"]),
    **dict.fromkeys(["polygon", "path"], [
        f"(SELECT string_agg(point(i + {shift}, i % 2 + {shift})::text, ',') FROM generate_series(1, {size // 16}) i)"
        for size in SIZES for shift in (0, 5)]),
    "xml": [f"repeat('<a b=\"c\"/>', {size // 10})" for size in SIZES],
    "integer": ["30000", "100000000", "2147483647"],
    "bigint": ["30000", "9223372036854775807"],
}
SMALL = {
    "ltree": ["a.a"], "lquery": ["*.a"],
    "text": ["a", "", ",", "g", "hex", "UTF8", r"\w+\s", "(a|b)*c", "%100000000s"], "bpchar": ["a"], "bytea": ["a"],
    "numeric": ["2", "0.5", "5999.5", "131071"], "json": ["[1]"], "jsonb": ["[1]", '{"a": 1}'],
    "integer[]": ["{1}"], "text[]": ["{a}"], "integer": ["1"], "bigint": ["1"], "boolean": ["t"], "name": ["UTF8"],
    "smallint": ["32767"], "real": ["3e38"], "double precision": ["0.5", "1e300"], "oid": ["1"],
    "date": ["5000000-01-01"], "timestamp without time zone": ["290000-01-01"],
    "timestamp with time zone": ["2000-01-01"],
    "time without time zone": ["12:00"], "time with time zone": ["12:00+01"], "interval": ["1 us", "100000000 years"],
    "regconfig": ["english"], "tsvector": ["a:1"], "tsquery": ["a", "!b <-> a:*"],
    "jsonpath": ["$.**"], '"char"': ["a"],
    "inet": ["::1/64"], "cidr": ["10.0.0.0/8"], "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"],
}
SMALL |= {"bit": ["1"], "int4range": ["[5,)"], "int4multirange": ["{[1,3),[7,)}"]}
SMALL |= {"citext": ["a", r"\w+\s"], "hstore": ["1=>1"], "vector": ["[1]"], "real[]": ["{1}"]}
SMALL |= {"halfvec": ["[1]"], "sparsevec": ["{1:1}/1000000000"]}
SMALL |= dict.fromkeys(["lseg", "line", "box", "path", "polygon"], ["0,0,9,1"])
SMALL |= {"point": ["1,2"], "circle": ["1,2,3"], "xml": ["<a/>"], "money": ["1"], "macaddr": ["08002b010203"]}
ELEMENTS = {"anyelement", "anycompatible", "anynonarray", '"any"'}
ARRAYS = {"anyarray", "anycompatiblearray"}
SAME_AS = {"character": "bpchar", "character varying": "text", "anyrange": "int4range",
           "anymultirange": "int4multirange"}
# The functions that SQL can't call, and those that are tested through their comparison operators.
ONLY_A_NAME = ("('internal'::regtype = ANY (proargtypes) "
               "OR oid IN (SELECT oprcode::oid FROM pg_operator WHERE oprnegate <> 0))")
WAITS = re.compile("pg_sleep|pg_terminate_backend|pg_cancel_backend")  # or ends this session

# Statements that are hard on the parser, the planner or the client's connection, each with the error that it must give.
STATEMENTS = [
    ("SELECT " + "+".join(["$1.or"] * 40000), "54001"),
    ("SELECT 1" + " AS case UNION SELECT 1 AS end UNION SELECT 1" * 25000, "54001"),
    ("SELECT cardinality(string_to_array(repeat('a,', 50000000), ','))", "53200"),
    ("SELECT " + ", ".join(f"length(repeat('{letter}', 200000000))" for letter in "abcdef"), "53200"),
    ("SELECT length(translate(repeat('é', 300000), repeat('ü', 100000), 'x'))", None),
    ("SELECT length(translate(repeat('é', 30000), repeat('ü', 30000), 'x'))", None),
    ("SELECT length((9.9::numeric ^ 130000)::text)", None),
    ("SELECT length(replace(repeat('a', 15000), 'a', repeat('b', 15000)))", None),
    ("SELECT repeat('a', 60000) ~ '\\w+\\s'", None),
    ("SELECT regexp_match(repeat('a', 100000), '((?:a{0,200}){100})(?=.*b)|(.*)c')", None),
    ("SELECT length(array_fill('calm'::mood, ARRAY[3000000])::text)", None),
    ("SELECT array_fill(1.5::float8, ARRAY[1000000])", None),
    ("SELECT jsonb_array_length('[" + "0," * 1000000 + "0]')", None),
    ("SELECT count(*) FROM few WHERE k IN (" + ",".join(map(str, range(200000))) + ")", None),
    ("SELECT count(*) FROM few WHERE v IN (" + ",".join(map(str, range(2000000))) + ")", "53200"),
    (f"SELECT count(*) FROM few WHERE k = ANY ({numbers(24000000)})", None),
    ("SELECT count(*) FROM few WHERE k = ANY ('{" + ",".join(map(str, range(2000000))) + "}')", None),
    (r"SELECT repeat(U&'\0301\0323', 30000) < repeat(U&'\0323\0301', 30000) " + 'COLLATE "vi-x-icu"', "00000"),
    ("DO $$ BEGIN CASE 1 " + "WHEN 2 THEN NULL; " * 20000 + "ELSE NULL; END CASE; END $$", "00000"),
    ("DO $$ DECLARE " + "".join(f"v{i} int; " for i in range(9900)) + "BEGIN END $$", "00000"),
    ("SET LOCAL cairn.statement_memory = '8MB'; DO $$ DECLARE c refcursor; BEGIN FOR i IN 1..60 LOOP c := NULL; "
     "OPEN c FOR SELECT repeat('a', 500000); END LOOP; END $$", "00000"),
    # Sets whose first row takes a pass over a large text, and sets of many large rows.
    ("SELECT json_object_keys(('{\"a\": [' || repeat('[],', 15000000) || '0]}')::json)", "00000"),
    ("SELECT count(*) FROM json_array_elements_text(('[\"' || repeat('\\u00e9', 8000000) || '\"]')::json)", "00000"),
    ("SELECT count(*) FROM generate_series(repeat('7', 130000)::numeric, repeat('7', 130000)::numeric + 1000)",
     "00000"),
    ("SELECT count(x) FROM (SELECT repeat('[],', 40000) FROM generate_series(1, 1000)) t(v), "
     "json_each(('{\"a\": [' || v || '0]}')::json) x", None),
    (f"SELECT cardinality(min(v)) FROM (SELECT {numbers(3000000)}) t(v), generate_series(1, 300)", None),
    *[(f"COPY (SELECT array_fill(1.1::float8 / 3, ARRAY[{size}]) FROM generate_series(1, {3000000 // size})) "
       f"TO {target}", "00000") for size in (3000000, 6000)
      for target in ("STDOUT", "'/out/{file}.csv.gz'", "'/out/{file}.json'", "'/out/{file}.parquet'")],
]


def rows_of(cursor, query):
    cursor.execute(query)
    return cursor.fetchall()


def store_large_values(watched, cursor):
    """Gives, for each type, expressions that read its large values from tables, which is quicker than making them."""
    stored, number = {}, itertools.count()
    for type_name, expressions in LARGE.items():
        for expression in expressions:
            table = f"large_{next(number)}"
            cast = "varbit" if type_name == "bit" else type_name  # "bit" means one bit
            query = f"DROP TABLE IF EXISTS {table}; CREATE TABLE {table} AS SELECT ({expression})::{cast} AS v"
            assert sqlstate(watched, cursor, query, 60) == "00000", query
            stored.setdefault(type_name, []).append(f"(SELECT v FROM {table} /* {expression} */)")
    return stored


def templates(cursor):
    """Gives a name, a query with {} for each argument, and the argument types."""
    for name, kind, types in rows_of(cursor, "SELECT proname, prokind, pg_get_function_arguments(oid) FROM pg_proc "
                                             "WHERE pronamespace IN (11, 2200) AND NOT " + ONLY_A_NAME):
        types = types.replace("VARIADIC ", "").split(", ") if types else []
        call = f"\"{name}\"({', '.join(['{}'] * len(types))})"
        if name.startswith("percentile") or name == "mode":
            call = f"{name}({'{}' * (len(types) - 1)}) WITHIN GROUP (ORDER BY {{}})"
        source = "" if kind == "f" else f"{' OVER ()' if kind == 'w' else ''} FROM generate_series(1, 20)"
        if not WAITS.match(name):
            yield name, call + source, types
    for name, left, right in rows_of(cursor, "SELECT oprname, oprleft::regtype, oprright::regtype FROM pg_operator"):
        yield (name, f"{name} {{}}", [right]) if left == "-" else (name, f"{{}} {name} {{}}", [left, right])
    for source, target in itertools.product(LARGE, SMALL):
        yield "cast", f"CAST({{}} AS {target})", [source]


def arguments(chance, stored, types, all_large):
    element = chance.choice(["text", "integer"] if ARRAYS & set(types) else ["text", "numeric", "jsonb"])
    element = "integer" if {"anyrange", "anymultirange"} & set(types) else element
    types = [element if t in ELEMENTS else element + "[]" if t in ARRAYS else SAME_AS.get(t, t) for t in types]
    sized = [position for position, t in enumerate(types) if t in stored]
    large = sized if all_large else chance.sample(sized, min(len(sized), 1))
    return [chance.choice(stored[t]) if position in large else f"'{chance.choice(SMALL[t])}'::{t}" if t in SMALL
            else "NULL" for position, t in enumerate(types)]


def sqlstate(watched, cursor, query, cpu_seconds):
    def send():
        try:
            if "TO STDOUT" in query:
                with open(os.devnull, "wb") as nowhere:
                    cursor.copy_expert(query, nowhere)
            else:
                cursor.execute(query.replace("{file}", str(watched.requests)))
        except psycopg2.Error as error:
            assert error.pgcode is not None, f"the connection was lost in: {query[:300]}"
            return error.pgcode
        return "00000"
    return watched.request(query, send, cursor.connection.cancel, cpu_seconds)


def notices_are_not_hoarded(watched, cursor):
    before = watched.memory_kib("VmRSS")
    cursor.execute("DO $$ BEGIN FOR i IN 1..200000 LOOP RAISE NOTICE '%', repeat('a', 500); END LOOP; END $$")
    grown = watched.memory_kib("VmHWM") - before
    assert grown < 100 << 10, f"the node grew by {grown >> 10} MiB"


def main(binary, calls=by_tier("1", "2"), cpu_seconds="0.05", names=""):
    with watched_node(binary) as watched:
        connection = psycopg2.connect(host="127.0.0.1", port=watched.node.port, dbname="cairn", user="test")
        connection.autocommit = True
        cursor = connection.cursor()
        subprocess.run([binary, "bucket", "create", "out", "--address", watched.node.address], check=True)
        cursor.execute("CREATE EXTENSION pg_trgm; CREATE EXTENSION pgcrypto; CREATE EXTENSION unaccent")
        cursor.execute("CREATE EXTENSION ltree")
        cursor.execute("CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION vector")
        cursor.execute("CREATE TYPE mood AS ENUM ('calm')")
        cursor.execute("CREATE TABLE few (k int PRIMARY KEY, v int)")
        cursor.execute("INSERT INTO few VALUES (1, 1), (2, 2)")
        notices_are_not_hoarded(watched, cursor)  # first, as it reads the peak
        for query, expected in STATEMENTS if re.match(names, "statements") else []:
            found = sqlstate(watched, cursor, query, 60 if expected else 40 * float(cpu_seconds))
            assert found in ([expected] if expected else ["00000", "57014", "53200", "2201B"]), f"{query[:80]}: {found}"
        stored = store_large_values(watched, cursor)
        signatures, unbound = list(templates(cursor)), 0
        for name, template, types in signatures:
            chance = random.Random(template + str(types))
            lists = [template.format(*arguments(chance, stored, types, i % 2 == 0)) for i in range(int(calls))]
            queries = {f"SELECT count(v) FROM (SELECT {items}) t(v)" for items in lists if re.match(names, name)}
            states = {sqlstate(watched, cursor, query, float(cpu_seconds)) for query in sorted(queries)}
            unbound += name != "cast" and bool(states) and all(state.startswith("42") for state in states)
        assert len(signatures) > 1000 and unbound < len(signatures) / 20, f"{unbound} signatures could not be called"


if __name__ == "__main__":
    main(*sys.argv[1:])
