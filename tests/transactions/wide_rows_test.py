#!/usr/bin/python3
"""A small change to a wide row or document logs little. Every reader gets the whole row, and nothing is left behind."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import hashlib
import json
import random
import sys
from pathlib import Path

import pymongo
from cluster import WITHOUT_UNDO, Cluster, wait_until
from pgoutput import follow, messages
from projects import create_branch
from statements import ONE_SHARD, connect, run

sys.path.append(str(Path(__file__).resolve().parents[1] / "backup"))
from backup_client import Archiver, cairn, next_second, time_text  # noqa: E402

ROWS, ROUNDS, MANY, DOCUMENTS, LOGGED_MAX = 20, 5, 700, 150, 1000
TEXT = random.Random(1).randbytes(8000).hex()
BODIES = {
    "texts": ("text", f"id || '{TEXT}'"),
    "repeats": ("text", "repeat('x', 16000)"),
    "long_texts": ("text", f"repeat(id || '{TEXT}', 9)"),
    "objects": ("jsonb", f"'{json.dumps({TEXT[i:i + 8]: TEXT[i:i + 40] for i in range(0, 16000, 40)})}'"),
    "bytes": ("bytea", f"(id || '{TEXT}')::bytea"),
    "arrays": ("bigint[]", "ARRAY(SELECT hashint8(id + g)::bigint << 30 FROM generate_series(1, 2000) g)"),
}
ROW = "SELECT id, n, md5(body::text), note FROM {} ORDER BY id"


def logged_bytes():
    """Each sync is padded to 4 KiB, whatever it holds, so the counted commits have many changes each."""
    return node.metric("cairn_log_synced_bytes_total")


def assert_logs_little(what, action, changes):
    before = logged_bytes()
    action()
    logged = (logged_bytes() - before) / changes
    print(f"{what}: {logged:.0f} bytes are logged for each change")
    assert logged < LOGGED_MAX


def update_each_table():
    """The columns before and after the large one change, and so does their length."""
    for table in list(BODIES) * ROUNDS:
        run(sql, ";".join(f"UPDATE {table} SET n = n + 3, note = repeat('n', n) WHERE id = {i}" for i in range(ROWS)))


def dump(port, database="cairn", **login):
    connection = connect(port, database, **login)
    return {table: run(connection, ROW.format(table)) for table in BODIES}


def check_counts():
    inserted = dump(node.port)
    assert_logs_little("rows", update_each_table, len(BODIES) * ROUNDS * ROWS)
    assert dump(node.port) == {table: [(key, 3 * ROUNDS, body, "n" * (3 * ROUNDS - 3)) for key, _, body, _ in rows]
                               for table, rows in inserted.items()}

    run(sql, f"CREATE TABLE many AS SELECT id, 0 AS n, id || '{TEXT}' AS body FROM generate_series(1, {MANY}) id")
    assert_logs_little("one statement", lambda: run(sql, "UPDATE many SET n = n + id"), MANY)
    assert run(sql, f"SELECT count(*) FROM many WHERE n = id AND body = id || '{TEXT}'") == [(MANY,)]

    documents = pymongo.MongoClient(node.host, node.port, directConnection=True).store.wide
    documents.insert_many({"_id": i, "n": 0, "body": TEXT} for i in range(DOCUMENTS))
    assert_logs_little("documents", lambda: [documents.update_many({}, {"$inc": {"n": 1}}) for _ in range(ROUNDS)],
                       ROUNDS * DOCUMENTS)
    assert list(documents.find()) == [{"_id": i, "n": ROUNDS, "body": TEXT} for i in range(DOCUMENTS)]
    with documents.watch(full_document="updateLookup") as stream:
        documents.update_one({"_id": 1}, {"$inc": {"n": 1}})
        assert next(stream)["updateDescription"]["updatedFields"] == {"n": ROUNDS + 1}


def check_snapshots_and_savepoints():
    reader = connect(node.port)
    run(reader, "BEGIN ISOLATION LEVEL REPEATABLE READ")
    rows = run(reader, ROW.format("texts"))
    run(sql, "BEGIN; UPDATE texts SET body = body || 'kept' WHERE id < 5; SAVEPOINT s;"
        "UPDATE texts SET body = 'undone' || body; ROLLBACK TO s; UPDATE texts SET n = 0 WHERE id = 1; COMMIT")
    run(sql, "UPDATE texts SET body = reverse(body) WHERE id = 6; DELETE FROM texts WHERE id = 7")
    assert run(reader, ROW.format("texts")) == rows
    assert run(reader, ROW.format("texts") + " DESC") == rows[::-1]
    run(reader, "COMMIT")
    assert run(sql, "SELECT n, body FROM texts WHERE id = 1 FOR UPDATE") == [(0, f"1{TEXT}kept")]
    run(sql, "CREATE INDEX ON texts (md5(body)); SET enable_seqscan = off")
    digest = hashlib.md5(f"2{TEXT}kept".encode()).hexdigest()
    assert run(sql, f"SELECT id FROM texts WHERE md5(body) = '{digest}'") == [(2,)]


def check_segments():
    cached = connect(node.port)
    run(cached, "SET cairn.cache_tables = always")
    query = "SELECT sum(n), max(md5(body)) FROM bytes"
    assert "Cached Scan" in str(run(cached, "EXPLAIN " + query))
    for _ in range(3):
        assert run(cached, query) == run(sql, query)
        run(sql, "UPDATE bytes SET n = n + 1, body = body || 'x' WHERE id = 3")


def check_stream():
    run(sql, "ALTER TABLE texts REPLICA IDENTITY FULL; CREATE PUBLICATION p FOR TABLE texts")
    run(sql, "SELECT pg_create_logical_replication_slot('wide', 'pgoutput')")
    for note in ("first", "second"):
        run(sql, f"UPDATE texts SET note = '{note}' WHERE id = 8")
    stream = follow(node.port, "wide", "p")
    change = messages(stream, 2)[2][2]
    assert change.count(f"8{TEXT}".encode()) == 2 and change.index(b"first") < change.index(b"second")
    stream.connection.close()
    wait_until(lambda: run(sql, "SELECT active FROM pg_replication_slots") == [(False,)], "the stream has ended")
    run(sql, "SELECT pg_drop_replication_slot('wide')")


def check_copies():
    """The archived second needs changes from the archive, as well as its backup."""
    place = cluster.directory / "backups"
    with Archiver(node, place) as archiver:
        wait_until(archiver.last_second, "the archive has begun")
        for table in BODIES:
            run(sql, f"UPDATE {table} SET n = n + 1 WHERE id % 2 = 0")
        rows, moment = dump(node.port), next_second()
        copy = create_branch(node, "copy")
        for table in BODIES:
            run(sql, f"UPDATE {table} SET note = 'later'")
        archiver.wait_for(moment)
    assert dump(node.port, **copy.login) == rows
    assert run(connect(node.port, **copy.login), "UPDATE texts SET n = -1 WHERE id = 2 RETURNING body") == \
        [(f"2{TEXT}kept",)]
    cairn(node, "branch", "drop", "copy")
    with Cluster(sys.argv[1], 1) as restored:
        cairn(restored.nodes[0], "backup", "restore", "--from", place, "--at", time_text(moment))
        assert dump(restored.port) == rows


def stored(counter):
    return sum(replica[counter] for replica in node.status()["replicas"])


def check_nothing_is_left():
    keys = stored("keys")
    run(sql, "DELETE FROM many WHERE id <= 100; UPDATE many SET body = 'short' WHERE id <= 200")
    wait_until(lambda: stored("garbage") >= 200, "the values that no row has any more are known")
    run(sql, "TRUNCATE many")
    wait_until(lambda: stored("keys") < keys - MANY + 50 and stored("garbage") == 0, "all of them are removed")


# The test waits for dropped values to go.
with Cluster(sys.argv[1], 1, ONE_SHARD + WITHOUT_UNDO) as cluster:
    node = cluster.nodes[0]
    sql = connect(node.port)
    for name, (kind, expression) in BODIES.items():
        run(sql, f"CREATE TABLE {name} (id int PRIMARY KEY, n int, body {kind}, note text);"
            f"INSERT INTO {name} SELECT id, 0, {expression} FROM generate_series(0, {ROWS - 1}) id")
    check_counts()
    check_nothing_is_left()  # before a slot and the archive hold the history
    check_snapshots_and_savepoints()
    check_segments()
    check_stream()
    check_copies()
