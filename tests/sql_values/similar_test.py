#!/usr/bin/python3
"""Random patterns of SIMILAR TO, with many brackets, give PostgreSQL's regular expression, match and substring.

Usage: similar_test.py CAIRN [PATTERNS [SEED]]
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
# test-seed: 8000 SEED
import random
import sys
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from recording import RecordedPostgres, opens_session, recorded  # noqa: E402
from shared_cluster import shared_cluster  # noqa: E402

# In these, # stands for the escape character.
MEMBERS = [*"ab_%.:($^é|*\\", "[:alnum:]", "[:digit:]", "[:punct:]", "a-c", "#]", "#[", "#^", '#"', "#d", "#w", "##"]
OUTSIDE = [*"ab_%_%.^$é]", '#"', "#%", "#_", "#[", "(a|_)", "\\"]
ALPHABET = "aab1_%.]^[(é\\"


def bracket(chance):
    start = chance.choice(["", "", "", "^", "]", "^]", "^^", "["])
    return f"[{start}{''.join(chance.choices(MEMBERS, k=chance.randint(start in ('', '^'), 3)))}]"


def item(chance):
    atom = bracket(chance) if chance.random() < 0.5 else chance.choice(OUTSIDE)
    return atom if atom in ("%", '#"') else atom + chance.choice(["", "", "", "+", "*", "?"])


def case(chance):
    pattern = "".join(item(chance) for _ in range(chance.randint(1, 3)))
    escape = chance.choice(["\\", "\\", "#", "!", ""])
    texts = ["".join(chance.choices(ALPHABET, k=chance.randint(1, 3))) for _ in range(30)]
    return {"pattern": pattern.replace("#", escape), "escape": escape, "texts": texts}


@recorded
def answers(cursor, values):
    """The rows or the SQLSTATE of two queries."""
    found = []
    for query in ("SELECT similar_to_escape(%(pattern)s, %(escape)s), similar_to_escape(%(pattern)s)",
                  "SELECT t, t SIMILAR TO %(pattern)s ESCAPE %(escape)s, "
                  "substring(t SIMILAR %(pattern)s ESCAPE %(escape)s) FROM unnest(%(texts)s) t"):
        try:
            cursor.execute(query, values)
            found.append(cursor.fetchall())
        except psycopg2.Error as error:
            assert error.pgcode, error
            found.append(error.pgcode)
    return tuple(found)


@opens_session
def connect(port):
    connection = psycopg2.connect(host="127.0.0.1", port=port, dbname="cairn", user="cairn")
    connection.autocommit = True
    return connection.cursor()


def count_differences(cairn, oracle, count, seed):
    chance, differences = random.Random(seed), 0
    first = {"pattern": "[[:alnum:]_]+", "escape": "\\", "texts": ["a_b"]}
    for values in [first, *(case(chance) for _ in range(count))]:
        found, expected = answers(cairn, values), answers(oracle, values)
        if expected[-1] == "2201B":  # Cairn takes some regular expressions that PostgreSQL refuses, such as .*+
            found, expected = found[:1], expected[:1]
        if found != expected:
            differences += 1
            print(values["pattern"], values["escape"], found, expected)
    return differences


def main(binary, count="1500", seed="1"):
    with RecordedPostgres() as postgres, shared_cluster(binary) as cluster:
        differences = count_differences(connect(cluster.port), connect(postgres.port), int(count), seed)
    assert differences == 0, f"{differences} of {count} patterns differ"


if __name__ == "__main__":
    main(*sys.argv[1:])
