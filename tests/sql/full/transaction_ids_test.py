#!/usr/bin/python3
"""Transaction ids agree with snapshots, their status, xmin and the change stream, through any of five nodes."""
# SPDX-License-Identifier: Apache-2.0
import struct
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from pgoutput import follow, raw_messages  # noqa: E402
from postgres import Postgres  # noqa: E402
from statements import connect, fails, run  # noqa: E402

CONSUME = "SELECT n FROM events WHERE id < pg_snapshot_xmin(pg_current_snapshot()) ORDER BY id"


def value(session, expression):
    return run(session, f"SELECT {expression}")[0][0]


def begin(session, statement="SELECT"):
    return run(session, f"BEGIN; {statement}; SELECT txid_current()")[0][0]


def check_snapshots(a, b, c):
    run(a, "CREATE TABLE events (n int PRIMARY KEY, id xid8 DEFAULT pg_current_xact_id())")
    slow, quick = begin(a, "INSERT INTO events VALUES (1)"), begin(b, "INSERT INTO events VALUES (2)")
    assert not value(b, "txid_visible_in_snapshot(txid_current(), txid_current_snapshot())")
    run(b, "COMMIT; BEGIN ISOLATION LEVEL SERIALIZABLE")
    fixed = value(b, "pg_current_snapshot()")
    for _ in range(2):  # a transaction that is alive is not given up
        assert run(c, CONSUME) == [] and run(c, "SELECT txid_snapshot_xip(txid_current_snapshot())") == [(slow,)]
        run(c, "SELECT pg_sleep(2.5)")
    assert run(c, f"SELECT txid_status({slow}), pg_xact_status('{quick}')") == [("in progress", "committed")]
    run(a, "COMMIT")
    wait_until(lambda: run(c, CONSUME) == [(1,), (2,)], "both are consumed")
    assert value(b, "pg_current_snapshot()") == fixed
    run(b, "INSERT INTO events VALUES (3); COMMIT")
    for ending, status in ("ROLLBACK", "aborted"), ("COMMIT", "committed"):
        own = begin(a, "SET TRANSACTION READ ONLY")
        run(a, ending)
        assert value(c, f"txid_status({own})") == status
    assert fails(c, "SELECT txid_status(1000000)") == "22023"


def check_xmin(a, b):
    run(a, "CREATE TABLE t (n int PRIMARY KEY) PARTITION BY RANGE (n); CREATE TABLE part PARTITION OF t DEFAULT;"
           "INSERT INTO t VALUES (1)")
    own = begin(a, "INSERT INTO t VALUES (2)")
    run(b, "INSERT INTO t VALUES (3)")
    for then in "COMMIT", "SELECT":
        for n, operator in enumerate("<=>", 1):
            assert run(a, f"SELECT n FROM t WHERE xmin::text::bigint {operator} {own}") == [(n,)]
            assert run(a, f"SELECT n FROM t x WHERE {own} {operator} x.xmin::text::bigint") == [(4 - n,)]
        run(a, then)


def check_stream(ports):
    run(connect(ports[0]), "CREATE DATABASE streamed")
    a, b = (connect(port, "streamed") for port in ports[:2])
    run(a, "CREATE TABLE t (n int); CREATE PUBLICATION p FOR ALL TABLES")
    for slot in "ab":
        run(a, f"SELECT pg_create_logical_replication_slot('{slot}', 'pgoutput')")
    for _ in range(2):
        run(a, "INSERT INTO t VALUES (0)")
    low = value(b, "txid_snapshot_xmax(txid_current_snapshot())")
    run(a, "INSERT INTO t VALUES (1)")
    asked = begin(a, "INSERT INTO t VALUES (2), (3)")
    run(a, "COMMIT")
    run(a, "INSERT INTO t VALUES (4)")
    high = value(b, "txid_snapshot_xmax(txid_current_snapshot())")

    def begins(cursor, count):
        return [(lsn, struct.unpack_from("!I", m, 17)[0]) for lsn, m in raw_messages(cursor, count) if m[:1] == b"B"]

    sent = begins(follow(ports[2], "a", "p", "streamed"), 6)
    first, second, empty, unasked, named, last = (number for _, number in sent)
    assert first != second and low <= empty < unasked < named == asked < last == high, (low, sent, high)
    assert begins(follow(ports[3], "b", "p", "streamed", sent[3][0]), 3) == sent[3:]


with Cluster(sys.argv[1], 5) as cluster, Postgres(["fsync=off", "autovacuum=off"]) as postgres:
    ports = [node.port for node in cluster.nodes]
    for three in [postgres.port] * 3, ports[2:]:
        sessions = [connect(port) for port in three]
        check_snapshots(*sessions)
        check_xmin(*sessions[:2])
    assert fails(sessions[0], "SELECT FROM t WHERE xmin::text::bigint > 1") == "0A000"
    for text in "DELETE FROM t WHERE {}", "SELECT FROM t WHERE {} FOR UPDATE":
        assert fails(sessions[0], text.format("xmin::text::bigint < txid_current()")) == "0A000"
    check_stream(ports)
    lost = begin(sessions[2], "INSERT INTO events VALUES (4)")
    run(sessions[0], "INSERT INTO events VALUES (5)")
    cluster.nodes[4].kill()
    wait_until(lambda: not fails(sessions[0], CONSUME) and (5,) in run(sessions[0], CONSUME), "the lost id has ended")
    assert value(sessions[0], f"txid_status({lost})") == "aborted"
