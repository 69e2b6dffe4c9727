#!/usr/bin/python3
"""What 0.3.0 has stored by its classes of regular expressions stays right, and its indexes are rebuilt by themselves.

    editions_test.py CAIRN           restores testdata/editions.tar.xz, a backup of such tables
    editions_test.py --record OLD    has the binary OLD write that backup. It is never written again

Removing \\W made दनय of दुनिया, and kept the ² of a².
"""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys
import tarfile
from pathlib import Path

import psycopg2

from cluster import Cluster, wait_until
from fixture import without_owner
from steps import must_run

BACKUP = Path(__file__).with_name("testdata") / "editions.tar.xz"
SLUG = r"regexp_replace(s, '\W', '', 'g')"
OLD_OBJECTS = rf"""
    CREATE EXTENSION pg_trgm
    CREATE EXTENSION citext
    CREATE SCHEMA "Other"
    CREATE FUNCTION "Other"."Bare"(s text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN {SLUG}; END $$
    CREATE FUNCTION slug(s text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT "Other"."Bare"(s)'
    CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 2 * n; END'
    CREATE TABLE words (id int PRIMARY KEY, s text) WITH (partitions = 3)
    INSERT INTO words VALUES (1, 'दुनिया'), (2, 'b²'), (3, 'plain')
    CREATE UNIQUE INDEX by_slug ON words ({SLUG})
    CREATE INDEX by_routine ON words (slug(s))
    CREATE INDEX partial ON words (length(s)) WHERE s ~ '^\w+$'
    CREATE INDEX by_constant ON words (length(s)) WHERE s = regexp_replace('दुनिया', '\W', '', 'g')
    CREATE INDEX by_parts ON words USING gin (regexp_split_to_array(s, '\W'))
    CREATE INDEX by_trigrams ON words USING gin ({SLUG} gin_trgm_ops)
    CREATE INDEX by_citext ON words ((s::citext ~ '^\w+$'))
    CREATE INDEX by_path ON words (length(s)) WHERE \
        ('"' || s || '"')::jsonb @? '$ ? (@ like_regex "^\\w+$")'
    CREATE INDEX unchanged ON words (regexp_replace(s, '[aeiou]', '', 'g'), twice(id), substring(s, 1, 2))
    CREATE TABLE moments (id int PRIMARY KEY, at timestamptz)
    INSERT INTO moments VALUES (1, '2026-12-31 20:00Z')
    CREATE INDEX by_zone ON moments ((at AT TIME ZONE 'America/Vancouver'))
    CREATE INDEX by_utc ON moments ((at AT TIME ZONE 'UTC'))
    CREATE TABLE twins (id int PRIMARY KEY, s text)
    CREATE UNIQUE INDEX twins_slug ON twins (slug(s))
    INSERT INTO twins VALUES (1, 'a'), (2, 'a²'), (3, 'दुनिया')
    CREATE TABLE ranged (id int, s text) PARTITION BY RANGE (id)
    CREATE TABLE ranged_1 PARTITION OF ranged FOR VALUES FROM (0) TO (10)
    CREATE TABLE ranged_2 PARTITION OF ranged FOR VALUES FROM (10) TO (20)
    CREATE INDEX ranged_slug ON ranged ({SLUG})
    INSERT INTO ranged VALUES (1, 'दुनिया'), (11, 'दुनिया')
    CREATE TABLE placed (n int, s text) PARTITION BY LIST (({SLUG}))
    CREATE TABLE placed_1 PARTITION OF placed FOR VALUES IN ('दनय')
    INSERT INTO placed VALUES (1, 'दुनिया')
    CREATE DOMAIN word AS text CHECK (VALUE ~ '^\w+$')
    CREATE TABLE checked (n int, s text CHECK (s ~ '^\w+$'), w word)
    INSERT INTO checked VALUES (1, 'a²', 'a²')
    CREATE TABLE computed (id int PRIMARY KEY, n int, s text, g text UNIQUE GENERATED ALWAYS AS ({SLUG}) STORED)
    INSERT INTO computed (id, s) VALUES (1, 'a'), (2, 'a²'), (3, 'दुनिया')
    CREATE MATERIALIZED VIEW counts WITH (continuous) AS \
        SELECT {SLUG} AS k, slug(s) AS r, count(*) FROM words GROUP BY 1, 2"""

