"""Cassandra's Python and Node.js drivers on three nodes, and their tables through SQL."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import socket
import struct
import subprocess
import sys
from pathlib import Path

import lz4.block
import psycopg2
from cassandra import ConsistencyLevel, InvalidRequest
from cassandra.query import SimpleStatement
from cluster import Cluster, wait_until
from cql_client import KEYSPACE, connect, fails, same
from language import CHECKS


def check_one_replica(session):
    """With a replication factor of 1, Cassandra shows every acknowledged write at the drivers' default level."""
    session.execute("CREATE KEYSPACE solo WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    session.execute("CREATE TABLE solo.latest (k int PRIMARY KEY, v int)")
    read = SimpleStatement("SELECT v FROM solo.latest WHERE k = 1", consistency_level=ConsistencyLevel.LOCAL_ONE)
    for value in range(20):
        session.execute("UPDATE solo.latest SET v = %s WHERE k = 1", [value])
        for pending in [session.execute_async(read, host=host) for host in session.cluster.metadata.all_hosts()]:
            same(list(pending.result()), [(value,)])


def check_sql(session, node):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname="cairn")
    connection.autocommit = True
    cursor = connection.cursor()
    for text, expected in (
            ("SELECT c1, c5::text, c7::text, c12, c15::text, c16 = '2020-02-29 10:30:00.5Z', c20 "
             "FROM shop.types WHERE k = 2",
             [(-2**63, "-0.00150", "1 year 2 days 00:00:00.003", "é'", str(-2**80), True, {"1": [1], "2": []})]),
            ("SELECT seat, sold, n FROM shop.seats JOIN shop.hits ON k = show ORDER BY seat", [(1, 1, 39), (2, 1, 39)]),
            ("SELECT * FROM shop.brief", [(1, 1, [1])]),
            ("SELECT u->>'city' FROM shop.things", [("Rome",)])):
        cursor.execute(text)
        same(cursor.fetchall(), expected)
    for statement in ("CREATE TABLE thin (k int, c int, a int, b set<int>, s int STATIC, t int STATIC, "
                      "PRIMARY KEY (k, c))",
                      "UPDATE thin SET a = 1 WHERE k = 1 AND c = 1", "UPDATE thin SET s = 1 WHERE k = 2",
                      "INSERT INTO thin (k, c, a) VALUES (3, 1, 1)", "UPDATE thin SET t = 1 WHERE k = 5",
                      "UPDATE thin SET a = 1, b = {1} WHERE k = 4 AND c = 1",
                      "ALTER TABLE thin DROP a", "ALTER TABLE thin DROP s", "ALTER TABLE thin ADD a text"):
        session.execute(statement)
    cursor.execute("SELECT k FROM shop.thin ORDER BY k")
    same(cursor.fetchall(), [(3,), (4,), (5,)])  # a row that had only a dropped column is gone
    cursor.execute("CREATE VIEW shop.report AS SELECT 1 AS k")
    fails(InvalidRequest, "SQL relation", session.execute, "CREATE TABLE shop.report (k int PRIMARY KEY)")
    connection.close()


def check_bad_frames(node):
    def error_code(opcode, body, version=4, flags=0):
        stream.write(struct.pack("!BBHBI", version, flags, 7, opcode, len(body)) + body)
        stream.flush()
        _, _, number, opcode, length = struct.unpack("!BBHBI", stream.read(9))
        body = stream.read(length)
        same(number, 7)
        return struct.unpack_from("!I", body)[0] if opcode == 0 else None

    query = b"SELECT * FROM shop.hits"
    query = struct.pack("!I", len(query)) + query
    with socket.create_connection((node.host, node.port)) as connection, connection.makefile("rwb") as stream:
        same(error_code(5, b"", version=5), 0x0a)
        same(error_code(7, query + b"\0\4\0"), 0x0a)  # before STARTUP
        same(error_code(1, b"\0\0"), None)
        same(error_code(7, query[:-1]), 0x0a)
        same(error_code(7, query + b"\0\4\x08\0\0\0\1x"), 0x0a)  # a paging state that is too short
        same(error_code(10, b"\0\x10" + bytes(16) + b"\0\4\0"), 0x2500)
        same(error_code(7, bytes(17 << 20)), 0x2200)
        same(error_code(7, query + b"\0\4\0", flags=1), 0x0a)
        same(error_code(7, query + b"\0\4\0"), None)

    def with_lz4(body, claimed):
        return struct.pack("!I", claimed) + lz4.block.compress(body, store_size=False)

    long = b"SELECT * FROM shop.hits" + b" " * 300000
    long = struct.pack("!I", len(long)) + long + b"\0\4\0"
    with socket.create_connection((node.host, node.port)) as connection, connection.makefile("rwb") as stream:
        same(error_code(1, b"\0\1\0\x0bCOMPRESSION\0\3zip"), 0x0a)
        same(error_code(1, b"\0\1\0\x0bCOMPRESSION\0\3lz4"), None)
        for claimed, code in (len(long) - 1, 0x0a), (len(long) + 1, 0x0a), (17 << 20, 0x2200), (len(long), None):
            same(error_code(7, with_lz4(long, claimed), flags=1), code)
        same(error_code(7, b"\0", flags=1), 0x0a)


def main():
    with Cluster(sys.argv[1], nodes=3) as cluster:
        session = connect(cluster.nodes[0])
        same(sorted(host.endpoint.port for host in session.cluster.metadata.all_hosts()),
             sorted(node.port for node in cluster.nodes))
        session.execute(KEYSPACE.format("shop"))
        session.set_keyspace("shop")
        for check in CHECKS:
            check(session)
        check_one_replica(session)
        check_sql(session, cluster.nodes[1])
        check_bad_frames(cluster.nodes[2])
        script = Path(__file__).with_name("driver.mjs")
        subprocess.run(["node", script, *(node.address for node in cluster.nodes)], check=True)
        wait_until(lambda: "node" in session.cluster.metadata.keyspaces, "an event tells of the other keyspace")
        session.execute("DROP KEYSPACE node")
        cluster.nodes[2].stop()  # cleanly, with connections open
        session.cluster.shutdown()


main()
