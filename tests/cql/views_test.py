"""Materialized views equal their table under random writes, while they are built, and through changes of the schema.

The optional second argument is the number of seeds.
"""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-cluster: aged
import sys

from cassandra import AlreadyExists, InvalidRequest
from cluster import wait_until
from shared_cluster import shared_cluster
from cql_client import KEYSPACE, connect, fails, same
from language import rows
from timestamp_model import TABLE, Model

CREATE = "CREATE MATERIALIZED VIEW {} AS SELECT {} FROM {} WHERE {} PRIMARY KEY {}"


def check_random_writes(session, seed):
    """The second view is built from a table with tombstones. Its rows also live by columns that it lacks."""
    table = f"random{seed}"
    model = Model(seed, table)
    session.execute(TABLE.format(table))
    session.execute(CREATE.format(f"by_v{seed}", "w, e, l, u", table,
                                  "v IS NOT NULL AND a IS NOT NULL AND b IS NOT NULL", "(v, p, a, b)"))
    for step in range(120):
        session.execute(model.request(step) if step % 5 else model.statement(step // 8, ""))
        if step == 40:
            session.execute(CREATE.format(f"by_b{seed}", "m", table, "a > 0 AND b IN (0, 2)", "((b, p), a)"))
        base = [row for row in rows(session, f"SELECT p, a, b, v, w, writetime(w), e, l, u, m FROM {table}")
                if row[1] is not None]
        found = rows(session, f"SELECT p, a, b, v, w, writetime(w), e, l, u FROM by_v{seed} WHERE v IN (0, 1, 2)")
        same(found, sorted((row[:9] for row in base if row[3] is not None),
                           key=lambda row: (row[3], row[0], -row[1], row[2])))
        if step >= 40:
            same({row[:3]: row[3] for row in rows(session, f"SELECT p, a, b, m FROM by_b{seed}")},
                 {row[:3]: row[9] for row in base if row[1] > 0 and row[2] != 1})


def check_building_under_writes(session):
    session.execute("CREATE TABLE busy (p int, c int, v int, PRIMARY KEY (p, c))")
    write = session.prepare("UPDATE busy SET v = ? WHERE p = ? AND c IN ?")
    session.execute(write, (0, 0, range(1500)))
    build = session.execute_async(CREATE.format("busy_by_v", "*", "busy", "v IS NOT NULL AND c >= 0", "(v, p, c)"))
    for value in range(1, 30):
        for pending in [session.execute_async(write, (value, p, [value, 100 + value % 3])) for p in range(3)]:
            pending.result()
    build.result()
    for deletion in "DELETE FROM busy WHERE p = 0 AND c > 1200", "DELETE FROM busy WHERE p = 0", "TRUNCATE busy":
        session.execute(deletion)
        same(sorted(rows(session, "SELECT p, c, v FROM busy_by_v")), sorted(rows(session, "SELECT p, c, v FROM busy")))


def check_expiry(session):
    session.execute("CREATE TABLE users (id int PRIMARY KEY, mail text, name text, note text)")
    session.execute(CREATE.format("by_mail", "*", "users", "mail IS NOT NULL AND id IS NOT NULL", "(mail, id)"))
    session.execute(CREATE.format("names", "name", "users", "id < 100", "(id)"))
    session.execute("INSERT INTO users (id, mail, name) VALUES (1, '', 'Ann')")
    session.execute("UPDATE users SET name = 'Bo' WHERE id = 2")
    session.execute("UPDATE users USING TTL 1 SET mail = 'b' WHERE id = 2")
    session.execute("UPDATE users USING TTL 1 SET note = 'n' WHERE id = 3")
    wait_until(lambda: rows(session, "SELECT id FROM by_mail") == [(1,)], "the key of the view expires")
    wait_until(lambda: sorted(rows(session, "SELECT * FROM names")) == [(1, "Ann"), (2, "Bo")], "the row expires")
    same(rows(session, "SELECT name FROM by_mail WHERE mail = ''"), [("Ann",)])


def check_schema_changes(session):
    for text in ("ALTER TABLE users ADD age int", "ALTER TABLE users RENAME id TO number",
                 "ALTER MATERIALIZED VIEW names WITH comment = 'few'", "ALTER TYPE pair ADD z int",
                 "UPDATE users SET mail = 'c', age = 3 WHERE number IN (4, 400)"):
        session.execute(text)
    same(rows(session, "SELECT number, age FROM by_mail WHERE mail = 'c'"), [(4, 3), (400, 3)])
    same(rows(session, "SELECT * FROM names WHERE number IN (4, 400)"), [(4, None)])
    session.cluster.refresh_schema_metadata()
    keyspace = session.cluster.metadata.keyspaces["test"]
    view = keyspace.tables["users"].views["names"]
    same((view.where_clause, view.include_all_columns, view.options["comment"]), ('"number" < 100', False, "few"))
    assert "names" not in keyspace.tables
    definition = session.prepare(view.as_cql_query())
    for _ in range(2):
        session.execute("DROP MATERIALIZED VIEW names")
        session.execute("UPDATE users SET name = 'Cy' WHERE number = 4")
        session.execute(definition)
        same(rows(session, "SELECT * FROM names WHERE number IN (4, 400)"), [(4, "Cy")])
    fails(AlreadyExists, "names", session.execute, definition)


def check_refusals(session):
    present = "mail IS NOT NULL AND name IS NOT NULL"
    for words, text in (
            ("modify", "DELETE FROM names WHERE number = 1"), ("materialized view", "TRUNCATE names"),
            ("materialized view", "DROP TABLE names"), ("depend", "DROP TABLE users"),
            ("materialized views", "ALTER TABLE users DROP note"), ("exist", "DROP MATERIALIZED VIEW users"),
            ("indexes", "CREATE INDEX ON names (name)"), ("IS NOT NULL", "SELECT * FROM users WHERE mail IS NOT NULL"),
            ("default_time_to_live", "ALTER MATERIALIZED VIEW names WITH default_time_to_live = 5"),
            ("more than one", CREATE.format("bad", "*", "users", present, "(mail, name, number)")),
            ("without primary key", CREATE.format("bad", "*", "users", present, "(mail)")),
            ("Duplicate", CREATE.format("bad", "*", "users", present, "(number, number)")),
            ("filtered by", CREATE.format("bad", "*", "users", present, "(age, number)")),
            ("only be restricted", CREATE.format("bad", "*", "users", "age = 1", "(age, number)")),
            ("changes", CREATE.format("bad", "*", "users", "number = blobAsInt(uuidAsBlob(uuid()))", "(number)")),
            ("whole columns", CREATE.format("bad", "*", "users", "token(number) > 1", "(number)")),
            ("by name", CREATE.format("bad", "ttl(age)", "users", present, "(number)")),
            ("other materialized", CREATE.format("bad", "*", "names", "name IS NOT NULL", "(name, number)")),
            ("different keyspace", CREATE.format("bad", "*", "system.local", "key IS NOT NULL", "(key)")),
            ("static", CREATE.format("bad", "*", "random0", "a > 0 AND b > 0", "(a, b, p)")),
            ("non-frozen", CREATE.format("bad", "v", "random0", "a > 0 AND b > 0 AND e IS NOT NULL", "(e, a, b, p)")),
            ("8192", f"UPDATE users SET mail = '{'x' * 20000}' WHERE number = 1")):
        fails(InvalidRequest, words, session.execute, text)
    for text in "MATERIALIZED VIEW names", "MATERIALIZED VIEW by_mail", "TABLE users", "KEYSPACE test":
        session.execute(f"DROP {text}")


with shared_cluster(sys.argv[1]) as cluster:
    client = connect(cluster.nodes[0])
    client.execute(KEYSPACE.format("test"))
    client.set_keyspace("test")
    client.execute("CREATE TYPE pair (x int, y int)")
    for number in range(int(sys.argv[2]) if len(sys.argv) > 2 else 1):
        check_random_writes(client, number)
    for check in check_building_under_writes, check_expiry, check_schema_changes, check_refusals:
        check(client)
    client.cluster.shutdown()
