#!/usr/bin/python3
"""An older snapshot does not bring back what a migration has hidden: views, routines and children count as grants.

Each migration runs beside snapshots that have read the table, that have not, and that were imported, and beside
cairn.as_of.
"""
# SPDX-License-Identifier: Apache-2.0
import io

import psycopg2
from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of, run

SCHEMA = """
CREATE SCHEMA app; GRANT USAGE, CREATE ON SCHEMA app TO PUBLIC; CREATE SCHEMA vault;
CREATE TABLE t (id int PRIMARY KEY, body text); INSERT INTO t VALUES (1, 'plain'), (2, 'secret');
CREATE TABLE p (LIKE t) PARTITION BY LIST (id); CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
CREATE TABLE middle PARTITION OF p FOR VALUES IN (2) PARTITION BY LIST (id);
CREATE TABLE p2 PARTITION OF middle DEFAULT;
CREATE TABLE elder (LIKE t); CREATE TABLE heir () INHERITS (elder); CREATE TABLE youngest () INHERITS (heir);
INSERT INTO p TABLE t; INSERT INTO elder VALUES (1, 'plain'); INSERT INTO youngest VALUES (2, 'secret');
"""
VIEW = "CREATE VIEW v AS TABLE t; GRANT SELECT ON v TO reader;"
MASKED = "CREATE OR REPLACE VIEW v AS SELECT id, 'plain' AS body FROM t"
FILTERED = "CREATE OR REPLACE VIEW v AS SELECT * FROM t WHERE id = 1"
POLICY = "ALTER TABLE t ENABLE ROW LEVEL SECURITY; GRANT SELECT ON t TO reader, keeper;"
DEFINER = ("CREATE OR REPLACE FUNCTION f() RETURNS SETOF text {} SECURITY DEFINER LANGUAGE sql "
           "AS 'SELECT body FROM app.{}';")
MASK = "CREATE OR REPLACE FUNCTION mask(x text) RETURNS text STABLE LANGUAGE {};"
CHECKER = ("CREATE OR REPLACE FUNCTION f(n int) RETURNS bool STABLE SECURITY DEFINER LANGUAGE sql "
           "AS 'SELECT EXISTS (SELECT FROM app.t WHERE id = n {})';")
