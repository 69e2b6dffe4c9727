#!/usr/bin/python3
"""Expressions that would need too much time, memory or stack end with an error, and the node goes on serving."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import sys
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from shared_cluster import shared_cluster  # noqa: E402


def nested(wrap, start):
    return (f"WITH RECURSIVE r(v, n) AS (SELECT {start}, 0 UNION ALL SELECT {wrap}, n + 1 FROM r WHERE n < 10000) "
            "SELECT count(*) FROM r")


REFUSED = {
    "SELECT repeat('a', 60) || 'b' ~ '^(a+)+\\1$'": "2201B",
    "SELECT repeat('a', 100000) ~ '(a|aa)*\\1[bc]'": "2201B",
    "SELECT 'a' ~ (repeat('(', 5000) || repeat(')', 5000))": "2201B",
    "SELECT repeat('[', 100000)::jsonb": "54001",
    "SELECT repeat('{', 100000)::int[]": "54000",
    nested("jsonb_build_array(v)", "'1'::jsonb"): "54001",
    nested("json_build_array(v)", "'1'::json"): "54001",
    nested("row(v)", "row(1)"): "54001",
    "SELECT lpad('a', 2000000000)": "54000",
    "SELECT format('%2000000000s', 'a')": "54000",
    "SELECT array_fill(1, array[100000, 100000])": "54000",
    "SELECT 9.0 ^ 999999999": "22003",
}

# Each would take minutes.
CANCELLED = [
    "SELECT repeat('a', 3000000) ~ '(?:a{0,200}){100}[bc]'",
    "SELECT repeat('a', 3000000) LIKE '%' || repeat('a', 100000) || 'b'",
    "SELECT translate(repeat('z', 3000000), repeat('a', 3000000), '')",
    "SELECT j @> j FROM (SELECT jsonb_agg(i) FROM generate_series(1, 200000) i) t(j)",
]


def sqlstate(cursor, query):
    try:
        cursor.execute(query)
    except psycopg2.Error as error:
        return error.pgcode
    return "no error"


def main():
    with shared_cluster(sys.argv[1]) as cluster:
        connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, dbname="cairn", user="test")
        connection.autocommit = True
        cursor = connection.cursor()
        for query, expected in REFUSED.items():
            assert (actual := sqlstate(cursor, query)) == expected, f"{query}: {actual}"
        for query in CANCELLED:
            actual = sqlstate(cursor, f"SET LOCAL statement_timeout = 500; {query}")
            assert actual == "57014", f"{query}: {actual}"
        cursor.execute("SELECT repeat('ab', 1000000) ~ '^[ab]*$'")
        assert cursor.fetchone() == (True,), "a long text with a plain pattern must be within the limit"


if __name__ == "__main__":
    main()
