#!/usr/bin/python3
"""Users' operators and text search configurations also work where values are computed away from the session."""
# SPDX-License-Identifier: Apache-2.0
import sys

import psycopg2
from cluster import Cluster, wait_until

with Cluster(sys.argv[1], 3) as cluster:
    connection = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[0].port, user="cairn", dbname="cairn")
    connection.autocommit = True
    cursor = connection.cursor()

    def ask(statement):
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None

    ask("""CREATE EXTENSION unaccent; CREATE TEXT SEARCH CONFIGURATION plain (COPY = simple);
        ALTER TEXT SEARCH CONFIGURATION plain ALTER MAPPING FOR word WITH unaccent, simple;
        CREATE FUNCTION has_word(text, text) RETURNS bool IMMUTABLE RETURN to_tsvector('plain', $1) @@ $2::tsquery;
        CREATE OPERATOR ?? (LEFTARG = text, RIGHTARG = text, FUNCTION = has_word);
        CREATE TABLE docs (id int PRIMARY KEY, body text, config regconfig) WITH (partitions = 3)""")
    ask("INSERT INTO docs SELECT g, CASE g % 100 WHEN 0 THEN 'café' ELSE 'tea' END, 'plain' "
        "FROM generate_series(1, 12000) g")
    ask("ANALYZE docs")
    ask("CREATE MATERIALIZED VIEW live WITH (continuous) AS "
        "SELECT count(*) FROM docs WHERE to_tsvector('plain', body) @@ 'cafe' AND body ?? 'cafe'")
    for condition in ("to_tsvector('plain', body) @@ 'cafe'", "to_tsvector(config, body) @@ 'cafe'", "body ?? 'cafe'",
                      "config::text = 'plain' AND id <= 120"):
        assert ask(f"SELECT count(*) FROM docs WHERE {condition}") == [(120,)], condition
    ask("CREATE INDEX CONCURRENTLY ON docs USING gin (to_tsvector('plain', body))")
    ask("INSERT INTO docs VALUES (0, repeat('Café ', 30000))")
    assert ask("SELECT count(*) FROM docs WHERE to_tsvector('plain', body) @@ 'cafe'") == [(121,)]
    wait_until(lambda: ask("TABLE live") == [(121,)], "the continuous view follows")
    assert ask("SELECT * FROM cairn.check_table('docs')") == []