PARTED = "GRANT SELECT ON p TO reader;"
OWNED = "ALTER TABLE t OWNER TO keeper; GRANT SELECT ON t TO reader"  # with an owner, the grant implies no USAGE
PLAIN, BOTH = {"plain"}, {"plain", "secret"}
# The further schema, the reader's query, the migration, and the query's values or SQLSTATE after it.
HIDING = [
    (VIEW, "SELECT body FROM v", MASKED, PLAIN),
    (VIEW, "SELECT body FROM v", FILTERED, PLAIN),
    (VIEW, "COPY (SELECT body FROM v) TO STDOUT", FILTERED, PLAIN),
    (VIEW, "DECLARE c CURSOR FOR SELECT body FROM v;; FETCH ALL c;; CLOSE c", FILTERED, PLAIN),
    (VIEW, "SELECT body FROM v", "DROP VIEW v", "42P01"),
    (VIEW, "SELECT body FROM v", f"DROP VIEW v; {MASKED}; GRANT SELECT ON v TO reader", PLAIN),
    ("CREATE MATERIALIZED VIEW m AS TABLE t; GRANT SELECT ON m TO reader", "SELECT body FROM m",
     "DROP MATERIALIZED VIEW m; CREATE MATERIALIZED VIEW m AS SELECT 'plain' AS body; GRANT SELECT ON m TO reader",
     "40001"),
    (VIEW, "SELECT body FROM v", "ALTER VIEW v SET (security_invoker)", "42501"),
    (VIEW, "SELECT body FROM v", "ALTER VIEW v OWNER TO keeper", "42501"),
    (VIEW, "SELECT body FROM v", "ALTER VIEW v SET SCHEMA vault", "42P01"),
    (VIEW, "SELECT body FROM v", "ALTER TABLE t RENAME body TO hidden; ALTER TABLE t ADD body text DEFAULT 'plain';"
     "CREATE OR REPLACE VIEW v AS SELECT id, body FROM t", "40001"),
    (f"{VIEW} {POLICY} CREATE POLICY one ON t USING (id = 1)", "SELECT body FROM v", "ALTER VIEW v OWNER TO keeper",
     PLAIN),
    ("CREATE VIEW v AS TABLE t; CREATE VIEW w AS TABLE v; GRANT SELECT ON w TO reader", "SELECT body FROM w", MASKED,
     PLAIN),
    (VIEW + "CREATE FUNCTION f() RETURNS SETOF text STABLE LANGUAGE sql AS 'SELECT body FROM app.v'",
     "SELECT * FROM f()", FILTERED, PLAIN),
    *((DEFINER.format(volatility, "t"), "SELECT f()", migration, after) for volatility in ("STABLE", "VOLATILE")
      for migration, after in [(DEFINER.format(volatility, "t WHERE id = 1"), PLAIN), ("DROP FUNCTION f", "42883"),
                               ("ALTER FUNCTION f SECURITY INVOKER", "42501"),
                               ("ALTER FUNCTION f OWNER TO keeper", "42501"),
                               ("ALTER FUNCTION f SET SCHEMA vault", "42883")]),
    ("CREATE VIEW v AS TABLE t;" + DEFINER.format("STABLE", "v"), "SELECT f()", FILTERED, PLAIN),
    *((MASK.format(before) + "CREATE VIEW v AS SELECT mask(body) AS body FROM t; GRANT SELECT ON v TO reader",
       "SELECT body FROM v", MASK.format(after), PLAIN)
      for before, after in [("sql RETURN x", "sql RETURN 'plain'"),
                            ("plpgsql AS 'BEGIN RETURN x; END'", "plpgsql AS $$BEGIN RETURN 'plain'; END$$")]),
    (MASK.format("sql RETURN x") + "CREATE OPERATOR !!! (rightarg = text, function = mask);"
     "CREATE VIEW v AS SELECT !!! body AS body FROM t; GRANT SELECT ON v TO reader",
     "SELECT body FROM v", MASK.format("sql RETURN 'plain'"), PLAIN),
    (CHECKER.format("") + "CREATE DOMAIN known AS int CHECK (f(VALUE))",
     "SELECT 'secret' FROM generate_series(2, 2) n WHERE n::known > 0", CHECKER.format("AND id = 1"), "23514"),
    (POLICY + "CREATE POLICY one ON t USING (true)", "SELECT body FROM t", "ALTER POLICY one ON t USING (id = 1)",
     PLAIN),
    (POLICY + MASK.format("sql RETURN x") + "CREATE POLICY one ON t USING (mask(body) = body)",
     "COPY t (body) TO STDOUT", MASK.format("sql RETURN 'plain'"), PLAIN),
    ("GRANT SELECT ON t TO reader", "SELECT body FROM t", POLICY + "CREATE POLICY one ON t USING (id = 1)", PLAIN),
    (OWNED, "SELECT body FROM t", "ALTER TABLE t SET SCHEMA vault", "42P01"),
    (OWNED, "COPY t (body) TO STDOUT", "DROP SCHEMA vault; CREATE SCHEMA vault; ALTER TABLE t SET SCHEMA vault",
     "42P01"),
    ("GRANT SELECT (body) ON t TO reader", "SELECT body FROM t", "ALTER TABLE t DROP body; REVOKE ALL ON t FROM reader",
     "42703"),
    *((PARTED, query, migration, "40001") for query in ("SELECT body FROM p", "COPY p (body) TO STDOUT")
      for migration in ("ALTER TABLE p DETACH PARTITION middle", "ALTER TABLE middle DETACH PARTITION p2",
                        "ALTER TABLE p DETACH PARTITION middle;; DROP TABLE middle")),
    (VIEW.replace("TABLE t", "TABLE p"), "SELECT body FROM v", "ALTER TABLE p DETACH PARTITION middle", "40001"),
    (DEFINER.format("STABLE", "p"), "SELECT f()", "ALTER TABLE p DETACH PARTITION middle", "40001"),
    *(("GRANT SELECT ON elder TO reader", "SELECT body FROM elder", f"ALTER TABLE {change}", "40001")
      for change in ("heir NO INHERIT elder", "youngest NO INHERIT heir")),
]
# These take no right away, so the snapshot keeps all its rows.
HARMLESS = [
    (VIEW, "SELECT body FROM v", "TRUNCATE t; CREATE VIEW other AS SELECT 1"),
    (PARTED, "SELECT body FROM p", "DROP TABLE p2"),
    (PARTED, "COPY p (body) TO STDOUT", "DROP TABLE p"),
    (PARTED + "GRANT SELECT ON middle TO reader", "SELECT body FROM p", "ALTER TABLE p DETACH PARTITION middle"),
    ("GRANT SELECT ON elder TO reader", "SELECT body FROM elder", "DROP TABLE youngest"),
    (VIEW + "GRANT SELECT ON t TO reader", "SELECT body FROM t", f"{FILTERED}; TRUNCATE t"),
    ("GRANT SELECT ON t TO reader", "COPY t (body) TO STDOUT",
     "ALTER TABLE t ADD new text; UPDATE t SET new = 'x'; ALTER TABLE t DROP body; ALTER TABLE t RENAME new TO body"),
    (OWNED, "COPY t (body) TO STDOUT", "GRANT USAGE ON SCHEMA vault TO reader; ALTER TABLE t SET SCHEMA vault"),
]
REPEATABLE = "BEGIN ISOLATION LEVEL REPEATABLE READ"


def connect(user, node):
    connection = psycopg2.connect(host="127.0.0.1", port=cluster.nodes[node].port, user=user, dbname="cairn",
                                  password=password_of(user), options="-c search_path=app")
    connection.autocommit = True
    return connection.cursor()


