"""Hashed and local indexes: their scans against PostgreSQL, uniqueness, rebuilds, and where their entries lie."""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as it would take a minute or more
import re
import subprocess
import sys

from cluster import Cluster
from oracle import ask, connect, report
from recording import RecordedPostgres
from statements import ONE_SHARD

# What stands between « and » is left out for PostgreSQL.
CHANGES = """
CREATE TABLE t (owner int, id int, at int, note text, code int, PRIMARY KEY (owner, id), \
    UNIQUE (code, owner) «WITH (local)») «WITH (key = 'owner', partitions = 5)»
CREATE TABLE h (id int PRIMARY KEY, at int, note text, code int, UNIQUE (code) «WITH (buckets = 3)»)
CREATE INDEX t_at ON t (at) «WITH (local)»
CREATE INDEX h_at ON h (at) «WITH (buckets = 16)»
INSERT INTO t SELECT g % 40, g, nullif(g * 7 % 2503, 14), 'n' || g % 9, nullif(g, 5) FROM generate_series(1, 2500) g
INSERT INTO h SELECT id, at, note, code FROM t
CREATE INDEX t_note ON t (note DESC, at NULLS FIRST) «WITH (local = true)»
CREATE INDEX CONCURRENTLY t_owner ON t (owner, at) «WITH (local)» WHERE at > 5
CREATE INDEX CONCURRENTLY h_note ON h (note DESC, at NULLS FIRST) «WITH (buckets = 256, fillfactor = 90)»
CREATE TABLE child (owner int, code int, h int REFERENCES h (code), \
    FOREIGN KEY (code, owner) REFERENCES t (code, owner))
INSERT INTO child VALUES (1, 41, 41)
INSERT INTO child VALUES (2, 41, 41)
INSERT INTO child VALUES (1, 41, -1)
DELETE FROM t WHERE id = 41
INSERT INTO t VALUES (1, -1, 0, '', 41)
INSERT INTO h VALUES (-1, 0, '', 41)
BEGIN; INSERT INTO t VALUES (1, -1, 0, '', 41)
ROLLBACK
INSERT INTO t VALUES (1, -1, 0, '', 81) ON CONFLICT (code, owner) DO UPDATE SET at = -2 RETURNING id
INSERT INTO h VALUES (-1, 0, '', 81) ON CONFLICT (code) DO UPDATE SET at = -2 RETURNING id
CREATE UNIQUE INDEX ON t (owner, note) «WITH (local)»
CREATE UNIQUE INDEX ON h (note) «WITH (buckets = 2)»
UPDATE t SET owner = owner + 1 WHERE at BETWEEN 1000 AND 1200
UPDATE h SET at = -at WHERE at BETWEEN 1000 AND 1200
DELETE FROM t WHERE at > 2400
DELETE FROM h WHERE at > 2400
"""
REBUILDS = """
REINDEX TABLE t; REINDEX TABLE h
REINDEX INDEX CONCURRENTLY t_at
REINDEX INDEX CONCURRENTLY h_at
«SET cairn.bulk_threshold = 0; »CREATE TABLE saved AS SELECT * FROM t
TRUNCATE t, child
INSERT INTO t SELECT * FROM saved
REINDEX INDEX t_note; REINDEX INDEX h_note
ALTER TABLE t ALTER at TYPE bigint; ALTER TABLE h ALTER at TYPE bigint
"""
# A row's key follows the values in an entry. Here it begins with a hash, whose first byte is 0xff for one row in 256.
EQUAL_VALUES = """
CREATE TABLE topic (id int PRIMARY KEY); INSERT INTO topic VALUES (0), (1)
CREATE TABLE post (id int PRIMARY KEY, topic int REFERENCES topic ON DELETE CASCADE, a int, b int, c int, d int) \
    «WITH (partitions = 3)»
CREATE INDEX ON post (topic); CREATE INDEX ON post (a DESC); CREATE UNIQUE INDEX ON post (d)
CREATE INDEX ON post (b) «WITH (local)»; CREATE INDEX ON post (c) «WITH (buckets = 4)»
INSERT INTO post SELECT g, g % 2, g % 2, g % 2, g % 2 FROM generate_series(1, 2000) g
SELECT count(*) FROM post WHERE topic = 1
SELECT count(*) FROM post WHERE topic <= 0
SELECT count(*) FROM post WHERE a >= 1
SELECT count(*) FROM post WHERE b = 1
SELECT count(*) FROM post WHERE c IN (0, 1)
SELECT count(*) FROM post WHERE d IS NULL
DELETE FROM topic
SELECT count(*) FROM post
"""
SCANS = """
SELECT id FROM $ WHERE at = 700
SELECT id FROM $ WHERE at IN (7, 21, 28, -2, 99999) ORDER BY at
SELECT at, id FROM $ WHERE at > 100 ORDER BY at
SELECT at FROM $ WHERE at <= 2000 ORDER BY at DESC
SELECT at FROM $ ORDER BY at DESC LIMIT 3
SELECT at FROM $ ORDER BY at LIMIT 40 OFFSET 5
SELECT id FROM $ WHERE at IS NULL
SELECT note, at FROM $ ORDER BY note DESC, at NULLS FIRST
SELECT at FROM $ WHERE note = 'n3' AND at < 900 ORDER BY at DESC NULLS LAST
SELECT count(*), sum(id) FROM $ WHERE note > 'n4'
SELECT id FROM $ WHERE code BETWEEN 3 AND 9 ORDER BY code
SELECT a.id, b.id FROM $ a JOIN $ b ON b.at = a.id WHERE a.at < 9 ORDER BY 1
SELECT count(*), sum(id) FROM $
SELECT at FROM t WHERE owner = 7 AND at > 5 ORDER BY at DESC
SELECT id FROM t WHERE (code, owner) = (41, 1)
"""


