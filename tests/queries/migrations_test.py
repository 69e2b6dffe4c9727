"""Runs every kind of DDL (migrations.txt) beside every kind of open transaction, through three nodes.

Readers must see what they saw before, and hold nobody up. Writers, and the DDL itself, must meet no error and no wait
that they do not meet in PostgreSQL, but for those that the list names; and those must still happen.
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import ctypes
import ctypes.util
import io
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from cluster import PATIENCE_SECONDS
from oracle import ask, connect
from recording import RecordedPostgres, opens_session, recorded
from shared_cluster import shared_cluster

SCHEMA = """
CREATE SCHEMA app; CREATE SCHEMA other; CREATE TYPE mood AS ENUM ('fine', 'sad'); CREATE DOMAIN small AS int;
CREATE SEQUENCE ids; CREATE SEQUENCE counter; SELECT setval('counter', 9); CREATE TABLE kinds (id int PRIMARY KEY);
CREATE TABLE t (id int PRIMARY KEY, v int, spare int, note text, kind int DEFAULT 1, m mood DEFAULT 'fine', s small,
                twice int GENERATED ALWAYS AS (2 * id) STORED);
CREATE INDEX t_v ON t (v); CREATE TABLE keyless (id int, v int); CREATE TABLE shadow (LIKE keyless);
CREATE TABLE log (n bigint); CREATE TABLE parted (id int, v int) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (100);
CREATE TABLE high PARTITION OF parted FOR VALUES FROM (100) TO (200);
CREATE TABLE elder (id int, v int); CREATE TABLE heir () INHERITS (elder); CREATE VIEW shown AS SELECT id, v FROM t;
CREATE MATERIALIZED VIEW kept AS SELECT id FROM kinds UNION SELECT 0; CREATE UNIQUE INDEX ON kept (id);
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE FUNCTION total() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT sum(v) FROM t';
INSERT INTO kinds VALUES (1); INSERT INTO t (id, v, spare, m) SELECT i, i, i, 'sad' FROM generate_series(1, 9) i;
INSERT INTO keyless VALUES (1, 1); INSERT INTO parted VALUES (1, 1), (101, 1); INSERT INTO log VALUES (0);
INSERT INTO elder VALUES (1, 1); INSERT INTO heir VALUES (2, 2);
ALTER TABLE t ADD CONSTRAINT positive CHECK (v > 0) NOT VALID,
              ADD CONSTRAINT refers FOREIGN KEY (kind) REFERENCES kinds NOT VALID
