#!/usr/bin/python3
"""Each statement in statements/*.sql gets PostgreSQL's answer: rows, column names and types, tag, or SQLSTATE.

A statement ends with a semicolon at the end of a line. The order of rows counts if it has ORDER BY outside parentheses.
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
# test-tier: quick
import re
import sys
from pathlib import Path

from oracle import ask, connect, report
from recording import RecordedPostgres
from shared_cluster import shared_cluster


def is_ordered(sql):
    while (flatter := re.sub(r"\([^()]*\)", "", sql)) != sql:
        sql = flatter
    return "order by" in sql.lower()


def compare_file(path, postgres, cairn):
    statements = [sql.strip() for sql in re.sub(r"(?m)^--.*", "", path.read_text()).split(";\n") if sql.strip()]
    differences = 0
    for sql in [f"CREATE SCHEMA {path.stem}", f"SET search_path = {path.stem}", *statements]:
        expected, got = ask(postgres, sql, is_ordered(sql)), ask(cairn, sql, is_ordered(sql))
        if expected != got:
            report(sql, expected, got)
            differences += 1
    print(f"{path.name}: {len(statements)} statements, {differences} differ")
    return differences


def main():
    with RecordedPostgres() as oracle, shared_cluster(sys.argv[1]) as cluster:
        postgres, cairn = connect(oracle.port), connect(cluster.port)
        paths = sorted(Path(__file__).with_name("statements").glob("*.sql"))
        differences = sum(compare_file(path, postgres, cairn) for path in paths)
    sys.exit(differences != 0)


if __name__ == "__main__":
    main()
