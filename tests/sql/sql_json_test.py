#!/usr/bin/python3
"""SQL/JSON: the answers of testdata/sql_json.txt, a dump of what that file makes, and queries on several nodes."""
# SPDX-License-Identifier: Apache-2.0
import re
import subprocess
import sys
from pathlib import Path

import psycopg2
from cluster import Cluster, wait_until
from postgres import BIN


def connect(port, database="cairn", user="cairn"):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user=user, dbname=database)
    connection.autocommit = True
    return connection.cursor()


def answer(cursor, statement):
    """The lines that the file has after a statement."""
    try:
        cursor.execute(statement)
    except psycopg2.Error as error:
        return [f"error {error.pgcode}"]
    if cursor.description is None:
        return []
    heading = " ".join(f"{c.name}:{c.type_code if c.type_code < 16384 else 'user'}" for c in cursor.description)
    return [heading] + ["|".join("NULL" if value is None else value for value in row) + "|" for row in cursor]


def check_answers(cursor):
    text = Path(__file__).with_name("testdata").joinpath("sql_json.txt").read_text()
    cases = re.findall(r"^([A-Z].*)\n((?:    .*\n)*)", text, re.MULTILINE)
    assert len(cases) > 100
    wrong = [f"{statement}\n{got}" for statement, lines in cases
             if (got := answer(cursor, statement)) != [line[4:] for line in lines.splitlines()]]
    assert not wrong, "\n".join(wrong)


def check_errors(cursor):
    for statement, sqlstate, place in (("SELECT JSON_OBJECT('a': 1, 'b': nothing RETURNING text)", "42703", "nothing"),
                                       ("SELECT JSON_VALUE('1', '$' RETURNING int NULL ON FULL)", "42601", "ON FULL"),
                                       ("SELECT JSON_ARRAY(1 + * 2 NULL ON NULL)", "42601", "* 2"),
                                       ("SELECT '1' IS JSON, JSON_QUERY('1', '$' TRUE ON ERROR)", "42601", "TRUE")):
        try:
            cursor.execute(statement)
            assert False, statement
        except psycopg2.Error as error:
            assert (error.pgcode, int(error.diag.statement_position)) == (sqlstate, statement.index(place) + 1), error
    for depth, lines in ((100, 2), (101, 1)):
        got = answer(cursor, "SELECT " + "JSON_ARRAY(" * depth + "1" + " RETURNING json)" * depth)
        assert len(got) == lines and (lines == 2 or got == ["error 54001"]), got


def check_dump(port, cursor):
    def tool(name, database, *arguments, text=None):
        return subprocess.run([f"{BIN}/{name}", "-h127.0.0.1", f"-p{port}", "-Ucairn", "-d", database, *arguments],
                              input=text, text=True, stdout=subprocess.PIPE, check=True).stdout

    def definitions(database):
        return re.sub(r"(?m)^\\(un)?restrict .*", "", tool("pg_dump", database, "--schema-only"))

    cursor.execute("CREATE DATABASE restored")
    tool("psql", "restored", "-Xq", "-vON_ERROR_STOP=1", text=tool("pg_dump", "cairn"))
    assert definitions("restored") == definitions("cairn")
    for query in ("SELECT * FROM lines ORDER BY id, line", "TABLE names", "SELECT * FROM people ORDER BY age"):
        assert answer(connect(port, "restored"), query) == answer(cursor, query) != [], query


def check_spread(cursor):
    totals = """SELECT k, sum(n), count(JSON_VALUE(doc, '$.x' DEFAULT 'y' ON EMPTY))
        FROM docs, JSON_TABLE(doc, '$' PASSING id AS id
                              COLUMNS (k int, NESTED '$.l[*] ? (@ <= $id)' COLUMNS (n int PATH '$')))
        WHERE doc IS JSON GROUP BY k"""
    cursor.execute("CREATE TABLE docs (id int PRIMARY KEY, doc jsonb) WITH (partitions = 3)")
    cursor.execute(f"CREATE MATERIALIZED VIEW live WITH (continuous) AS {totals}")
    cursor.execute("INSERT INTO docs SELECT g, JSON_OBJECT('k': g % 2, 'l': JSON_ARRAY(1, 2) RETURNING jsonb) "
                   "FROM generate_series(1, 6000) g")
    cursor.execute("ANALYZE docs")
    wanted = ["0|9000|6000|", "1|8998|5999|"]
    assert answer(cursor, f"{totals} ORDER BY k")[1:] == wanted
    assert answer(cursor, "SELECT jsonb_array_length(JSON_ARRAYAGG(doc)) FROM docs")[1:] == ["6000|"]
    wait_until(lambda: answer(cursor, "SELECT * FROM live ORDER BY k")[1:] == wanted, "the continuous view")


psycopg2.extensions.string_types.clear()  # values stay text
if __name__ == "__main__":
    with Cluster(sys.argv[1], 3) as cluster:
        session = connect(cluster.port)
        check_answers(session)
        check_errors(session)
        check_dump(cluster.port, session)
        check_spread(connect(cluster.nodes[0].port, "restored"))