"""
REPEATABLE = "BEGIN ISOLATION LEVEL REPEATABLE READ"
READS = [f"TABLE {name}" for name in ("t", "keyless", "parted", "elder", "shown", "kept")] + [
    "SELECT total(), id FROM t WHERE v = 3", "SELECT last_value FROM counter",
    "SELECT attname, atttypid, obj_description(attrelid) FROM pg_attribute WHERE attrelid = 't'::regclass"]
# What each does before the migration, and before it commits.
WRITERS = {
    "updater": ("BEGIN; UPDATE t SET v = 11 WHERE id = 1", "UPDATE t SET v = 12 WHERE id = 1"),
    "inserter": ("BEGIN; INSERT INTO t VALUES (20, 1)", "INSERT INTO t VALUES (21, 1)"),
    "locker": ("BEGIN; SELECT FROM t WHERE id = 2 FOR UPDATE", "INSERT INTO log VALUES (2)"),
    "misser": ("BEGIN; UPDATE t SET v = 1 WHERE note = 'none'", "INSERT INTO log VALUES (1)"),
    "keyless": ("BEGIN; TABLE kinds; INSERT INTO keyless VALUES (2, 2)", "INSERT INTO keyless VALUES (3, 3)"),
    "router": ("BEGIN; INSERT INTO parted VALUES (2, 2)", "UPDATE parted SET v = 2 WHERE id = 1"),
    "family": ("BEGIN; UPDATE elder SET v = 3 WHERE id = 2", "UPDATE elder SET v = 3 WHERE id = 1"),
    "copier": ("BEGIN; INSERT INTO log SELECT sum(v) FROM t", "INSERT INTO log VALUES (total())"),
    "drawer": ("BEGIN; INSERT INTO log VALUES (nextval('ids'))", "INSERT INTO log VALUES (3)"),
    "snapshot": (f"{REPEATABLE}; SELECT", "UPDATE t SET v = 13 WHERE id = 3"),
}
# It arrives while the migration waits.
NEWCOMER = [f"INSERT INTO {name} VALUES (30, 1)" for name in ("t", "keyless", "parted", "elder")]
NO_MIGRATIONS = {
    "createdbstmt", "alterdatabasestmt", "dropdbstmt", "createsubscriptionstmt", "altersubscriptionstmt",
    "dropsubscriptionstmt", "alterextensioncontentsstmt",  # they change nothing that a statement uses
    "reassignownedstmt", "dropownedstmt",  # they are OWNER TO and DROP for many objects
    "detachpartitionfinalize",  # no detach is ever pending
    "callstmt",  # cairn.undo, which PostgreSQL lacks
    "insertstmt", "updatestmt", "deletestmt", "mergestmt", "returnstmt", "variablesetstmt",  # parts of other statements
}


def read_migrations():
    migrations = {}
    for line in Path(__file__).with_name("migrations.txt").read_text().splitlines():
        if line.startswith("! "):
            events, _reason = line[2:].split(": ", 1)
            migrations[next(reversed(migrations))].update(events.split(", "))
        elif line and not line.startswith("#"):
            migrations[line] = set()
    return migrations


def kinds_without_migration(migrations):
    """The statements and the actions of ALTER TABLE that the source handles, and that no migration has."""
    class Parsed(ctypes.Structure):
        _fields_ = [("tree", ctypes.c_char_p), ("stderr", ctypes.c_char_p), ("error", ctypes.c_void_p)]
    parse = ctypes.CDLL(ctypes.util.find_library("pg_query")).pg_query_parse
    parse.restype = Parsed
    tried = re.findall(r'"(?:AT_)?(\w+)"', parse(";".join(migrations).encode()).tree.decode())
    source = "".join(path.read_text() for path in Path("src/sql/ddl").rglob("*.c"))
    handled = re.findall(r"(?:case PG_QUERY__NODE__NODE_|NODE_IS\(node, )(\w+_STMT)", source)
    handled += re.findall(r"COMMAND\(([A-Z]\w+)\)", source)
    assert len(set(handled)) > 70
    return {kind.replace("_", "").lower() for kind in handled} - {kind.lower() for kind in tried} - NO_MIGRATIONS


class Server:
    def __init__(self, ports):
        names = [*WRITERS, "newcomer", "migration", "observer", "repeatable", "serializable", "importer"]
        self.sessions = {name: connect(ports[i % len(ports)]) for i, name in enumerate(names)}
        self.names = {str(session.get_backend_pid()): name for name, session in self.sessions.items()}
        self.events = set()
        for name in names:
            self.must(name, f"SET search_path = app; SET statement_timeout = '{PATIENCE_SECONDS}s'")

    def must(self, name, sql):
        answer = ask(self.sessions[name], sql, False)
        assert answer.sqlstate is None, f"{name}: {sql}: {answer}"
        return answer.rows

    def attempt(self, name, *statements):
        for sql in statements:
            answer = ask(self.sessions[name], sql)
            if answer.sqlstate is not None:
                self.events.add(f"{name} {answer.sqlstate}")
                ask(self.sessions[name], "ROLLBACK")
                break

    def blockers(self, name, running, among):
        """Returns once the session has ended, or waits for some of these: with those."""
        query = f"SELECT unnest(pg_blocking_pids({self.sessions[name].get_backend_pid()}))"
        while not wait([running], 0.01).done:
            if found := {self.names.get(pid) for pid, in self.must("observer", query)} & among:
                return found
        running.result()
        return set()

    def migrate(self, migration):
        """Writers that the migration waits for commit then, and the others after its end."""
        self.events, writers, newcomer = set(), set(WRITERS), None
        for name, (first, _) in WRITERS.items():
            self.must(name, first)
        with ThreadPoolExecutor() as pool:
            running = pool.submit(self.attempt, "migration", *migration.split(";;"))
            while awaited := self.blockers("migration", running, writers):
                self.events.add("migration waits")
                if newcomer is None:
                    newcomer = pool.submit(self.attempt, "newcomer", *NEWCOMER)
                    if self.blockers("newcomer", newcomer, {"migration"}):
                        self.events.add("newcomer waits")
                for name in sorted(awaited):
                    self.attempt(name, WRITERS[name][1], "COMMIT")
                writers -= awaited
        for name in sorted(writers):
            self.attempt(name, WRITERS[name][1], "COMMIT")
        return self.events

    def read(self, name):
        copied = io.StringIO()
        self.sessions[name].cursor().copy_expert("COPY t TO STDOUT", copied)
        return [self.must(name, query) for query in READS], copied.getvalue()

    def migrate_beside_readers(self, migration):
        (snapshot,), = self.must("repeatable", f"{REPEATABLE}; SELECT pg_export_snapshot()")
        self.must("serializable", "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT")
        before = self.read("repeatable")
        events = self.migrate(migration)
        self.must("importer", f"{REPEATABLE}; SET TRANSACTION SNAPSHOT '{snapshot}'; LOCK keyless IN ACCESS SHARE MODE")
        for name in "importer", "repeatable", "serializable":
            assert self.read(name) == before, f"{migration}: {name}: {self.read(name)}, and before it {before}"
            self.must(name, "COMMIT")
        return events

    def in_new_schema(self, run, migration):
        self.must("observer", SCHEMA)
        events = run(migration)
        self.must("observer", "DROP SCHEMA app, other CASCADE")
        return events


@opens_session
def one_server(port):
    return Server([port])


@recorded
def events_in(postgres, migration):
    return postgres.in_new_schema(postgres.migrate, migration)


def main():
    migrations, failures = read_migrations(), 0
    assert not kinds_without_migration(migrations), kinds_without_migration(migrations)
    with RecordedPostgres() as peer, shared_cluster(sys.argv[1]) as cluster:
        postgres, cairn = one_server(peer.port), Server([node.port for node in cluster.nodes])
        for migration, listed in migrations.items():
            began = time.monotonic()
            allowed = events_in(postgres, migration)
            assert not any(re.fullmatch(r"migration \d.*", event) for event in allowed), f"{migration}: {allowed}"
            more = cairn.in_new_schema(cairn.migrate_beside_readers, migration) - allowed
            print(f"{time.monotonic() - began:.1f} s: {migration[:100]}", flush=True)
            if more != listed:
                print(f"    DIFFERS by {sorted(more)}, and the list has {sorted(listed)}")
                failures += 1
    sys.exit(failures != 0)


main()