# An index, a query that it serves, and its answer.
QUERIES = [
    ("by_slug", f"SELECT id FROM words WHERE {SLUG} = 'दुनिया'", [1]),
    ("by_slug", f"SELECT id FROM words WHERE {SLUG} = 'दनय'", []),
    ("by_routine", "SELECT id FROM words WHERE slug(s) = 'b'", [2]),
    ("partial", r"SELECT id FROM words WHERE length(s) = 6 AND s ~ '^\w+$'", [1]),
    ("by_constant", r"SELECT id FROM words WHERE length(s) = 6 AND s = regexp_replace('दुनिया', '\W', '', 'g')", [1]),
    ("by_parts", r"SELECT id FROM words WHERE regexp_split_to_array(s, '\W') @> '{दुनिया}'", [1]),
    ("by_trigrams", f"SELECT id FROM words WHERE {SLUG} LIKE '%दुनिया%'", [1]),
    ("by_citext", r"SELECT id FROM words WHERE (s::citext ~ '^\w+$') IN (SELECT true) AND s <> 'plain'", [1]),
    ("ranged_slug", f"SELECT id FROM ranged WHERE {SLUG} = 'दुनिया'", [1, 11]),
    ("twins_slug", "SELECT id FROM twins WHERE slug(s) = 'दुनिया'", [3]),
]
REBUILT = {"by_slug", "by_routine", "partial", "by_constant", "by_parts", "by_trigrams", "by_citext", "by_path",
           "by_zone"}
# The backup was made with tzdata 2025b, by which Vancouver had another time then.
BY_ZONE = ("SELECT id FROM moments WHERE at AT TIME ZONE 'America/Vancouver' = "
           "timestamptz '2026-12-31 20:00Z' AT TIME ZONE 'America/Vancouver'")


def connect(node):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="old")
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute("SET enable_seqscan = off")
    return cursor


def run(cursor, *statements):
    """Gives the first column of the last rows in order, or a SQLSTATE."""
    try:
        for statement in statements:
            cursor.execute(statement)
        return sorted(row[0] for row in cursor.fetchall()) if cursor.description else None
    except psycopg2.Error as error:
        return error.pgcode


def findings(node):
    done = subprocess.run([node.binary, "check", "--address", node.address, "--json"], capture_output=True, text=True)
    return sorted((item["object"], item["problem"]) for item in json.loads(done.stdout)["findings"])


def logged(cluster, event):
    lines = [line for node in cluster.nodes for line in node.log.read_text().splitlines() if event in line]
    return {line.split("index=")[1].split()[0].split(".")[-1].strip('"') for line in lines}


def check_answers(cursor):
    for _, query, rows in QUERIES:
        found = run(cursor, query)
        assert found == rows, (query, found)


def replace_binary(cluster, node, binary):
    node.stop()
    node.binary = Path(binary).resolve()
    node.start()
    cluster.wait_healthy()


def check_rebuilding(cluster):
    node = cluster.nodes[0]
    cursor = connect(node)

    def has_settled():
        check_answers(cursor)
        assert run(cursor, "INSERT INTO words VALUES (9, 'किताब')", "DELETE FROM words WHERE id = 9") is None
        rebuilt = logged(cluster, "sql.index_rebuilt")
        return logged(cluster, "sql.index_not_rebuilt") and len(rebuilt) >= len(REBUILT) + 2
    wait_until(has_settled, "the indexes are rebuilt")
    check_answers(cursor)
    assert {name for name in logged(cluster, "sql.index_rebuilt") if not name.startswith("ranged_")} == REBUILT
    for index, query, _ in QUERIES:
        plan = str(run(cursor, "EXPLAIN " + query))
        assert (index in plan) == (index != "twins_slug") or index in ("by_citext", "by_constant"), plan
    plan = run(cursor, "EXPLAIN SELECT id FROM words WHERE regexp_replace(s, '[aeiou]', '', 'g') = ''")
    assert "unchanged" in str(plan)
    assert run(cursor, BY_ZONE) == [1] and "by_zone" in str(run(cursor, "EXPLAIN " + BY_ZONE))
    assert findings(node) == [("g", "wrong values"), ("twins_slug", "outdated")], findings(node)
    assert run(cursor, "INSERT INTO words VALUES (4, 'दनय')", "INSERT INTO words VALUES (5, 'b')") == "23505"
    assert run(cursor, "DELETE FROM words WHERE id > 3 RETURNING id") == [4]