def read(cursor, query):
    """The values of its one column, or the SQLSTATE."""
    values = set()
    try:
        for statement in query.split(";;"):
            if statement.startswith("COPY"):
                cursor.copy_expert(statement, lines := io.StringIO())
                values |= set(lines.getvalue().split())
            else:
                cursor.execute(statement)
                values |= {value for value, in cursor} if cursor.description else set()
    except psycopg2.Error as error:
        return error.pgcode
    return values


def migrate_beside_snapshots(schema, query, migration):
    """What each session reads afterwards."""
    root.execute(SCHEMA + schema)
    readers["fresh"].execute(f"{REPEATABLE}; SELECT pg_export_snapshot()")
    (snapshot,), = readers["fresh"]
    readers["used"].execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
    readers["set role"].execute(f"{REPEATABLE}; SET LOCAL ROLE reader; SELECT")
    readers["administrator"].execute(f"{REPEATABLE}; SELECT")
    assert "secret" in read(readers["used"], query), (schema, query)
    (moment,) = read(root, "SELECT clock_timestamp()::text FROM pg_sleep(0.01)")
    for step in migration.split(";;"):
        root.execute(step)
    readers["importer"].execute(f"{REPEATABLE}; SET TRANSACTION SNAPSHOT '{snapshot}'")
    readers["as of"].execute(f"SET cairn.as_of = '{moment}'; BEGIN")
    answers = {name: read(cursor, query) for name, cursor in readers.items()}
    for cursor in readers.values():
        cursor.execute("ROLLBACK; RESET cairn.as_of")
    root.execute("DROP SCHEMA app, vault CASCADE")
    return answers


def count_failures():
    failures = 0
    for schema, query, migration, wanted in HIDING + [(*case, BOTH) for case in HARMLESS]:
        answers = migrate_beside_snapshots(schema, query, migration)
        # Nothing is hidden from an administrator. But a volatile function may write, so it has the newest definitions.
        assert "secret" in answers.pop("administrator") or "VOLATILE" in schema, (query, migration)
        if wanted == BOTH:
            del answers["as of"]  # it always has the newest definitions
        if wrong := {name: answer for name, answer in answers.items() if answer != wanted}:
            print(f"{query}\n  after {migration}\n  gives {wrong}, and not {wanted}")
            failures += 1
    return failures


def a_later_grant_does_not_open_a_dropped_column():
    reader = readers["fresh"]
    root.execute(SCHEMA)
    reader.execute(f"{REPEATABLE}; SELECT")
    root.execute("ALTER TABLE t DROP body; GRANT SELECT ON t TO reader")
    assert read(reader, "SELECT t::text FROM t") == {"(1)", "(2)"}
    assert read(reader, "SELECT body FROM t") == "42703"
    reader.execute("ROLLBACK")
    root.execute("DROP SCHEMA app, vault CASCADE")


def a_dump_needs_no_administrator():
    """Its role has a grant on each table, and its snapshot precedes the migrations."""
    root.execute(f"{SCHEMA} {VIEW} {DEFINER.format('STABLE', 't')} GRANT SELECT ON ALL TABLES IN SCHEMA app TO reader")
    (snapshot,) = read(readers["fresh"], f"{REPEATABLE}; SELECT pg_export_snapshot()")

    def dump(*options):
        text = run("pg_dump", "-h", "127.0.0.1", "-p", cluster.port, "-U", "reader", "-n", "app", "--snapshot",
                   snapshot, *options, "cairn", PGPASSWORD=password_of("reader"))
        return [line for line in text.splitlines() if "restrict " not in line]  # that line has a random key

    before = dump(), dump("--inserts")
    root.execute("DROP VIEW v; DROP FUNCTION f; ALTER TABLE t DROP body; ALTER TABLE p DETACH PARTITION middle;"
                 "ALTER TABLE heir NO INHERIT elder; TRUNCATE youngest")
    assert before[0].count("2\tsecret") == 3 and (dump(), dump("--inserts")) == before, before


with Cluster(CAIRN, 3) as cluster:
    Client(cluster.nodes[0], None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                         stdin=password_of("root"))
    Client(cluster.nodes[0], "root").wait_known()
    root = connect("root", 0)
    root.execute("CREATE ROLE keeper; CREATE USER reader PASSWORD %s; GRANT CONNECT ON DATABASE cairn TO reader",
                 [password_of("reader")])
    for node in cluster.nodes:
        wait_until(lambda: Client(node, "reader").psql("SELECT 1") == "1\n", "the node knows the reader")
    users = {"fresh": "reader", "used": "reader", "importer": "reader", "as of": "reader", "set role": "root",
             "administrator": "root"}
    readers = {name: connect(user, number % 3) for number, (name, user) in enumerate(users.items())}
    assert count_failures() == 0
    a_later_grant_does_not_open_a_dropped_column()
    a_dump_needs_no_administrator()
