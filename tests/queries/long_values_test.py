#!/usr/bin/python3
"""A statement that needs no long value reads none from the disk, whatever their size.

It counts the bytes that the nodes read. Their caches are far smaller than the long values, so each pass shows.
"""
# SPDX-License-Identifier: Apache-2.0
import io
import random
import sys
from contextlib import suppress
from pathlib import Path

import pymongo
from cluster import Cluster
from statements import ONE_SHARD, connect, run

TABLE_BYTES = 40 << 20
READ_SHARE_MAX = 0.15
NULL_EVERY = 10
read_by_thread = {}


def read_bytes():
    """Of all nodes, as a query may read on any. The threads that compact the engine's files are left out.

    A process's own count can't be used: it keeps the reads of such a thread after that has ended."""
    for each in cluster.nodes:
        for thread in Path(f"/proc/{each.process.pid}/task").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):  # it has just ended
                if not (thread / "comm").read_text().startswith(("rocksdb:", "store", "shrink")):
                    read_by_thread[thread] = int((thread / "io").read_text().split()[1])
    return sum(read_by_thread.values())


def share_read(statement):
    before = read_bytes()
    rows = run(sql, statement)
    return (read_bytes() - before) / TABLE_BYTES, rows


def load(table, value_bytes):
    rows, source = TABLE_BYTES // value_bytes // NULL_EVERY * NULL_EVERY, random.Random(1)
    run(sql, f"CREATE TABLE {table} (id int PRIMARY KEY, kind int, title text, body text)")
    bodies = (source.randbytes(value_bytes // 2).hex() if key % NULL_EVERY != 5 else r"\N" for key in range(rows))
    lines = "".join(f"{key}\t{key % 2}\ttitle {key}\t{body}\n" for key, body in enumerate(bodies))
    sql.cursor().copy_expert(f"COPY {table} FROM STDIN", io.StringIO(lines))
    return rows


def check(table, statement, expected=None):
    share, rows = share_read(statement.format(table))
    print(f"{share:6.3f} {statement.format(table)}")
    assert share < READ_SHARE_MAX and (expected is None or rows == expected), (statement, share, rows)


def check_queries(table, rows):
    nulls = rows // NULL_EVERY
    for caching in ("always", "always", "never"):
        run(sql, f"SET cairn.cache_tables = {caching}")
        check(table, "SELECT count(*) FROM {} WHERE body IS NULL", [(nulls,)])
        check(table, "SELECT count(*) FROM {}", [(rows,)])
        check(table, "SELECT max(title), sum(kind) FROM {} WHERE title < 'title 1'", [("title 0", 0)])
        check(table, "SELECT kind, count(body) FROM {} GROUP BY 1 ORDER BY 1", [(0, rows // 2), (1, rows // 2 - nulls)])
        check(table, "SELECT body IS NOT NULL FROM {}", [(key % NULL_EVERY != 5,) for key in range(rows)])
        run(sql, f"UPDATE {table} SET kind = kind WHERE id < 3")
    check(table, "ANALYZE {}")
    assert run(sql, f"SELECT round(null_frac::numeric, 1)::float FROM pg_stats WHERE tablename = '{table}' "
               "AND attname = 'body'") == [(0.1,)]
    before, out = read_bytes(), io.StringIO()
    sql.cursor().copy_expert(f"COPY {table} (title) TO STDOUT", out)
    assert read_bytes() - before < READ_SHARE_MAX * TABLE_BYTES and out.getvalue().count("\n") == rows


def check_definitions(table):
    for threshold in ("DEFAULT", "-1"):
        run(sql, f"SET cairn.bulk_threshold = {threshold}")
        check(table, "CREATE INDEX ON {} (kind)")
        check(table, "CREATE INDEX ON {} (lower(title)) WHERE kind = 1")
    check(table, "CREATE INDEX CONCURRENTLY ON {} (title)")
    run(sql, "RESET cairn.bulk_threshold")
    check(table, "ALTER TABLE {} ADD CHECK (kind < 2), ADD UNIQUE (title) DEFERRABLE")
    check(table, "ALTER TABLE {} ALTER id TYPE bigint USING id::bigint")
    run(sql, "CREATE TABLE parent (id bigint, kind int, title text, body text) PARTITION BY RANGE (id)")
    check(table, "ALTER TABLE parent ATTACH PARTITION {} FOR VALUES FROM (0) TO (MAXVALUE)")
    check("parent", "SELECT count(body) > 0 FROM {}", [(True,)])
    run(sql, f"ALTER TABLE parent DETACH PARTITION {table}; DROP TABLE parent")


def check_deletions(table, rows):
    """The entries that a deletion removes are made from the columns that it has read."""
    run(sql, "CREATE TABLE kinds (kind int PRIMARY KEY); INSERT INTO kinds VALUES (0), (1)")
    check(table, "ALTER TABLE {} ADD FOREIGN KEY (kind) REFERENCES kinds ON DELETE CASCADE")
    check(table, "WITH gone AS (DELETE FROM {} WHERE body IS NULL RETURNING 1) SELECT count(*) FROM gone",
          [(rows // NULL_EVERY,)])
    check(table, "ALTER TABLE {} ALTER body SET NOT NULL")
    run(sql, "BEGIN")
    check(table, "DELETE FROM {} WHERE id % 4 = 0 RETURNING title")
    check(table, "DELETE FROM kinds WHERE kind = 1")
    run(sql, "ROLLBACK")
    assert share_read(f"CREATE INDEX ON {table} (md5(body))")[0] > 0.5  # so the count sees what a build reads
    run(sql, f"BEGIN; DELETE FROM {table} WHERE id < 4; INSERT INTO {table} VALUES (1, 1, 'back', repeat('b', 9000));"
        "COMMIT")
    assert run(sql, f"SELECT id, body FROM {table} WHERE id < 4") == [(1, "b" * 9000)]
    assert run(sql, f"SELECT * FROM cairn.check_table('{table}')") == []
    run(sql, f"DROP TABLE {table}, kinds")


def check_documents():
    """An answer of a partition holds 1 MiB, so the requests show whether the documents travel."""
    documents = pymongo.MongoClient(node.host, node.port, directConnection=True).store.wide
    documents.insert_many({"_id": key, "body": "d" * (100 << 10)} for key in range(200))
    reads = []
    for _ in range(5):  # the node's own chores read too
        before = node.metric("cairn_transaction_reads_total")
        assert documents.count_documents({}) == documents.estimated_document_count() == 200
        reads.append(node.metric("cairn_transaction_reads_total") - before)
    assert min(reads) < 15, reads


# Small caches, and no splits, which read too.
with Cluster(sys.argv[1], 1, [*ONE_SHARD, "--memory", "16MiB"], aged=False) as cluster:
    node = cluster.nodes[0]
    sql = connect(node.port)
    for name, size in (("pages", 8 << 10), ("books", 200 << 10)):
        count = load(name, size)
        assert share_read(f"SELECT sum(length(body)) FROM {name}")[0] > 0.5
        check_queries(name, count)
        check_definitions(name)
        check_deletions(name, count)
    check_documents()