def check_leftovers(cursor):
    """The replacement of a node that failed is dropped, and that of a user stays. Stored settings do not stop that."""
    assert run(cursor, "ALTER DATABASE old SET default_transaction_read_only = on",
               "ALTER DATABASE old SET statement_timeout = 1") is None
    for name in "users_ccnew", "nodes_ccnew":
        assert run(cursor, f"CREATE UNIQUE INDEX CONCURRENTLY {name} ON twins ((id * 0))") == "23505"
    assert run(cursor, "COMMENT ON INDEX nodes_ccnew IS 'Cairn is rebuilding an outdated index'") is None
    names = "SELECT indexname FROM pg_indexes WHERE indexname LIKE '%ccnew%'"
    wait_until(lambda: run(cursor, names) == ["users_ccnew"], "the leftover is dropped")
    assert run(cursor, "DROP INDEX users_ccnew", "ALTER DATABASE old RESET ALL") is None


def check_duplicates(cursor):
    """An index that its rows do not allow goes on as it was."""
    assert run(cursor, "INSERT INTO twins VALUES (4, 'दनय')") == "23505"
    assert run(cursor, "INSERT INTO twins VALUES (4, 'a²!') ON CONFLICT (slug(s)) DO UPDATE SET s = 'a²?' "
                       "RETURNING id") == [2]
    assert run(cursor, "REINDEX INDEX twins_slug") == "23505"
    assert run(cursor, "DELETE FROM twins WHERE id = 2", "REINDEX INDEX twins_slug",
               "INSERT INTO twins VALUES (4, 'दनय')") is None
    assert "twins_slug" in str(run(cursor, "EXPLAIN " + QUERIES[-1][1]))


def check_other_objects(cursor):
    assert run(cursor, "INSERT INTO placed VALUES (2, 'दुनिया')", "UPDATE placed SET n = n + 1",
               f"SELECT n FROM placed WHERE {SLUG} = 'दुनिया'") == [2, 3]

    assert run(cursor, "UPDATE checked SET n = 2",
               "INSERT INTO checked VALUES (3, 'b²', 'b²'), (4, 'दु', 'दु')") is None
    assert run(cursor, "INSERT INTO checked VALUES (5, '!', 'a')") == "23514"
    assert run(cursor, "INSERT INTO checked VALUES (5, 'a', '!')") == "23514"
    assert run(cursor, r"CREATE TABLE strict (s text CHECK (s ~ '^\w+$'))",
               "INSERT INTO strict VALUES ('a²')") == "23514"

    assert run(cursor, "UPDATE computed SET n = 1 RETURNING g") == ["a", "a²", "दनय"]
    assert run(cursor, "DELETE FROM computed WHERE id = 2",
               "UPDATE computed SET g = DEFAULT RETURNING g") == ["a", "दुनिया"]

    shown = "SELECT concat_ws(' ', k, r, count) FROM counts"
    assert run(cursor, "DELETE FROM words WHERE id < 3", "INSERT INTO words VALUES (6, 'किताब')") is None
    wait_until(lambda: run(cursor, shown) == ["plain plain 1", "कतब कतब 1"], "the view has taken its rows back")
    assert run(cursor, "REFRESH MATERIALIZED VIEW counts", shown) == ["plain plain 1", "किताब किताब 1"]


def restore_or_write(cluster, backup, objects, record):
    """Makes the database `old` from the backup, or else by the statements of `objects`."""
    node = cluster.nodes[0]
    if objects is None:
        with tarfile.open(backup) as archive:
            archive.extractall(cluster.directory)
        must_run(node, "cairn backup restore --address $address --from backup")
        return
    must_run(node, 'cairn sql --address $address "CREATE DATABASE old"')
    cursor = connect(node)
    for statement in objects.replace("\\\n", "").strip().splitlines():
        cursor.execute(statement)
    if record:
        must_run(node, "cairn backup create --address $address --to backup")
        with tarfile.open(backup, "w:xz") as archive:
            archive.add(cluster.directory / "backup", "backup", filter=without_owner)


def main():
    records = sys.argv[1] == "--record"
    with Cluster(sys.argv[-1], 1) as cluster:
        node = cluster.nodes[0]
        restore_or_write(cluster, BACKUP, OLD_OBJECTS if records else None, records)
        if records:
            return
        check_rebuilding(cluster)
        check_leftovers(connect(node))
        check_duplicates(connect(node))
        check_other_objects(connect(node))
        assert findings(node) == [], findings(node)


if __name__ == "__main__":
    main()
