"""Inverted indexes: random searches find what a scan finds, read few rows, and survive rebuilds, moves and pg_dump."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-sanitizer: no, as it would take a minute or more
import random
import re
import subprocess
import sys

from cluster import Cluster
from oracle import ask, connect

ROWS = 5000
SCHEMA = f"""
CREATE EXTENSION pg_trgm;
CREATE TABLE plain AS SELECT g AS id, ARRAY[0, 1 + g % 2, 10 + g % 31, 100 + g % 997] AS tags,
    jsonb_build_object('all', true, 'a', jsonb_build_array(g % 13, jsonb_build_object('b', g % 101)),
        'k' || g % 50, 1) doc,
    'name ' || left(md5(g::text), 6) AS name, to_tsvector('simple', format('all v%s w%s', g % 7, g % 400)) AS words
    FROM generate_series(1, {ROWS}) g;
CREATE TABLE indexed (LIKE plain, PRIMARY KEY (id)) WITH (partitions = 3);
CREATE INDEX by_tags ON indexed USING gin (tags, words);
CREATE INDEX by_doc ON indexed USING gin (doc);
INSERT INTO indexed SELECT * FROM plain;
CREATE INDEX by_name ON indexed USING gin (name gin_trgm_ops)
"""
# Each with the most rows that it may read.
SELECTIVE = [
    ("tags @> '{0, 105}'", 10), ("tags && '{105, 106}' OR words @@ 'w399'", 30), ("words @@ 'all & w39:* & v1'", 30),
    ("doc @> '{\"all\": true, \"a\": [3, {\"b\": 7}]}'", 10), ("doc @? '$.a[*] ? (@.b == 7)' AND doc ? 'k7'", 5),
    ("name LIKE '%c4ca4%'", 5), ("name % 'c4ca42'", 20), ("tags @> ARRAY[(SELECT 105)]", 10),
]


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer.message}"
    return answer.rows


def condition(chance, depth=0):
    if depth < 2 and chance.random() < 0.5:
        parts = [condition(chance, depth + 1) for _ in range(chance.randint(2, 3))]
        return "(" + chance.choice([" AND ", " AND ", " OR ", " AND NOT "]).join(parts) + ")"
    tags = ",".join(str(chance.choice([0, 1, 2, chance.randrange(45), chance.randrange(1100)]))
                    for _ in range(chance.randrange(5)))
    small, digits = chance.randrange(14), f"{chance.getrandbits(12):03x}"
    return chance.choice([
        f"tags {chance.choice(['@>', '&&', '<@'])} '{{{tags}}}'", f"doc @> '{{\"a\": [{small}.0], \"all\": true}}'",
        f"doc ?| '{{k{small}, b}}'", f"doc @@ '$.a.b == {small} || $.k3 == 1'", f"name ILIKE '%{digits.upper()}_%'",
        f"name ~ 'e {digits}?'", f"'{digits}' <% name", f"words @@ 'w{small}:* & !v1 | all <-> v{small}'",
        f"name LIKE ANY ('{{%{digits}%, %fff}}')"])


def compare(connection, chance, count):
    for _ in range(count):
        query = f"SELECT count(*), sum(id * 7 % 1009) FROM $table WHERE {condition(chance)}"
        found, wanted = (rows(connection, query.replace("$table", table)) for table in ("indexed", "plain"))
        assert found == wanted, query


def check_little_is_read(connection):
    for search, rows_max in SELECTIVE:
        plan = "\n".join(line for line, in rows(connection, f"EXPLAIN ANALYZE SELECT id FROM indexed WHERE {search}"))
        counts = re.search(r"Inverted Index Scan using by_.*rows=(\d+)[^=]*(=\d+\))?$", plan, re.M)
        assert counts, plan
        assert all(int(read) <= rows_max for read in [counts[1], *re.findall(r"Rows Read: (\d+)", plan)]), plan


def main():
    chance = random.Random(int(sys.argv[2]) if len(sys.argv) > 2 else 1)
    with Cluster(sys.argv[1], 3) as cluster:
        first, second, third = (connect(node.port) for node in cluster.nodes)
        for statement in SCHEMA.split(";\n"):
            rows(first, statement)
        check_little_is_read(second)
        compare(second, chance, 40)
        rows(third, "SET cairn.distribute = always; BEGIN")
        for table in "plain", "indexed":
            rows(third, f"UPDATE {table} SET tags = tags || 7, name = name || ' x', id = -id WHERE tags @> '{{12}}';"
                        f"DELETE FROM {table} WHERE words @@ 'w1:* & v2'")
        compare(third, chance, 15)  # with its own writes
        rows(third, "COMMIT")
        rows(first, "ALTER TABLE indexed SET (partitions = 2)")
        rows(second, "REINDEX INDEX CONCURRENTLY by_doc")
        rows(third, "SET cairn.cache_tables = always")
        compare(third, chance, 15)
        assert rows(first, "SELECT * FROM cairn.check_table('indexed')") == []
        dump = subprocess.run(["pg_dump", "-s", "-h", "127.0.0.1", "-p", str(cluster.nodes[0].port), "-U", "cairn"],
                              check=True, capture_output=True, text=True).stdout
        assert "USING gin (name public.gin_trgm_ops)" in dump and "TEXT SEARCH" not in dump and "OPERATOR" not in dump


if __name__ == "__main__":
    main()
