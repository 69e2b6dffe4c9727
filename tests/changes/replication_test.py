#!/usr/bin/python3
"""Logical replication out of three nodes: to a real PostgreSQL, to pg_recvlogical, and message by message."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, it follows Cairn
import json
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from pgoutput import follow, messages, replication  # noqa: E402
from postgres import BIN, Postgres  # noqa: E402
from statements import connect, fails, run  # noqa: E402

SETUP = """
CREATE TABLE a (id int PRIMARY KEY, t varchar(9), n numeric(6, 2), twice int GENERATED ALWAYS AS (id * 2) STORED);
CREATE TABLE whole (x int, y text[]); ALTER TABLE whole REPLICA IDENTITY FULL;
CREATE TABLE coded (id int PRIMARY KEY, code text NOT NULL UNIQUE, v int);
ALTER TABLE coded REPLICA IDENTITY USING INDEX coded_code_key;
CREATE TABLE bare (x int); CREATE TABLE private (id int PRIMARY KEY);
CREATE TABLE parent (id int PRIMARY KEY, note text) PARTITION BY RANGE (id);
CREATE TABLE turned (note text, id int NOT NULL); ALTER TABLE parent ATTACH PARTITION turned DEFAULT;
CREATE TABLE child PARTITION OF parent FOR VALUES FROM (0) TO (100);
CREATE SCHEMA s; CREATE TABLE s.inside (id int PRIMARY KEY);
CREATE PUBLICATION p FOR TABLE a, whole, coded, bare, TABLES IN SCHEMA s;
CREATE PUBLICATION root FOR TABLE parent WITH (publish = 'insert, truncate', publish_via_partition_root);
"""
SENT = [
    "INSERT INTO a VALUES (1, 'one', 1.5), (2, NULL, NULL)", "UPDATE a SET t = 'é' WHERE id = 2",
    "DELETE FROM a WHERE id = 1", "INSERT INTO whole VALUES (1, '{a,\"b c\"}')", "UPDATE whole SET x = 2",
    "DELETE FROM whole", "INSERT INTO coded VALUES (1, 'x', 0)", "UPDATE coded SET v = 1",
    "UPDATE coded SET code = 'y'", "DELETE FROM coded", "INSERT INTO private VALUES (1); INSERT INTO bare VALUES (1)",
    "ALTER TABLE a ADD d date DEFAULT '2001-02-03'; UPDATE a SET n = 2", "INSERT INTO parent VALUES (5)",
    "INSERT INTO parent VALUES (500, 'turned')",
    "DELETE FROM parent; INSERT INTO s.inside VALUES (1)", "TRUNCATE a, parent, private",
    "TRUNCATE bare; INSERT INTO bare VALUES (7)", "CREATE TABLE s.made AS SELECT 1 AS one",
]
UNSENT = ["INSERT INTO private VALUES (2)", "ALTER TABLE s.inside ALTER id TYPE bigint", "CREATE INDEX ON bare (x)",
          "BEGIN; INSERT INTO bare VALUES (8); ROLLBACK"]
ASKED = [
    "SELECT pubname, puballtables, pubinsert, pubupdate, pubdelete, pubtruncate, pubviaroot FROM pg_publication",
    "SELECT pubname, schemaname, tablename, attnames, rowfilter FROM pg_publication_tables",
    "SELECT relname, relreplident, CASE relkind WHEN 'r' THEN pg_get_replica_identity_index(oid)::text END "
    "FROM pg_class WHERE oid >= 16384 AND relname !~ '^pg_toast'",
    "SELECT slot_name, plugin, slot_type, database, temporary, active, wal_status FROM pg_replication_slots",
]
REFUSED = [
    "UPDATE bare SET x = 1", "DELETE FROM bare", "CREATE PUBLICATION p", "DROP PUBLICATION absent",
    "ALTER PUBLICATION p ADD TABLE a", "ALTER PUBLICATION p DROP TABLE private", "CREATE PUBLICATION q WITH (x = 1)",
    "CREATE PUBLICATION q WITH (publish = 'merge')", "CREATE PUBLICATION q FOR TABLE pg_class",
    "ALTER TABLE bare REPLICA IDENTITY USING INDEX bare_x_idx", "SELECT pg_drop_replication_slot('absent')",
    "SELECT pg_create_logical_replication_slot('first', 'pgoutput')",
    "SELECT pg_create_logical_replication_slot('Bad', 'pgoutput')",
    "SELECT * FROM pg_get_publication_tables(repeat('x', 5000000))",
]


def observe(port, reading_port):
    sql = connect(port)
    run(sql, SETUP)
    run(sql, "SELECT pg_create_logical_replication_slot('first', 'pgoutput')")
    for statement in [*SENT, *UNSENT, "INSERT INTO s.inside VALUES (2)"]:
        run(sql, statement)
    seen = [sorted(run(sql, query)) for query in ASKED] + [(each, fails(sql, each)) for each in REFUSED]
    cursor = follow(reading_port, "first", 'p, "root"')
    seen += messages(cursor, len(SENT) + 1)
    assert fails(sql, "SELECT pg_drop_replication_slot('first')") == "55006"
    cursor.connection.close()
    run(sql, "INSERT INTO s.inside VALUES (3)")
    wait_until(lambda: run(sql, "SELECT active FROM pg_replication_slots") == [(False,)], "the slot is free")
    cursor = follow(port, "first", "p")  # it goes on after what was confirmed
    seen += messages(cursor, 1)
    cursor.connection.close()
    wait_until(lambda: fails(sql, "SELECT pg_drop_replication_slot('first')") is None, "the slot is dropped")
    return seen


def check_messages(cluster, postgres):
    ours, theirs = observe(cluster.nodes[0].port, cluster.nodes[1].port), observe(postgres.port, postgres.port)
    for mine, wanted in zip(ours, theirs):
        assert mine == wanted, (mine, wanted)
    assert len(ours) == len(theirs)
    sql = connect(cluster.port)
    for statement in ["SELECT pg_create_logical_replication_slot('x', 'test_decoding')",
                      "ALTER TABLE s.inside ALTER id TYPE int; DELETE FROM s.inside"]:
        assert fails(sql, statement) == "0A000", statement
    dump = subprocess.run([BIN / "pg_dump", "-s", "-h", "127.0.0.1", "-p", str(cluster.port), "-U", "cairn"],
                          check=True, capture_output=True, text=True).stdout
    assert "ALTER PUBLICATION p ADD TABLE ONLY public.a;" in dump and "REPLICA IDENTITY FULL" in dump


def check_a_stream_is_no_slow_request(node, sql, slot):
    def is_free():
        return run(sql, f"SELECT active FROM pg_replication_slots WHERE slot_name = '{slot}'") == [(False,)]

    wait_until(is_free, "the last reader has left")
    stream = follow(node.port, slot, "p").connection
    pid = stream.get_backend_pid()
    time.sleep(1.1)  # longer than a slow request
    stream.close()
    wait_until(is_free, "the stream has ended")
    assert f" pid={pid} " not in node.log.read_text()


def check_recvlogical(cluster):
    sql, tool = connect(cluster.port), [BIN / "pg_recvlogical", "-h", "127.0.0.1", "-U", "cairn", "-d", "cairn", "-Sr"]
    subprocess.run([*tool, "-p", str(cluster.port), "--create-slot", "-P", "pgoutput"], check=True)
    for node, word in zip(cluster.nodes, [b"alpha", b"beta", b"gamma"]):
        run(sql, f"INSERT INTO whole VALUES (1, '{{{word.decode()}}}')")
        end = run(sql, "SELECT pg_current_wal_lsn()")[0][0]
        out = subprocess.run([*tool, "-p", str(node.port), "--start", "-n", "-f-", "-E", end, "-o", "proto_version=1",
                              "-o", "publication_names=p"], check=True, capture_output=True, timeout=120).stdout
        assert [each for each in [b"alpha", b"beta", b"gamma"] if each in out] == [word], out
    check_a_stream_is_no_slow_request(cluster.nodes[0], sql, "r")
    subprocess.run([*tool, "-p", str(cluster.port), "--drop-slot"], check=True)
    temporary = replication(cluster.port)
    temporary.execute("CREATE_REPLICATION_SLOT brief TEMPORARY LOGICAL pgoutput")
    assert run(sql, "SELECT slot_name, temporary, active FROM pg_replication_slots") == [("brief", True, True)]
    temporary.connection.close()
    wait_until(lambda: run(sql, "SELECT name FROM cairn.holds") == [("retention",)], "the temporary slot is gone")


SHOP = """
CREATE TYPE mood AS ENUM ('low', 'high');
CREATE TABLE accounts (id int PRIMARY KEY, balance int, m mood, note text UNIQUE);
CREATE TABLE loaded (id int PRIMARY KEY, v text);
"""


def check_subscription(cluster, postgres):
    for port in cluster.port, postgres.port:
        run(connect(port), "CREATE DATABASE shop")
    source, target = connect(cluster.nodes[0].port, "shop"), connect(postgres.port, "shop")
    spread = "CREATE TABLE {} (id int PRIMARY KEY, v text)"
    run(target, SHOP + spread.format("spread") + ";" + spread.format("later"))
    run(source, SHOP + spread.format("spread") + " WITH (partitioning = 'hash', partitions = 4)")
    run(source, "INSERT INTO accounts SELECT g, 100, 'low', g FROM generate_series(1, 3000) g")
    run(source, "CREATE PUBLICATION everything FOR ALL TABLES")
    hosts = f"host=127.0.0.1,127.0.0.1 port={cluster.nodes[2].port},{cluster.nodes[1].port}"
    run(target, f"CREATE SUBSCRIPTION sub CONNECTION '{hosts} user=cairn dbname=shop' PUBLICATION everything")

    def transfer(count):
        for i in range(count):
            fails(source, f"UPDATE accounts SET balance = balance - 1 WHERE id = {i + 1};"
                          f"UPDATE accounts SET balance = balance + 1, m = 'high' WHERE id = {3000 - i};"
                          f"INSERT INTO spread VALUES ({i}, 'x') ON CONFLICT (id) DO UPDATE SET v = spread.v || 'x'")
            assert run(target, "SELECT sum(balance) FROM accounts")[0][0] in (None, 300000)

    def ends_equal(*tables):
        for table in tables:
            query = f"SELECT count(*), md5(string_agg(t::text, '' ORDER BY id)) FROM {table} t"
            wait_until(lambda: run(source, query) == run(target, query), f"{table} is equal")

    transfer(40)
    wait_until(lambda: run(target, "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel")[0][0], "it has copied")
    run(source, "SET cairn.bulk_threshold = '1kB'")
    run(source, "INSERT INTO loaded SELECT g, 'v' FROM generate_series(1, 20000) g")
    run(source, "UPDATE loaded SET v = CASE id WHEN 7 THEN repeat('long', 50000) ELSE 'w' END")
    run(source, "DELETE FROM loaded WHERE id > 500")
    run(source, "DELETE FROM accounts WHERE id = 50; INSERT INTO accounts VALUES (0, "
                f"{run(source, 'SELECT balance FROM accounts WHERE id = 50')[0][0]}, 'low', '50')")
    cluster.nodes[2].kill()
    transfer(20)
    ends_equal("accounts", "spread", "loaded")
    cluster.nodes[2].start()
    cluster.wait_healthy()
    run(source, spread.format("later") + " WITH (partitioning = 'hash', partitions = 2)")
    run(target, "ALTER SUBSCRIPTION sub REFRESH PUBLICATION")
    wait_until(lambda: run(target, "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel")[0][0], "it has copied")
    run(target, "ALTER SUBSCRIPTION sub DISABLE")
    run(source, "INSERT INTO later VALUES (1, 'a'), (2, 'b'); TRUNCATE spread; INSERT INTO spread VALUES (9, 'new')")
    run(source, "SELECT cairn.set_retention('1 hour')")
    run(source, "DROP TABLE accounts")
    run(source, "CALL cairn.undo('accounts'); UPDATE accounts SET m = 'low'")  # the subscriber still has the rows
    run(source, "SELECT cairn.set_retention('0')")
    run(source, "ALTER TABLE loaded SET (partitioning = 'hash', partitions = 2)")
    run(source, "UPDATE loaded SET v = 'moved' WHERE id < 9")
    run(source, "ALTER TABLE later RENAME TO gone")
    run(source, "DROP TABLE gone")
    run(target, "ALTER SUBSCRIPTION sub SET (binary = true)")
    run(target, "ALTER SUBSCRIPTION sub ENABLE")
    ends_equal("accounts", "spread", "loaded")
    assert run(target, "SELECT count(*) FROM later") == [(2,)]
    run(target, "DROP SUBSCRIPTION sub")
    assert run(source, "SELECT * FROM pg_replication_slots") == []


SEATS = """
CREATE FUNCTION negated(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN -n; END';
CREATE TABLE seats (id int PRIMARY KEY, place int UNIQUE, name text, chosen bool, rank int, span int4range, note text,
                    EXCLUDE USING gist (span WITH &&));
CREATE UNIQUE INDEX ON seats (lower(name));
CREATE UNIQUE INDEX ON seats (chosen) WHERE chosen;
CREATE UNIQUE INDEX ON seats (public.negated(rank));
"""
FIRST_TWO = "UPDATE seats SET {0} = NULL WHERE id < 3; UPDATE seats SET {0} = {1} WHERE id < 3"
MOVES = [  # and the messages that they give
    ("UPDATE seats SET place = place + 1000, name = name || 'x' WHERE id < 4", "UUU"),
    ("UPDATE seats SET rank = 0 WHERE id = 5", "U"),
    (FIRST_TWO.format("place", "1003 - id") + "; UPDATE seats SET place = 0 WHERE id = 3", "UUUUU"),
    (FIRST_TWO.format("name", "'N' || 3 - id || 'X'"), "UUUU"),
    ("UPDATE seats SET name = 'n' || id || 'x' WHERE id < 3", "DUI"),
    ("UPDATE seats SET rank = 3 - id WHERE id < 3", "DUI"),
    ("UPDATE seats SET span = int4range(3 - id, 4 - id) WHERE id < 3", "DUI"),
    ("UPDATE seats SET id = 3 - id WHERE id < 3", "DUI"),
    ("UPDATE seats SET chosen = NOT chosen WHERE id IN (1, 9)", "DUI"),
    ("UPDATE seats SET chosen = false WHERE id = 1; UPDATE seats SET chosen = true WHERE id = 2", "UU"),
    ("UPDATE seats SET place = -1 WHERE id = 7; INSERT INTO seats (id, place) VALUES (0, 7)", "UI"),
    ("UPDATE seats SET place = 311 - id WHERE id > 10", "DU" * 145 + "I" * 145),
    ("UPDATE seats SET id = id + 1 WHERE id > 10", "DU" + "DI" * 288 + "I")]


def check_unique_values_move(cluster, postgres):
    """A subscriber checks each change, while Cairn lets the rows of one statement swap their values."""
    for port in cluster.port, postgres.port:
        run(connect(port), "CREATE DATABASE hall")
        run(connect(port, "hall"), SEATS)
    source, target = connect(cluster.port, "hall"), connect(postgres.port, "hall")
    run(source, "CREATE PUBLICATION p FOR ALL TABLES")
    for each in source, target:
        run(each, "INSERT INTO seats (id, place) VALUES (-1, -1), (-2, -2)")
    run(source, "BEGIN" + 3 * "; UPDATE seats SET place = -3 - place")  # before there is a slot
    run(target, f"CREATE SUBSCRIPTION hall CONNECTION 'host=127.0.0.1 port={cluster.port} user=cairn dbname=hall' "
                "PUBLICATION p WITH (copy_data = false)")
    run(source, "COMMIT; DELETE FROM seats")
    run(source, "INSERT INTO seats SELECT g, g, 'n' || g, g = 9, g, int4range(g, g + 1), repeat('x', 4000) "
                "FROM generate_series(1, 300) g")  # more than is held in memory
    run(source, "SELECT pg_create_logical_replication_slot('moves', 'pgoutput')")
    for statements, _ in MOVES:
        run(source, statements)
    cursor = follow(cluster.port, "moves", "p", "hall")
    found = bytes(message[0] if message == b"C" else message[0][0] for message in messages(cursor, len(MOVES)))
    assert found.decode() == "".join(kinds + "C" for _, kinds in MOVES), found
    cursor.connection.close()
    rows = "SELECT t::text FROM seats t ORDER BY id"
    wait_until(lambda: run(source, rows) == run(target, rows), "the seats are equal")
    run(target, "DROP SUBSCRIPTION hall")
    wait_until(lambda: not fails(source, "SELECT pg_drop_replication_slot('moves')"), "the slot is dropped")


def check_a_reader_that_never_reads(cluster):
    sql = connect(cluster.port)
    run(sql, "SELECT pg_create_logical_replication_slot('idle', 'pgoutput')")

    def alerts():
        return json.dumps(json.loads(cluster.nodes[0].http("GET", "/api/alerts")[1]))

    def write(mib):
        """Half of it is versions, and half the journal."""
        run(sql, f"INSERT INTO whole SELECT g, ARRAY[repeat('x', 1 << 15)] FROM generate_series(1, {16 * mib}) g")

    run(sql, "INSERT INTO whole VALUES (0)")  # a load into an empty table writes no versions
    write(10)
    listed = "SELECT state, bytes >> 20 FROM cairn.holds WHERE name = 'slot.idle'"
    wait_until(lambda: run(sql, listed) == [("active", 10)], "the hold has its size")
    wait_until(lambda: "HoldGrowing" in alerts(), "the alert fires")
    write(7)
    wait_until(lambda: run(sql, "SELECT wal_status FROM pg_replication_slots") == [("lost",)], "the slot is lost")
    assert fails(replication(cluster.port).connection, "START_REPLICATION SLOT idle LOGICAL 0/0") == "55000"
    run(sql, "SELECT pg_drop_replication_slot('idle')")
    wait_until(lambda: "HoldGrowing" not in alerts(), "the alert ends")


def main():
    settings = ["fsync=off", "wal_level=logical", "wal_retrieve_retry_interval=200ms"]
    with Cluster(sys.argv[1], 3, ["--hold-limit", "16MiB"]) as cluster:
        with Postgres(settings) as postgres:
            check_messages(cluster, postgres)
            check_recvlogical(cluster)
            check_unique_values_move(cluster, postgres)
            check_subscription(cluster, postgres)
        check_a_reader_that_never_reads(cluster)


main()
