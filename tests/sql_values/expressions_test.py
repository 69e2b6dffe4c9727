#!/usr/bin/python3
"""Cairn computes the expressions of expressions/*.txt as PostgreSQL 15 does: the same types, text and SQLSTATE.

A case is a line to put after SELECT, then an indented line with PostgreSQL's answer. A line that starts with SET,
CREATE or DROP is run as it is. To record the answers anew from a PostgreSQL 15 with lc_collate C and lc_ctype C.UTF-8:

    tests/sql_values/expressions_test.py --record "host=127.0.0.1 port=5432 user=postgres"
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
# test-tier: quick
import sys
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from shared_cluster import shared_cluster  # noqa: E402

FILES = sorted((Path(__file__).parent / "expressions").glob("*.txt"))
INDENT = "    "
FIRST_USER_OID = 16384


def answer(cursor, line):
    try:
        cursor.execute(line if line.startswith(("SET ", "CREATE ", "DROP ")) else "SELECT " + line)
    except psycopg2.Error as error:
        if error.pgcode is None:
            raise AssertionError(f"the connection was lost in: {line}") from error
        return f"error {error.pgcode}"
    if cursor.description is None:
        return "ok"
    types = ",".join(str(c.type_code) if c.type_code < FIRST_USER_OID else "user" for c in cursor.description)
    rows = " / ".join("|".join("NULL" if value is None else value for value in row) for row in cursor.fetchall())
    return f"{types} [{rows}]".replace("\n", "\\n")


def answered_lines(path, connection_string):
    """Gives each line of the file that is not an answer, with its recorded and its actual answer."""
    connection = psycopg2.connect(connection_string)
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute("SET TIME ZONE 'UTC'")
    lines = path.read_text(encoding="utf-8").splitlines()
    for line, following in zip(lines, lines[1:] + [""]):
        if not line or line.startswith("#"):
            yield line, None, None
        elif not line.startswith(INDENT):
            yield line, following.removeprefix(INDENT), answer(cursor, line)
    connection.close()


def record(connection_string):
    for path in FILES:
        results = list(answered_lines(path, connection_string))
        text = "".join(f"{line}\n{INDENT}{actual}\n" if actual else f"{line}\n" for line, _, actual in results)
        path.write_text(text, encoding="utf-8")


def check(connection_string):
    cases = failures = 0
    for path in FILES:
        for line, recorded, actual in answered_lines(path, connection_string):
            cases += actual is not None
            if recorded != actual:
                failures += 1
                print(f"{path.name}: {line}\n  PostgreSQL: {recorded}\n  Cairn:      {actual}")
    print(f"{cases - failures} of {cases} cases agree")
    return cases > 0 and failures == 0


def main():
    psycopg2.extensions.string_types.clear()  # values stay as the server's text
    if sys.argv[1] == "--record":
        record(sys.argv[2])
        return
    with shared_cluster(sys.argv[1]) as cluster:
        agrees = check(f"host=127.0.0.1 port={cluster.port} dbname=cairn user=test")
    sys.exit(0 if agrees else 1)


if __name__ == "__main__":
    main()
