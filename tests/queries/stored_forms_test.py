#!/usr/bin/python3
"""Each SELECT that other tests compare with PostgreSQL gives the same rows from a view, and from its definition."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import re
import sys
from pathlib import Path

from oracle import ask, connect, report
from shared_cluster import shared_cluster

TESTS = Path(__file__).resolve().parents[1]


def scripts():
    for path in sorted((TESTS / "queries" / "statements").glob("*.sql")):
        yield path.stem, [sql.strip() for sql in re.sub(r"(?m)^--.*", "", path.read_text()).split(";\n") if sql.strip()]
    for path in sorted((TESTS / "sql_values" / "expressions").glob("*.txt")):
        lines = [line for line in path.read_text(encoding="utf-8").splitlines() if line and line[0] not in "# "]
        yield path.stem, [line if line.startswith(("SET ", "CREATE ", "DROP ")) else f"SELECT {line}" for line in lines]


def differs(cairn, query, expected):
    """A view's columns can't be records, so the query lies one level down."""
    names = [f"c{i}" for i in range(len(expected.columns))]
    outer = f"SELECT {', '.join(f'{name}::text' for name in names)} FROM ({query}\n) q({', '.join(names)})"
    wanted = ask(cairn, outer, False)
    if wanted.sqlstate or wanted != ask(cairn, outer, False):  # it changes rows, or is volatile
        return False
    definition = outer
    for pretty in (False, False, True, False):
        got = ask(cairn, f"CREATE OR REPLACE VIEW kept AS {definition}; SELECT * FROM kept", False)
        if got != wanted:
            report(f"{query}\n{definition}", wanted, got)
            return True
        definition = ask(cairn, f"SELECT pg_get_viewdef('kept', {pretty})").rows[0][0].rstrip(";")
    return False


def main():
    count = differences = 0
    with shared_cluster(sys.argv[1]) as cluster:
        for name, statements in scripts():
            cairn = connect(cluster.port)
            ask(cairn, f"CREATE SCHEMA {name}; SET search_path = {name}")
            for sql in statements:
                answer = ask(cairn, sql)
                if answer.columns and answer.tag.startswith("SELECT") and not re.search(r"FOR (NO|UPD|SHA|KEY)", sql):
                    count += 1
                    ask(cairn, "BEGIN")
                    differences += differs(cairn, sql, answer)
                    ask(cairn, "ROLLBACK")
    print(f"{count} queries, {differences} differ")
    sys.exit(count == 0 or differences != 0)


if __name__ == "__main__":
    main()