def rows(connection, sql):
    answer = ask(connection, sql)
    assert answer.sqlstate is None, f"{sql}: {answer}"
    return answer.rows


def compare(postgres, connections, script):
    for line in script.strip().split("\n"):
        expected = ask(postgres, re.sub("«.*?»", "", line))
        got = ask(connections[0], re.sub("[«»]", "", line))
        if got != expected:
            report(line, expected, got)
            sys.exit(1)


def check_scans(postgres, connections):
    for table in "t", "h":
        assert f"{table}_at" in str(rows(connections[1], f"EXPLAIN SELECT * FROM {table} WHERE at = 700"))
        plan = str(rows(connections[1], f"EXPLAIN SELECT at FROM {table} ORDER BY at DESC LIMIT 3"))
        assert f"{table}_at" in plan and "Sort" not in plan, plan
        for connection in connections[1:]:
            compare(postgres, [connection], SCANS.replace("$", table))
        assert rows(connections[0], f"SELECT * FROM cairn.check_table('{table}')") == []


def two_phase_commits(node):
    return node.metric("cairn_transaction_two_phase_commits_total")


def check_a_write_commits_in_one_partition(node, cairn):
    rows(cairn, "CREATE TABLE near (id int PRIMARY KEY, v int) WITH (partitions = 7);"
                "CREATE INDEX ON near (v) WITH (local)")
    before = two_phase_commits(node)
    for n in range(40):
        rows(cairn, f"INSERT INTO near VALUES ({n}, {n})")
        rows(cairn, f"UPDATE near SET v = -v WHERE id = {n}")
    assert two_phase_commits(node) - before < 10  # of 80; background work may commit too


def check_options(node, cairn):
    for statement, sqlstate in (("CREATE INDEX ON h (at) WITH (local)", "42P16"),
                                ("CREATE TABLE bad (a int, UNIQUE (a) WITH (local))", "42P16"),
                                ("CREATE UNIQUE INDEX ON t (id) WITH (local)", "0A000"),
                                ("ALTER TABLE t ADD UNIQUE (id) WITH (local)", "0A000"),
                                ("CREATE TABLE bad (a int, PRIMARY KEY (a) WITH (buckets = 4))", "0A000"),
                                ("CREATE INDEX ON t (id) WITH (local, buckets = 4)", "22023"),
                                ("CREATE INDEX ON h (at) WITH (buckets = 1)", "22023"),
                                ("CREATE INDEX ON h (at) WITH (buckets = 257)", "22023"),
                                ("CREATE INDEX ON h (at) WITH (buckets = 2, buckets = 3)", "22023"),
                                ("CREATE INDEX ON h (at) WITH (buckets)", "22023")):
        assert ask(cairn, statement).sqlstate == sqlstate, statement
    assert rows(cairn, "SELECT name, relation, options FROM cairn.index_placements "
                       "WHERE name LIKE '%at' ORDER BY 1") == [
        ("h_at", "h", "{buckets=16}"), ("t_at", "t", "{local=true}")]
    dump = subprocess.run(["pg_dump", "-h", node.host, "-p", str(node.port), "-U", "cairn", "-s", "cairn"],
                          check=True, capture_output=True, text=True).stdout
    assert "h_at" in dump and "buckets" not in dump and "local=" not in dump


def main():
    with RecordedPostgres(["fsync=off", "jit=off"]) as oracle, Cluster(sys.argv[1], 3, ONE_SHARD) as cluster:
        postgres, connections = connect(oracle.port), [connect(node.port) for node in cluster.nodes]
        rows(connections[1], "SET enable_seqscan = off; SET enable_hashjoin = off; SET cairn.distribute = never")
        rows(connections[2], "SET enable_seqscan = off; SET cairn.distribute = always")
        check_a_write_commits_in_one_partition(cluster.nodes[0], connections[0])
        compare(postgres, connections[1:], EQUAL_VALUES)
        compare(postgres, connections, CHANGES)
        check_scans(postgres, connections)
        compare(postgres, connections, REBUILDS)
        check_scans(postgres, connections)
        # The statement passes its writes on early, and must not meet them in the buckets' later pages.
        rows(connections[1], "SET cairn.statement_memory = '256kB'")
        compare(postgres, connections[1:], "UPDATE t SET at = at + 900 WHERE at > 0\n"
                                           "UPDATE h SET note = 'm' || note WHERE note < 'z'\n"
                                           "SELECT (SELECT sum(at) FROM t), max(length(note)) FROM h")
        check_options(cluster.nodes[0], connections[0])
        compare(postgres, connections, "TRUNCATE t, h, child; INSERT INTO t VALUES (1, 1, 700, 'n3', 4)\n"
                + SCANS.replace("$", "t").strip())


if __name__ == "__main__":
    main()
