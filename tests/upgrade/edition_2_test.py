#!/usr/bin/python3
"""What 0.5.0 has stored by SIMILAR TO, by dates in JSON paths and by lost collations stays right in edition 2.

    edition_2_test.py CAIRN                 restores testdata/edition_2.tar.xz, a backup of such tables
    edition_2_test.py CAIRN OLD             has three nodes of the binary OLD write them, and upgrades one after another
    edition_2_test.py CAIRN OLD --record    also writes the backup again
"""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from editions_test import connect, findings, logged, replace_binary, restore_or_write, run

BACKUP = Path(__file__).with_name("testdata") / "edition_2.tar.xz"
WORD = "s SIMILAR TO '[[:alnum:]_]+'"
OLD_OBJECTS = f"""
    CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false)
    CREATE DOMAIN folded AS text COLLATE ci
    CREATE FUNCTION letter(n int) RETURNS folded IMMUTABLE LANGUAGE sql AS 'SELECT chr(96 + n)'
    CREATE FUNCTION is_a(n int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN letter(n) = 'A'; END $$
    CREATE FUNCTION is_word(s text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN {WORD}; END $$
    CREATE TABLE t (id int PRIMARY KEY, n int, s text, j jsonb, c text COLLATE ci)
    INSERT INTO t VALUES (1, 1, 'a_b', '"2027-01-05T10:00:00.000Z"', 'x'), (2, 2, 'a.b', '"2026-01-05"', 'x')
    CREATE INDEX by_pattern ON t (n) WHERE {WORD}
    CREATE INDEX by_body ON t (is_word(s))
    CREATE INDEX by_substring ON t (substring(s SIMILAR '#"[[:alpha:]_]+#"%' ESCAPE '#'))
    CREATE INDEX by_type ON t ((jsonb_path_query_first(j, '$.datetime().type()', silent => true)))
    CREATE INDEX by_result ON t (n) WHERE letter(n) = 'A'
    CREATE INDEX by_caller ON t (is_a(n))
    CREATE INDEX by_nullif ON t (n) WHERE nullif(s, c) = 'A_B'
    CREATE INDEX unchanged ON t (n, lower(s)) WHERE s SIMILAR TO 'a%'
    CREATE TABLE checked (s text CHECK ({WORD}), n int CHECK (letter(n) <> 'A'), m int CHECK (letter(m) = 'A'))
    INSERT INTO checked VALUES ('a.b', 1, NULL)
    CREATE MATERIALIZED VIEW counts WITH (continuous) AS \\
        SELECT {WORD} AS word, letter(n) = 'A' AS a, count(*) FROM t GROUP BY 1, 2"""

# An index, a condition that it serves, and the ids that meet it before and after the correction.
QUERIES = [
    ("by_pattern", f"n > 0 AND {WORD}", [2], [1]),
    ("by_body", "is_word(s) = true", [2], [1]),
    ("by_substring", """substring(s SIMILAR '#"[[:alpha:]_]+#"%' ESCAPE '#') = 'a_b'""", [], [1]),
    ("by_type", """jsonb_path_query_first(j, '$.datetime().type()', silent => true) = '"timestamp with time zone"'""",
     [], [1]),
    ("by_result", "n > 0 AND letter(n) = 'A'", [], [1]),
    ("by_caller", "is_a(n) = true", [], [1]),
    ("by_nullif", "n > 0 AND nullif(s, c) = 'A_B'", [], [1]),
]
COPY_AND_DELETE = ("INSERT INTO t SELECT id + 10, n, s, j, c FROM t", "DELETE FROM t WHERE id > 10")


def check_answers(cursor, corrected):
    for _, condition, before, after in QUERIES:
        found = run(cursor, f"SELECT id FROM t WHERE {condition}")
        assert found == (after if corrected else before), (condition, found)


def upgrade(cluster, binary):
    """Meanwhile old and new nodes compute alike, and remove each other's entries."""
    for node in cluster.nodes:
        cursors = [connect(each) for each in cluster.nodes]
        for cursor, other in zip(cursors, cursors[1:] + cursors[:1]):
            check_answers(cursor, corrected=False)
            assert run(cursor, COPY_AND_DELETE[0]) is None and run(other, COPY_AND_DELETE[1]) is None
        replace_binary(cluster, node, binary)
    for cursor in map(connect, cluster.nodes):
        wait_until(lambda: run(cursor, "SELECT '_' SIMILAR TO '[[:alnum:]_]'") == [True], "the version has risen")


def check_indexes(cluster, cursor):
    def has_settled():
        check_answers(cursor, corrected=True)
        assert run(cursor, *COPY_AND_DELETE) is None
        return len(logged(cluster, "sql.index_rebuilt")) >= len(QUERIES)
    wait_until(has_settled, "the indexes are rebuilt")
    check_answers(cursor, corrected=True)
    assert logged(cluster, "sql.index_rebuilt") == {index for index, *_ in QUERIES}
    assert "by_pattern" in str(run(cursor, f"EXPLAIN SELECT id FROM t WHERE n = 1 AND {WORD}"))


def check_other_objects(cursor):
    assert run(cursor, "UPDATE checked SET s = s, n = n", "INSERT INTO checked VALUES ('a_b', 2, 1)") is None
    assert run(cursor, "INSERT INTO checked (s) VALUES ('a!b')") == "23514"
    assert run(cursor, "INSERT INTO checked (m) VALUES (2)") == "23514"

    shown = "SELECT concat_ws(' ', word, a, count) FROM counts"
    assert run(cursor, "DELETE FROM t WHERE id = 2", COPY_AND_DELETE[0]) is None
    wait_until(lambda: run(cursor, shown) == ["f f 2"], "the view has followed in its own edition")
    assert run(cursor, "REFRESH MATERIALIZED VIEW counts", shown) == ["t t 2"]


def main(binary, old=None, record=None):
    with Cluster(old or binary, 3 if old else 1) as cluster:
        restore_or_write(cluster, BACKUP, OLD_OBJECTS if old else None, record)
        if old:
            upgrade(cluster, binary)
        cursor = connect(cluster.nodes[0])
        check_indexes(cluster, cursor)
        check_other_objects(cursor)
        assert findings(cluster.nodes[0]) == [], findings(cluster.nodes[0])


main(*sys.argv[1:])
