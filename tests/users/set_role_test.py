#!/usr/bin/python3
"""The effective role decides in every model, and what was stored before a cluster had users keeps working."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of
from statements import connect, fails, run

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "kafka"))
from kafka_client import Connection  # noqa: E402

CALLS = {
    ("table", "default"): ["cairn.set_key('default', 'k', 1)", "* FROM cairn.entries('default')"],
    ("topic", "news"): ["cairn.produce('news', 1, '{}')", "* FROM read_topic('news') AS (value text)"],
    ("database", "shop"): ["cairn.insert_document('shop', 'c', '{}')", "* FROM cairn.documents('shop', 'c')"],
    ("bucket", "papers"): ["cairn.put_file('/papers/b', 'x')", "* FROM read_csv('/papers/a.csv')"],
}
SCALAR_READS = ["cairn.get_key('default', 'k')", "cairn.get_key_bytes('default', 'k')",
                "cairn.committed_offset('readers', 'news', 0)"]
READS = [calls[1] for calls in CALLS.values()] + SCALAR_READS
ALL_CALLS = [f"SELECT {call}" for calls in CALLS.values() for call in calls]


def outcomes(connection):
    return {fails(connection, call) for call in ALL_CALLS}


def stored_views_keep_reading(session):
    """Only views whose owner may read, and only for themselves."""
    for number, read in enumerate(READS):
        run(session, f"CREATE OR REPLACE VIEW v{number} AS SELECT {read}; GRANT SELECT ON v{number} TO anon")
    run(session, "SET ROLE anon")
    for number, read in enumerate(READS):
        assert run(session, f"TABLE v{number}"), read
        assert fails(session, f"SELECT v::text FROM v{number} v UNION ALL SELECT own::text FROM (SELECT {read}) own") \
            == "42501", read
    run(session, "RESET ROLE")


def without_users(node):
    session = connect(node.port)
    run(session, "CREATE ROLE anon; CREATE ROLE app; CREATE ROLE worker; CREATE SCHEMA app AUTHORIZATION app")
    run(session, """
        CREATE MATERIALIZED VIEW app.loaded AS SELECT * FROM read_csv('/papers/a.csv', header => true);
        CREATE FUNCTION app.note() RETURNS void SECURITY DEFINER RETURN cairn.set_key('default', 'lent', 1);
        ALTER MATERIALIZED VIEW app.loaded OWNER TO app; ALTER FUNCTION app.note OWNER TO app;
        GRANT USAGE ON SCHEMA app TO anon""")
    run(session, "REFRESH MATERIALIZED VIEW app.loaded; SET ROLE anon")
    run(session, "SELECT app.note()")
    assert outcomes(session) == {"42501"}
    run(session, "RESET ROLE")
    assert outcomes(session) == {None}
    stored_views_keep_reading(session)


def store_objects_without_an_owner(node):
    run(connect(node.port), """
        CREATE FUNCTION paper() RETURNS text LANGUAGE plpgsql AS
            $$ BEGIN RETURN (SELECT x FROM read_csv('/papers/a.csv', header => true)); END $$;
        CREATE MATERIALIZED VIEW fetched AS SELECT paper(), current_user AS who;
        CREATE TABLE events (n int); CREATE TABLE copies (x text); CREATE TABLE hidden AS SELECT 1 n;
        CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN 2 * n;
        CREATE MATERIALIZED VIEW doubled WITH (continuous) AS SELECT twice(n) FROM events;
        CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.x = paper(); RETURN NEW; END';
        CREATE TRIGGER fill BEFORE INSERT ON copies FOR EACH ROW EXECUTE FUNCTION fill();
        CREATE FUNCTION early() RETURNS int SECURITY DEFINER RETURN (SELECT n FROM hidden)""")
    status, body = Client(node, None).http("POST", "/api/jobs", {"type": "topology", "topology": {
        "name": "old", "stages": [{"name": "source", "stream": "old"},
                                  {"name": "copy", "input": "source",
                                   "sql": "INSERT INTO copies SELECT '' FROM input"}]}})
    assert status == 200, body


def objects_without_an_owner_keep_working(root, session, proxy):
    root.redis().call("XADD", "old", "*", "a", "1")
    run(session, "INSERT INTO events VALUES (1); REFRESH MATERIALIZED VIEW fetched")
    wait_until(lambda: run(session, "TABLE doubled") == [(2,)], "the continuous view goes on")
    wait_until(lambda: run(session, "TABLE copies") == [("hello",)], "the topology goes on")
    assert fails(proxy, "SELECT early()") == "42501"
    run(session, "CREATE ROLE dba")
    root.manage("grant", name="dba", level="admin", database="cairn")
    assert fails(session, "REFRESH MATERIALIZED VIEW fetched") == "42501"
    root.manage("grant", name="dba", level="read", bucket="papers")
    run(session, "REFRESH MATERIALIZED VIEW fetched")
    assert run(session, "TABLE fetched") == [("hello", "pg_database_owner")]
    run(session, "REVOKE ALL ON DATABASE cairn FROM dba")


def set_role_decides_in_every_model(root, session, proxy):
    for change, back in ("SET ROLE anon", "RESET ROLE"), ("SET SESSION AUTHORIZATION anon", "DISCARD ALL"):
        run(session, change)
        assert outcomes(session) == {"42501"}, change
        run(session, back)
        assert outcomes(session) == {None}, back
    assert fails(session, f"SET LOCAL ROLE anon; {ALL_CALLS[0]}") == "42501"
    assert fails(session, ALL_CALLS[0]) is None
    stored_views_keep_reading(session)
    run(session, "".join(f"ALTER VIEW v{number} OWNER TO anon;" for number in range(len(READS))))
    assert {fails(session, f"SET LOCAL ROLE anon; TABLE v{number}") for number in range(len(READS))} == {"42501"}
    for kind, name in CALLS:
        root.manage("grant", name="worker", level="write", **{kind: name})
    assert outcomes(proxy) == {"42501"}
    run(proxy, "SET ROLE worker")
    assert outcomes(proxy) == {None}
    run(session, "REVOKE worker FROM proxy")
    assert outcomes(proxy) == {"42501"}
    run(proxy, "RESET ROLE")


def a_definer_has_its_owners_bypassrls(session, proxy):
    run(session, """
        CREATE ROLE auditor BYPASSRLS; CREATE TABLE guarded AS SELECT generate_series(1, 3) n;
        ALTER TABLE guarded ENABLE ROW LEVEL SECURITY; GRANT SELECT ON guarded TO auditor, anon;
        CREATE FUNCTION counted() RETURNS bigint SECURITY DEFINER RETURN (SELECT count(*) FROM guarded);
        CREATE MATERIALIZED VIEW kept AS TABLE guarded WITH NO DATA;
        ALTER FUNCTION counted OWNER TO auditor; ALTER MATERIALIZED VIEW kept OWNER TO auditor""")
    assert run(proxy, "SELECT counted()") == [(3,)]
    assert run(session, "REFRESH MATERIALIZED VIEW kept; SELECT count(*) FROM kept") == [(3,)]
    run(session, "ALTER ROLE proxy BYPASSRLS; ALTER FUNCTION counted OWNER TO anon")
    assert run(proxy, "SELECT counted()") == [(0,)]


def a_nodes_certificate_is_an_administrators_login(directory):
    """But the SQL job that it submits is the node's, and so runs a user's function as that user."""
    subprocess.run([CAIRN, "cert", "node"], cwd=directory, check=True, stdout=subprocess.DEVNULL)
    with Cluster(CAIRN, 1, ["--shards", "1", "--tls", f"{directory}/certs/node"]) as secured:
        def cairn(*words):
            return subprocess.run([CAIRN, *words, "--address", secured.nodes[0].address, "--tls",
                                   f"{directory}/certs/node"], input="a password", text=True, check=True,
                                  stdout=subprocess.PIPE).stdout

        cairn("user", "create", "root", "--role", "admin", "--password-stdin")
        note = "INSERT INTO log VALUES (who())"
        cairn("sql", f"""CREATE ROLE app; CREATE TABLE log (name text);
                         CREATE FUNCTION who() RETURNS text RETURN current_user;
                         ALTER FUNCTION who OWNER TO app; {note}""")
        cairn("job", "sql", f"DO $$ BEGIN {note}; END $$")
        assert cairn("sql", "--csv", "SELECT name FROM log ORDER BY 1").split() == ["name", "app", "cairn"]


with Cluster(CAIRN, 1, ["--shards", "1"]) as cluster:
    node = cluster.nodes[0]
    Connection(cluster.port).create("news")
    assert node.http("PUT", "/papers")[0] == node.http("PUT", "/papers/a.csv", "x\nhello\n")[0] == 200
    without_users(node)
    store_objects_without_an_owner(node)
    Client(node, None).cairn("user", "create", "root", "--role", "admin", "--password-stdin", stdin=password_of("root"))
    root = Client(node, "root").wait_known()
    session = connect(node.port, user="root", password=password_of("root"))
    run(session, f"CREATE USER proxy NOINHERIT PASSWORD '{password_of('proxy')}' IN ROLE worker;"
                 "GRANT CONNECT ON DATABASE cairn TO proxy")
    proxy = connect(node.port, user="proxy", password=password_of("proxy"))
    set_role_decides_in_every_model(root, session, proxy)
    a_definer_has_its_owners_bypassrls(session, proxy)
    objects_without_an_owner_keep_working(root, session, proxy)
with tempfile.TemporaryDirectory() as scratch:
    a_nodes_certificate_is_an_administrators_login(scratch)
