#!/usr/bin/python3
"""Streams give every write in its order: slots beside a real PostgreSQL's, their LSNs, and watch()."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, it is a source of logical replication
import itertools
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2.errors
import pymongo

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster  # noqa: E402
from pgoutput import follow, messages, raw_messages  # noqa: E402
from postgres import BIN, Postgres  # noqa: E402
from statements import connect, fails, run  # noqa: E402

HASHED = " WITH (partitioning = 'hash', partitions = 3)"
TABLES = f"""
CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE spread (id int PRIMARY KEY, v text){HASHED};
CREATE TABLE child (id int PRIMARY KEY, t int REFERENCES t ON DELETE CASCADE);
CREATE TABLE parted (id int PRIMARY KEY, v text) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (10); CREATE TABLE high PARTITION OF parted DEFAULT;
CREATE TABLE noisy (id int PRIMARY KEY); CREATE TABLE outbox (what text); ALTER TABLE outbox REPLICA IDENTITY FULL;
CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO outbox VALUES (TG_WHEN || NEW.id); DELETE FROM outbox; RETURN NEW; END';
CREATE TRIGGER a BEFORE INSERT ON noisy FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER b AFTER INSERT ON noisy FOR EACH ROW EXECUTE FUNCTION tell();
CREATE PUBLICATION p FOR ALL TABLES;
"""
WRITES = [
    "INSERT INTO t VALUES (9, 'gone'); DELETE FROM t", "INSERT INTO t VALUES (3), (1), (2)",
    "UPDATE t SET v = 'a' WHERE id = 1; UPDATE t SET v = 'b' WHERE id = 1; UPDATE t SET v = v WHERE id = 1",
    "UPDATE t SET id = 4 WHERE id = 3", "DELETE FROM t WHERE id = 4; INSERT INTO t VALUES (4, 'again')",
    "INSERT INTO spread VALUES (7), (5); INSERT INTO t VALUES (0); INSERT INTO spread VALUES (6), (1), (3)",
    "INSERT INTO parted VALUES (11), (2), (10), (1); UPDATE parted SET id = 12 WHERE id = 2",
    "INSERT INTO noisy VALUES (2), (1)", "INSERT INTO child VALUES (1, 4); DELETE FROM t WHERE id = 4",
    "INSERT INTO t VALUES (8), (2), (7) ON CONFLICT (id) DO UPDATE SET v = 'twice'",
    "BEGIN; INSERT INTO t VALUES (22); SAVEPOINT s; INSERT INTO t VALUES (21); TRUNCATE spread; ROLLBACK TO s;"
    "INSERT INTO t VALUES (20); COMMIT",
    "DO 'BEGIN INSERT INTO t VALUES (32); BEGIN INSERT INTO t VALUES (31), (32); EXCEPTION WHEN unique_violation THEN "
    "INSERT INTO t VALUES (30); END; END'",
    "INSERT INTO spread VALUES (50); TRUNCATE spread; INSERT INTO spread VALUES (52), (51); INSERT INTO t VALUES (50);"
    "TRUNCATE spread, t RESTART IDENTITY CASCADE; INSERT INTO spread VALUES (53)",
    f"CREATE TABLE fresh (id int PRIMARY KEY){HASHED}; INSERT INTO fresh VALUES (2), (1); DELETE FROM fresh WHERE id=2",
    "INSERT INTO fresh VALUES (4), (3); ALTER TABLE fresh ALTER id TYPE text",
    "SET cairn.bulk_threshold = '1kB'; INSERT INTO t SELECT -g, repeat('x', 900) FROM generate_series(1, 6000) g",
    "INSERT INTO spread SELECT -g, repeat('y', 900) FROM generate_series(1, 20000) g; DELETE FROM t WHERE id = -1",
    "INSERT INTO t VALUES (2, repeat('long', 200000)), (1, 'short')",
    "SELECT pg_logical_emit_message(true, 'alone', 'text')",
    "BEGIN; SELECT pg_logical_emit_message(true, 'undone', ''), pg_logical_emit_message(false, 'kept', ''); ROLLBACK;"
    "INSERT INTO t VALUES (4); SELECT pg_logical_emit_message(true, 'in', '\\x00ff'::bytea); INSERT INTO t VALUES (3)",
    "INSERT INTO child VALUES (5, 4); DROP TABLE child",
    "INSERT INTO spread VALUES (61), (60); INSERT INTO t VALUES (60); TRUNCATE spread; INSERT INTO spread VALUES (62);"
    "DROP TABLE spread",
    "UPDATE parted SET v = 'last' WHERE id = 1; DELETE FROM low; DROP TABLE low",
    "INSERT INTO fresh VALUES (7); DROP TABLE fresh",
    f"CREATE TABLE brief (id int PRIMARY KEY){HASHED}; INSERT INTO brief VALUES (2), (1); INSERT INTO t VALUES (70);"
    "TRUNCATE brief; INSERT INTO brief VALUES (3); UPDATE brief SET id = 4; DROP TABLE brief",
    "CREATE TABLE copied AS SELECT 1 AS id; DROP TABLE copied",
    "BEGIN; ALTER TABLE outbox ADD n int; INSERT INTO outbox VALUES ('wider', 1); SAVEPOINT s; DROP TABLE outbox;"
    "ROLLBACK TO s; DELETE FROM outbox; DROP TABLE outbox; COMMIT",
]


def new_database(port, name, tables):
    run(connect(port), f"CREATE DATABASE {name}")
    sql = connect(port, name)
    run(sql, tables)
    return sql


def create_slot(sql, name):
    run(sql, f"SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')")


def observe_order(port, hashed):
    sql = new_database(port, "ordered", TABLES.replace(HASHED, hashed))
    create_slot(sql, "ordered")
    for statements in WRITES:
        run(sql, statements.replace(HASHED, hashed))
    return messages(follow(port, "ordered", "p", "ordered", messages="true"), len(WRITES))


LIMITED = """
CREATE TYPE mood AS ENUM ('low'); CREATE FUNCTION own(int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT true';
CREATE TABLE a (id int PRIMARY KEY, secret text, v text, m mood, g int GENERATED ALWAYS AS (id) STORED);
CREATE TABLE whole (id int, kind text); ALTER TABLE whole REPLICA IDENTITY FULL;
CREATE TABLE loose (id int PRIMARY KEY, n int); CREATE TABLE keyless (id int PRIMARY KEY, n int);
CREATE TABLE parted (id int PRIMARY KEY, v text) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parted DEFAULT;
CREATE PUBLICATION p FOR TABLE a (v, id) WHERE (id > 10), whole WHERE (lower(kind) = 'in'), loose WHERE (n > 0),
    keyless (n), part WHERE (id = 1);
CREATE PUBLICATION q FOR TABLE a (id, v) WHERE (id = 5), parted (id) WHERE (id > 1)
    WITH (publish = 'insert', publish_via_partition_root);
"""
LIMITED_WRITES = [
    "INSERT INTO a VALUES (11, 's', 'x'), (1, 's', 'y'), (5, 's', 'z')", "UPDATE a SET v = 'new'",
    "UPDATE a SET id = 12 WHERE id = 1", "UPDATE a SET id = 2 WHERE id = 11", "DELETE FROM a",
    "INSERT INTO whole VALUES (1, 'IN'), (2, NULL), (3, 'out')", "UPDATE whole SET kind = 'in' WHERE id = 2",
    "ALTER TABLE whole RENAME kind TO sort; UPDATE whole SET sort = NULL WHERE id = 1", "TRUNCATE whole",
    "INSERT INTO parted VALUES (1, 'a'), (2, 'b')",
    "INSERT INTO loose VALUES (1, 1), (2, 0); INSERT INTO keyless VALUES (1, 1)",
    "BEGIN; INSERT INTO whole VALUES (4, 'in'), (5, 'out'); DROP TABLE whole; COMMIT;"
    "CREATE TABLE whole (id int, sort text)",
]
LIMITED_CHANGES = [
    "UPDATE loose SET n = 2", "DELETE FROM keyless", "ALTER TABLE a DROP v", "ALTER TABLE loose DROP n",
    "ALTER TABLE loose ALTER n TYPE text", "ALTER TABLE a DROP secret", "ALTER TABLE loose DROP n CASCADE",
    "ALTER PUBLICATION p DROP TABLE a WHERE (true)", "ALTER PUBLICATION q SET (publish_via_partition_root = false)",
    "ALTER PUBLICATION p ADD TABLES IN SCHEMA public", "ALTER PUBLICATION q SET TABLE a WHERE (v IS NULL), whole",
    *(f"CREATE PUBLICATION bad FOR TABLE {what}" for what in [
        "a (absent)", "a (id, id)", "a (g)", "a WHERE (absent)", "a WHERE (id)", "a WHERE (random() > 0)",
        "a WHERE (own(id))", "a WHERE (m IS NULL)", "a WHERE (id IN (SELECT 1))", "a WHERE (count(*) > 0)",
        "a WHERE (id > 0), a", "parted WHERE (id > 0)", "parted (id)"]),
]
ASKED = [
    "SELECT pubname, tablename, attnames, rowfilter FROM pg_publication_tables",
    "SELECT prrelid::regclass::text, prattrs::text, pg_get_expr(prqual, prrelid) FROM pg_publication_rel",
    "SELECT (CASE pg_is_in_recovery() WHEN 't' THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_lsn() END) > '0/0'",
    "SELECT (CASE pg_is_in_recovery() WHEN 't' THEN '0'::xid8 ELSE pg_current_xact_id() END) > '0'",
    "SELECT pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn(), pg_current_xact_id_if_assigned()",
    "SELECT pg_current_xact_id()::text::bigint = txid_current(), pg_wal_lsn_diff('0/10', '1/0')",
    "INSERT INTO a VALUES (0); SELECT txid_current_if_assigned() IS NULL",
    "CREATE TABLE ids (x xid8 PRIMARY KEY); INSERT INTO ids VALUES ('18446744073709551615'), ('9'), ('10');"
    "SELECT array_agg(x ORDER BY x)::text, max(x)::xid FROM ids WHERE x > '9'",
]


def observe_limits(port, _):
    sql = new_database(port, "limited", LIMITED)
    create_slot(sql, "limited")
    for statements in LIMITED_WRITES:
        run(sql, statements)
    seen = messages(follow(port, "limited", "p, q", "limited"), len(LIMITED_WRITES))
    seen += [(each, fails(sql, each)) for each in LIMITED_CHANGES] + [sorted(run(sql, each), key=str) for each in ASKED]
    dump = subprocess.run([BIN / "pg_dump", "-s", "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", "limited"],
                          check=True, capture_output=True, text=True).stdout
    return seen + [line for line in dump.splitlines() if " ADD TABLE " in line]


def brief(payloads):
    """Of changes of tables with one column, such as "I3"."""
    return [(each[:1] + each[13:]).decode() for each in payloads if each[:1] in b"ID"]


def numbered(cursor, commits):
    found = [(lsn, payload) for lsn, payload in raw_messages(cursor, commits) if payload[:1] != b"R"]
    cursor.connection.close()
    return found


def check_resuming(cluster):
    """The slots begin while a transaction is open. Each then resumes at another LSN, on another node."""
    sql = new_database(cluster.port, "resumed", "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (7);"
                       "CREATE PUBLICATION p FOR ALL TABLES")
    run(sql, "BEGIN; INSERT INTO t VALUES (3), (1); DELETE FROM t WHERE id = 3; DELETE FROM t WHERE id = 7")
    stops = [0, 2, 5, 6, 400]
    for name in ["all", *stops]:
        create_slot(connect(cluster.nodes[0].port, "resumed"), f"at_{name}")
    run(sql, "INSERT INTO t VALUES (2); COMMIT")
    run(sql, "INSERT INTO t SELECT -g FROM generate_series(1, 1000) g")
    whole = numbered(follow(cluster.port, "at_all", "p", "resumed"), 2)
    assert brief(payload for _, payload in whole[:7]) == ["I3", "I1", "D3", "D7", "I2"], whole[:7]
    for transaction in whole[:7], whole[7:]:
        lsns = [lsn for lsn, _ in transaction]
        assert lsns == sorted(set(lsns)) and lsns[-2] < struct.unpack_from("!Q", transaction[0][1], 1)[0] < lsns[-1]
    for stop, node in zip(stops, itertools.cycle(cluster.nodes)):
        again = numbered(follow(node.port, f"at_{stop}", "p", "resumed", whole[stop][0]), 2 if stop < 6 else 1)
        assert again == whole[0 if stop < 6 else 7:], stop


def check_unreadable_rows(cluster):
    sql = new_database(cluster.port, "unreadable", "CREATE TABLE t (id int); CREATE PUBLICATION p FOR ALL TABLES")
    create_slot(sql, "unreadable")
    run(sql, "CREATE TABLE u (id int); INSERT INTO u VALUES (1); ALTER TABLE u ALTER id TYPE text; DROP TABLE u")
    run(sql, "CREATE TYPE e AS ENUM ('new'); CREATE TABLE v (e e); INSERT INTO v VALUES ('new'); DROP TABLE v")
    cursor = follow(cluster.port, "unreadable", "p", "unreadable")
    try:
        raise AssertionError(numbered(cursor, 1))
    except psycopg2.errors.FeatureNotSupported as error:
        lsn = error.diag.message_hint.split()[-1].rstrip(".")
    cursor.connection.close()
    run(sql, f"SELECT pg_replication_slot_advance('unreadable', '{lsn}')")
    assert brief(each for _, each in numbered(follow(cluster.port, "unreadable", "p", "unreadable"), 1)) == ["Inew"]


def check_concurrent_transactions(cluster):
    """Those of different partitions often share a timestamp. Their writes stay apart, and all LSNs rise."""
    sql = new_database(cluster.port, "busy", f"CREATE TABLE t (id int PRIMARY KEY){HASHED};"
                       "CREATE PUBLICATION p FOR ALL TABLES")
    create_slot(sql, "busy")

    def write(first):
        own = connect(cluster.nodes[first % 3].port, "busy")
        return [key for key in range(first, 300, 6)
                if not fails(own, f"INSERT INTO t VALUES ({key}); DELETE FROM t WHERE id = {key}")]

    with ThreadPoolExecutor(6) as pool:
        missing = set(itertools.chain(*pool.map(write, range(6))))
    assert missing
    cursor, last_lsn = follow(cluster.port, "busy", "p", "busy"), 0
    while missing:
        lsns, payloads = zip(*(each for each in raw_messages(cursor, 1) if each[1][:1] != b"R"))
        assert last_lsn < lsns[0]
        last_lsn, keys = lsns[-1], [int(each[1:]) for each in brief(payloads)[::2]]
        assert brief(payloads) == [f"{kind}{key}" for key in keys for kind in "ID"]
        missing -= set(keys)


SAME_THROUGH_SQL = """
SELECT cairn.insert_document('shop', 'a', '{"_id": 3}'), cairn.insert_document('shop', 'a', '{"_id": 1, "n": 1}');
SELECT cairn.insert_document('shop', 'b', '{"_id": 0}');
SELECT cairn.update_document('shop', 'a', '{"_id": 1}', '{"n": 2}');
SELECT cairn.update_document('shop', 'a', '{"_id": 1}', '{"$inc": {"n": 1}}');
SELECT cairn.delete_document('shop', 'a', '{"_id": 3}'), cairn.delete_document('shop', 'b', '{}');
SELECT cairn.delete_document('shop', 'a', '{}');
"""


def check_watch(cluster):
    writer, reader = (pymongo.MongoClient("127.0.0.1", node.port, directConnection=True) for node in cluster.nodes[:2])
    a, b = (writer.shop.create_collection(name) for name in "ab")
    wanted = ["insert a3", "insert a1", "insert b0", "replace a1", "update a1", "delete a3", "delete b0", "delete a1"]

    def write(session):
        a.insert_many([{"_id": 3}, {"_id": 1, "n": 1}], session=session)
        b.insert_one({"_id": 0}, session=session)
        a.replace_one({"_id": 1}, {"n": 2}, session=session)
        a.update_one({"_id": 1}, {"$inc": {"n": 1}}, session=session)
        for collection, key in (a, 3), (b, 0), (a, 1):
            collection.delete_one({"_id": key}, session=session)

    with writer.start_session() as session:
        with session.start_transaction():
            write(session)
            stream = reader.shop.watch()  # the cluster's first
        with session.start_transaction():
            write(session)
    write(None)
    run(connect(cluster.port), SAME_THROUGH_SQL)
    b.insert_one({"_id": "end"})
    events = list(itertools.takewhile(lambda event: event["documentKey"]["_id"] != "end", stream))
    assert [f"{e['operationType']} {e['ns']['coll']}{e['documentKey']['_id']}" for e in events] == 4 * wanted, events
    for event, following in zip(events, events[1:]):
        with writer.shop.watch(resume_after=event["_id"]) as resumed:
            assert next(resumed) == following


def main():
    with Cluster(sys.argv[1], 3) as cluster:
        with Postgres(["fsync=off", "wal_level=logical"]) as postgres:
            for observe in observe_limits, observe_order:
                pairs = itertools.zip_longest(observe(cluster.port, HASHED), observe(postgres.port, ""))
                differences = [str(pair)[:1000] for pair in pairs if pair[0] != pair[1]]
                assert not differences, "\n".join(differences[:10])
        check_resuming(cluster)
        check_unreadable_rows(cluster)
        check_concurrent_transactions(cluster)
        check_watch(cluster)


main()
