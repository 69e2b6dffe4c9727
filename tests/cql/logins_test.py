"""A cluster with TLS and users admits CQL clients by their passwords, and only as far as their grants go."""
# SPDX-License-Identifier: Apache-2.0
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

import psycopg2
from cassandra import Unauthorized
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable
from cluster import Cluster
from cql_client import KEYSPACE, connect, fails, same

CAIRN = Path(sys.argv[1]).resolve()
PASSWORD = "a password"


def check(node, certificates):
    tls = ssl.create_default_context(cafile=certificates / "ca.crt")

    def cairn_user(*words):
        subprocess.run([CAIRN, "user", *words, "--address", node.address, "--tls", certificates / "node"],
                       input=PASSWORD, text=True, check=True, stdout=subprocess.DEVNULL)

    def log_in(name, password=PASSWORD):
        return connect(node, protocol_version=4, ssl_context=tls, ssl_options={"server_hostname": node.host},
                       auth_provider=PlainTextAuthProvider(name, password) if name else None)

    cairn_user("create", "root", "--role", "admin", "--password-stdin")
    cairn_user("create", "clerk", "--password-stdin")
    fails(NoHostAvailable, "requires authentication", log_in, None)
    fails(NoHostAvailable, "Bad credentials", log_in, "root", "wrong")
    root = log_in("root")
    root.execute(KEYSPACE.format("shop"))
    for table in ("items", "wages"):
        root.execute(f"CREATE TABLE shop.{table} (k int PRIMARY KEY, v int)")
        root.execute(f"INSERT INTO shop.{table} (k) VALUES (1)")
    sql = psycopg2.connect(host=node.host, port=node.port, user="root", password=PASSWORD, dbname="cairn")
    sql.autocommit = True
    sql.cursor().execute("GRANT USAGE ON SCHEMA shop TO clerk; GRANT SELECT ON shop.items TO clerk")
    root.execute("ALTER TABLE shop.items DROP v")  # the grant stays
    root.prepare("SELECT * FROM shop.wages")
    root.execute("CREATE TABLE shop.notes (k int PRIMARY KEY, v int)")
    for table in ("notes", "wages"):
        root.execute(f"CREATE MATERIALIZED VIEW shop.{table}_by_v AS SELECT * FROM {table} WHERE v IS NOT NULL "
                     "PRIMARY KEY (v, k)")
        root.execute(f"CREATE INDEX ON shop.{table} (v) USING 'sai'")
    sql.cursor().execute("GRANT SELECT, INSERT, UPDATE ON shop.notes TO clerk")

    clerk = log_in("clerk")
    same(list(clerk.execute("SELECT * FROM shop.items")), [(1,)])
    fails(Unauthorized, "wages", clerk.execute, clerk.prepare("SELECT * FROM shop.wages"))
    clerk.execute("INSERT INTO shop.notes (k, v) VALUES (1, 2)")
    for source in ("{}_by_v", "{} WHERE v > 0"):  # a materialized view has the grants of its table
        same(list(clerk.execute(f"SELECT k, v FROM shop.{source.format('notes')}")), [(1, 2)])
        fails(Unauthorized, "wages", clerk.execute, f"SELECT k, v FROM shop.{source.format('wages')}")
    for text in ("INSERT INTO shop.items (k) VALUES (2)", "BEGIN BATCH DELETE FROM shop.items WHERE k = 1 APPLY BATCH",
                 "TRUNCATE shop.items", "DROP KEYSPACE shop", KEYSPACE.format("mine")):
        fails(Unauthorized, "permission denied", clerk.execute, text)
    sql.cursor().execute("REVOKE USAGE ON SCHEMA shop FROM clerk")
    fails(Unauthorized, "schema shop", clerk.execute, "SELECT * FROM shop.items")
    cairn_user("grant", "clerk", "write", "--database", "cairn")
    clerk.execute("INSERT INTO shop.items (k) VALUES (2)")
    fails(Unauthorized, "permission denied", clerk.execute, "DROP TABLE shop.items")
    clerk_sql = psycopg2.connect(host=node.host, port=node.port, user="clerk", password=PASSWORD, dbname="cairn")
    clerk_sql.autocommit = True
    for text in ("INSERT INTO {} VALUES ('x')", "UPDATE {} SET c4 = 'x'", "DELETE FROM {}"):
        fails(psycopg2.Error, "permission denied", clerk_sql.cursor().execute, text.format('shop."items$rows"'))
    fails(psycopg2.errors.FeatureNotSupported, "CQL", sql.cursor().execute,
          'ALTER TABLE shop."items$rows" ENABLE ROW LEVEL SECURITY')
    sql.cursor().execute('DELETE FROM shop."items$rows"')
    for session in (root, clerk):
        session.cluster.shutdown()


with tempfile.TemporaryDirectory() as directory:
    subprocess.run([CAIRN, "cert", "node"], cwd=directory, check=True, stdout=subprocess.DEVNULL)
    with Cluster(CAIRN, options=["--tls", f"{directory}/certs/node"]) as cluster:
        check(cluster.nodes[0], Path(directory) / "certs")
