"""Every kind of CQL statement, every system table, prepared statements and events stay within their project."""
# SPDX-License-Identifier: Apache-2.0
import re
import subprocess
import sys
from pathlib import Path

from cassandra import ConsistencyLevel
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable
from cassandra.protocol import ExecuteMessage, PreparedQueryNotFound
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until
from enumeration import DEFAULT, OWN, Enumeration, drop_project, shows_only, source_between

sys.path.append(str(Path(__file__).parents[1] / "cql"))
from cql_client import KEYSPACE, connect, fails, same  # noqa: E402

SYSTEM_TABLES = re.findall(r'\{"(system\S+)',
                           source_between("cql/exec/cql_system.c", "definitions[] =").replace("\\", ""))
ANYONE = ("anyone", "any password")
VIEW = "CREATE MATERIALIZED VIEW app.{} AS SELECT k, v FROM items WHERE v IS NOT NULL PRIMARY KEY (v, k)"
STATEMENTS = [
    "USE app", "SELECT * FROM items", "INSERT INTO items (k, v) VALUES (1, 'new') IF NOT EXISTS",
    "UPDATE items SET v = 'changed' WHERE k = 1", "BEGIN BATCH INSERT INTO items (k) VALUES (2) APPLY BATCH",
    "DESCRIBE FULL SCHEMA", "DESCRIBE KEYSPACES", "DESCRIBE TABLES", "DESCRIBE TYPES", "DESCRIBE items",
    "DELETE FROM items WHERE k = 1", "TRUNCATE items", KEYSPACE.format("fresh"),
    "CREATE TABLE fresh (k int PRIMARY KEY, v int)", "CREATE TYPE fresh (a int)", "CREATE INDEX ON fresh (v)",
    VIEW.format("second"), "ALTER KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 5}",
    "ALTER TABLE items ADD w int", "ALTER TYPE shape ADD w int", "ALTER MATERIALIZED VIEW by_v WITH comment = 'new'",
    "DROP INDEX of_v", "DROP MATERIALIZED VIEW by_v", "DROP MATERIALIZED VIEW second", "DROP TYPE shape",
    "DROP TABLE items", "DROP KEYSPACE app"]


def log_in(project):
    user, password = (project.user, project.password) if project else ANYONE
    session = connect(node, protocol_version=4, auth_provider=PlainTextAuthProvider(user, password),
                      schema_metadata_enabled=False)
    session.events = []
    session.single = session.cluster.connection_factory(session.hosts[0].endpoint)
    session.single.register_watcher("SCHEMA_CHANGE", session.events.append, PATIENCE_SECONDS)
    return session


def fill(session, marker):
    same(list(session.execute("SELECT * FROM system_schema.keyspaces WHERE keyspace_name = 'app'")), [])
    for text in (KEYSPACE.format("app"), KEYSPACE.format(marker), f"CREATE TYPE app.shape ({marker} int)",
                 f"CREATE TABLE app.items (k int PRIMARY KEY, v text, {marker} int) WITH comment = '{marker}'",
                 "CREATE INDEX of_v ON app.items (v)", f"CREATE INDEX ON app.items ({marker})", VIEW.format("by_v"),
                 f"INSERT INTO app.items (k, v) VALUES (1, '{marker}')"):
        session.execute(text)


def look(session):
    return [list(session.execute(session.prepare(f"SELECT * FROM {table}")))
            for table in ["app.items", "app.by_v", *SYSTEM_TABLES]]


def check_prepared():
    for marker, other in test.others.items():
        prepared = other.prepare(f"SELECT v AS {marker} FROM app.items")
        message = ExecuteMessage(prepared.query_id, [], ConsistencyLevel.ONE)
        assert other.single.wait_for_response(message, PATIENCE_SECONDS).parsed_rows == [(marker,)]
        _, answer = test.own.single.wait_for_response(message, PATIENCE_SECONDS, fail_on_error=False)
        assert isinstance(answer, PreparedQueryNotFound), answer


def close(session):
    session.single.close()
    session.cluster.shutdown()


def check_events():
    # The default project's first user has the same id as each project's, so grants alone don't keep events from it.
    close(test.clients[DEFAULT])
    subprocess.run([cluster.binary, "user", "create", ANYONE[0], "--role", "admin", "--password-stdin", "--address",
                    node.address], input=ANYONE[1], text=True, check=True)
    node.login = ANYONE
    test.clients[DEFAULT] = log_in(None)
    for marker, session in test.clients.items():
        session.execute(KEYSPACE.format(f"last_{marker}"))
    for marker, session in test.clients.items():
        wait_until(lambda: f"last_{marker}" in repr(session.events), "the event has come")
    for marker, session in test.clients.items():
        shows_only(marker, session.events)


# With one shard, a prepared statement is known on all connections of its project.
with Cluster(sys.argv[1], options=["--shards", "1", *PATIENT]) as cluster:
    node = cluster.nodes[0]
    connect(node, protocol_version=4).cluster.shutdown()
    test = Enumeration(node, log_in)
    fails(NoHostAvailable, "requires authentication", connect, node, protocol_version=4)
    assert {"system.local", 'system."IndexInfo"', "system_schema.aggregates"} < set(SYSTEM_TABLES)
    test.fill(fill, look)
    check_prepared()
    for statement in STATEMENTS:
        verb, target = re.sub("BEGIN |MATERIALIZED ", "", statement).split()[:2]
        rows = test.note(f"STATEMENT_{verb}", list(test.own.execute(statement)))
        if verb in ("CREATE", "ALTER", "DROP"):
            test.note(f"TARGET_{target}", rows)
        test.check_others()
    test.finish(re.findall(r"\b(?:STATEMENT|TARGET)_\w+",
                           source_between("cql/syntax/cql_syntax.h", "statement_kind {", "enum alteration")))
    check_events()
    drop_project(cluster, "shop")
    wait_until(lambda: test.own.single.is_closed, "the connection is closed")
    fails(NoHostAvailable, "Bad credentials", log_in, test.projects[OWN])
    for session in test.clients.values():
        close(session)
