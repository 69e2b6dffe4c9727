"""Plans that go wrong only from about a million rows on.

A scan of segments then looks very cheap, but searches that find little must still use an index. And rows are grouped
before a join only if the groups are few enough to be kept.
"""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cluster import PATIENT, Cluster  # noqa: E402
from oracle import ask, connect  # noqa: E402

SCHEMA = """
CREATE EXTENSION pg_trgm;
CREATE TABLE items AS SELECT g AS id, g % 10 AS kind, doc, doc ->> 'owner' AS name, (doc ->> 'owner')::tsvector AS words
    FROM generate_series(1, 1200000) g,
    LATERAL (SELECT CASE WHEN g % 100 = 0 THEN jsonb_build_object('owner', 'user' || g) END AS doc) made;
CREATE INDEX by_doc ON items USING gin (doc jsonb_path_ops);
CREATE INDEX by_name ON items USING gin (name gin_trgm_ops);
CREATE INDEX by_words ON items USING gin (words);
CREATE INDEX by_owner ON items ((doc ->> 'owner'));
CREATE INDEX by_kind ON items (kind);
CREATE TABLE visits AS SELECT g % 250000 AS many, g % 20000 AS few FROM generate_series(1, 3000000) g;
CREATE TABLE visitors AS SELECT g AS id, g % 10 AS kind FROM generate_series(0, 249999) g;
ANALYZE
"""
# The index that each must use, and the rows that it finds.
SEARCHES = [
    ("doc @> '{\"owner\": \"user123400\"}'", "by_doc", 1),
    ("name LIKE '%r123400%'", "by_name", 1),
    ("words @@ 'user123400'", "by_words", 1),
    ("doc ->> 'owner' IN ('user100', 'user200', 'user300', 'user400', 'nobody')", "by_owner", 4),
    ("kind = 3", None, 120000),
]


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, (answer, sql)
    return answer.rows


with Cluster(sys.argv[1], 1, ["--memory", "2GiB", *PATIENT]) as cluster:
    connection = connect(cluster.port)
    for statement in SCHEMA.split(";\n"):
        rows(connection, statement)
    wrong = []
    for condition, index, count in SEARCHES:
        query = f"SELECT count(id) FROM items WHERE {condition}"
        plan = "\n".join(line for line, in rows(connection, f"EXPLAIN {query}"))
        if ("using by_" in plan) if index is None else (f"using {index} " not in plan):
            wrong.append(f"{query}\n{plan}")
        assert rows(connection, query) == [(str(count),)], query
    for key, is_grouped_first in ("few", True), ("many", False):
        query = f"SELECT kind, count(*) FROM visits JOIN visitors ON id = {key} GROUP BY 1 ORDER BY 1"
        plan = "\n".join(line for line, in rows(connection, f"EXPLAIN {query}"))
        if (f"Group Key: visits.{key}" in plan) != is_grouped_first:
            wrong.append(f"{query}\n{plan}")
        assert rows(connection, query) == [(str(kind), "300000") for kind in range(10)], query
    assert not wrong, "\n".join(wrong)
