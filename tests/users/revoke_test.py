#!/usr/bin/python3
"""A GRANT means what it says, and a REVOKE closes: CONNECT, USAGE, rollbacks, the past, and the warnings.

Further arguments choose cases by name. tests/queries/random_grants_test.py compares the rules with PostgreSQL's."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import subprocess
import re
import sys
from contextlib import closing

import psycopg2
from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of
from statements import connect, fails, run

DENIED = "42501"


def login(user, database, node=0):
    return connect(cluster.nodes[node].port, database, user, password=password_of(user))


def may_connect(user, database, node=0):
    try:
        login(user, database, node).close()
    except psycopg2.OperationalError as error:
        assert "permission denied" in str(error), error
        return False
    return True


def warnings(connection, statement):
    connection.notices.clear()
    run(connection, statement)
    return "".join(notice for notice in connection.notices if notice.startswith("WARNING"))


def listed(database):
    users = json.loads(administrator.cairn("user", "list", "--json"))["users"]
    return [(user["name"], grant["level"], grant["name"]) for user in users for grant in user["grants"]
            if grant.get("database") == database]


def make_administrator(role, database):
    administrator.cairn("user", "grant", role, "admin", "--database", database)


def now(root):
    """A moment after all that was committed so far, and before all that follows."""
    run(root, "SELECT pg_sleep(0.01)")
    return run(root, "SELECT now()::text FROM pg_sleep(0.01)")[0][0]


def revoke_usage_closes(root, database):
    run(root, "CREATE SEQUENCE s.q; CREATE TABLE numbered (n int DEFAULT nextval('s.q'));"
              "GRANT USAGE ON SCHEMA s TO ann; GRANT ALL ON s.t, s.q, numbered TO ann")
    ann = login("ann", database)
    assert fails(ann, "TABLE s.t") is None
    assert warnings(root, "REVOKE USAGE ON SCHEMA s FROM ann") == ""
    for statement in "TABLE s.t", "INSERT INTO s.t VALUES (2)", "TRUNCATE s.t", "SELECT nextval('s.q')":
        assert fails(ann, statement) == DENIED, statement
    assert fails(ann, "INSERT INTO numbered DEFAULT VALUES") is None
    assert fails(ann, "BEGIN; LOCK s.t") == DENIED and fails(ann, "ROLLBACK") is None
    assert run(root, "SELECT has_schema_privilege('ann', 's', 'USAGE'), has_table_privilege('ann', 's.t', 'SELECT')") \
        == [(False, True)]
    run(root, "GRANT SELECT ON s.other TO ann")
    assert fails(ann, "TABLE s.t") == fails(ann, "TABLE s.other") == DENIED, "a grant on a table opens no schema"
    run(root, "GRANT USAGE ON SCHEMA s TO team; GRANT team TO ann")
    assert fails(ann, "TABLE s.t") is None
    run(root, "REVOKE team FROM ann")
    assert fails(ann, "TABLE s.t") == DENIED, "a cached plan has kept it"


def revoke_connect_closes(root, database):
    assert not may_connect("ann", database)
    run(root, "GRANT SELECT ON s.t TO ann")
    ann = login("ann", database)
    with closing(login("root", "cairn")) as elsewhere:
        assert warnings(elsewhere, f"REVOKE CONNECT ON DATABASE {database} FROM ann") == ""
    assert not may_connect("ann", database) and fails(ann, "SELECT 1") == DENIED
    assert listed(database) == [("ann", "read", "s.t")]
    run(root, "GRANT SELECT ON s.other TO ann")
    wait_until(lambda: may_connect("ann", database, 1), "the other node lets her in")
    run(root, "REVOKE SELECT ON s.other FROM ann")
    assert not may_connect("ann", database, 1) and fails(ann, "SELECT 1") == DENIED
    assert run(root, f"SELECT has_database_privilege('ann', '{database}', 'CONNECT')") == [(False,)]


def connect_stays_with_its_database(root, database):
    def drop_open(name):
        run(root, f"CREATE DATABASE {name}")
        with closing(login("root", name)) as own:
            run(own, f"CREATE TABLE t (); GRANT SELECT ON t TO bob; GRANT CONNECT ON DATABASE {name} TO ann")
        assert admitted(name) == ["ann", "bob"]
        run(root, f"DROP DATABASE {name}")

    def admitted(name):
        return [user for user in ("ann", "bob") if may_connect(user, name)]

    assert fails(root, "GRANT CONNECT ON DATABASE absent TO ann") == "3D000"
    drop_open("reused")
    run(root, "SELECT cairn.undo_database('reused')")
    assert fails(root, "CREATE DATABASE reused") == "42P04" and admitted("reused") == ["ann", "bob"]
    run(root, "DROP DATABASE reused")
    run(root, "SELECT cairn.undo_database('reused', 'kept')")
    assert admitted("kept") == ["ann", "bob"]
    run(root, "CREATE DATABASE closed")
    run(root, "CREATE DATABASE undone")
    run(root, "DROP DATABASE undone")
    for taking in ("CREATE DATABASE reused", "CREATE DATABASE reused TEMPLATE kept",
                   "ALTER DATABASE closed RENAME TO reused", "SELECT cairn.undo_database('undone', 'reused')"):
        drop_open("reused")
        run(root, taking)
        assert admitted("reused") == [], taking
        run(root, "DROP DATABASE reused")


def a_dump_keeps_connect_revoked(root, database):
    def client(program, *arguments, **options):
        return subprocess.check_output([program, "-h", "127.0.0.1", "-p", str(cluster.nodes[0].port), "-U", "root",
                                        *arguments], env=os.environ | {"PGPASSWORD": password_of("root")}, **options)

    run(root, "GRANT SELECT ON s.t TO ann, bob; GRANT USAGE ON SCHEMA s TO ann, bob")
    run(root, f"GRANT TEMPORARY ON DATABASE {database} TO bob; REVOKE CONNECT ON DATABASE {database} FROM bob")
    for source, copy in (database, "first_copy"), ("first_copy", "second_copy"):
        dump = client("pg_dump", "--create", source).replace(source.encode(), copy.encode())
        client("psql", "-v", "ON_ERROR_STOP=1", "cairn", input=dump)
        with closing(login("ann", copy)) as ann:
            assert run(ann, "TABLE s.t") == [(1,)] and not may_connect("bob", copy)
    run(root, "GRANT CONNECT ON DATABASE second_copy TO bob")
    assert may_connect("bob", "second_copy")


def only_the_same_grants_imply(root, database):
    run(root, f"GRANT CONNECT ON DATABASE {database} TO bob; GRANT USAGE ON SCHEMA s TO bob;"
              "ALTER TABLE s.other OWNER TO bob")
    run(login("bob", database), "GRANT SELECT ON s.other TO ann")
    assert not may_connect("ann", database)
    run(root, "GRANT SELECT ON s.other TO ann; GRANT SELECT (n) ON s.t TO ann")
    assert fails(login("ann", database), "TABLE s.other") == DENIED and listed(database) == []
    run(root, "GRANT SELECT ON s.t TO team; GRANT team TO ann")
    assert fails(login("ann", database), "TABLE s.other") == DENIED
    run(root, f"REVOKE CONNECT ON DATABASE {database} FROM ann")
    run(root, f"CREATE DATABASE copied TEMPLATE {database}")
    assert may_connect("ann", database) and not may_connect("ann", "copied")


def a_rollback_undoes_grants(root, database):
    state = ("SELECT has_table_privilege('ann', 's.t', 'SELECT'), pg_has_role('ann', 'team', 'MEMBER'), "
             f"has_database_privilege('ann', '{database}', 'CONNECT'), has_table_privilege('ann', 's.t', 'TRUNCATE')")
    other, nothing = login("root", database), [(False,) * 4]
    users = administrator.cairn("user", "list")
    for grant in ("SELECT ON s.t", "team", f"CONNECT ON DATABASE {database}", f"ALL ON DATABASE {database}",
                  "TRUNCATE ON s.t", "pg_read_all_data"):
        assert "ROLLBACK" not in warnings(root, f"BEGIN; GRANT {grant} TO ann")
        assert run(root, state) != nothing and run(other, state) == nothing, grant
        run(root, "ROLLBACK")
        assert fails(root, f"GRANT {grant} TO ann; SELECT 1 / 0") == "22012"
        run(root, f"BEGIN; SAVEPOINT a; GRANT {grant} TO ann; ROLLBACK TO a; COMMIT")
        run(root, f"DO $$ BEGIN GRANT {grant} TO ann; PERFORM 1 / 0; EXCEPTION WHEN OTHERS THEN NULL; END $$")
        assert run(root, state) == nothing and not may_connect("ann", database), grant
    assert administrator.cairn("user", "list") == users
    run(root, "BEGIN; GRANT SELECT ON s.t TO ann; GRANT USAGE ON SCHEMA s TO ann; GRANT team TO ann; COMMIT")
    run(root, "BEGIN; REVOKE SELECT ON s.t FROM ann; REVOKE team FROM ann; REVOKE USAGE ON SCHEMA s FROM ann;"
              f"REVOKE CONNECT ON DATABASE {database} FROM ann; DROP OWNED BY ann; ROLLBACK")
    assert run(other, state) == [(True, True, True, False)] and fails(login("ann", database), "TABLE s.t") is None


def a_commit_meets_other_changes_of_roles(root, database):
    other = login("root", database)
    run(root, "BEGIN; INSERT INTO s.t VALUES (2); GRANT team TO bob")
    run(other, "GRANT bob TO team")
    assert fails(root, "COMMIT") == "22023" and run(root, "TABLE s.t") == [(1,)]
    run(other, "REVOKE bob FROM team")
    run(root, "CREATE ROLE passing")
    run(root, "BEGIN; GRANT team TO passing, bob")
    run(other, "DROP ROLE passing")
    run(other, "CREATE ROLE passing")
    run(root, "COMMIT")
    assert run(root, "SELECT pg_has_role('passing', 'team', 'MEMBER'), pg_has_role('bob', 'team', 'MEMBER')") \
        == [(False, True)]


def a_role_gets_nothing_of_its_namesake(root, database):
    run(root, "CREATE ROLE brief")
    run(root, "GRANT SELECT ON s.t TO brief; REVOKE ALL ON ALL SEQUENCES IN SCHEMA s FROM brief")
    run(root, "DROP ROLE brief")
    run(root, "CREATE ROLE brief")
    run(root, "GRANT INSERT ON s.t TO brief")
    assert listed(database) == [("brief", "insert", "s.t")]


def policies_and_defaults_follow_a_roles_id(root, database):
    """DROP ROLE looks only at the database of its session."""
    create = "CREATE ROLE temp; CREATE ROLE boss SUPERUSER"
    run(root, create)
    run(root, "ALTER TABLE s.t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON s.t TO temp, team USING (true);"
              "GRANT ALL ON SCHEMA s TO PUBLIC; GRANT SELECT ON s.t TO PUBLIC; ALTER TABLE s.other OWNER TO temp;"
              "ALTER DEFAULT PRIVILEGES FOR ROLE temp GRANT SELECT ON TABLES TO bob;"
              "SET ROLE boss; CREATE TABLE s.kept (); RESET ROLE")
    assert run(root, "SET ROLE temp; TABLE s.t") == [(1,)]
    run(root, "RESET ROLE")
    with closing(login("root", "cairn")) as elsewhere:
        run(elsewhere, "DROP ROLE temp, boss")
        run(elsewhere, create.removesuffix(" SUPERUSER"))
    assert run(root, "SET ROLE temp; CREATE TABLE s.new (); TABLE s.t") == []
    assert run(root, "SET ROLE team; TABLE s.t") == [(1,)]
    assert run(root, "RESET ROLE; SELECT has_table_privilege('bob', 's.new', 'SELECT'), roles::text, "
                     "(SELECT count(*) FROM pg_default_acl) FROM pg_policies") == [(False, "{team}", 0)]
    assert run(root, "SELECT tablename FROM pg_tables WHERE tableowner IN ('temp', 'boss')") == [("new",)]
    assert run(root, "DROP OWNED BY temp, boss; SELECT count(*) FROM s.other, s.kept") == [(0,)]
    run(root, "DROP ROLE temp, boss")


def a_misspelt_role_is_an_error(root, database):
    run(root, "CREATE VIEW s.v AS TABLE s.t; CREATE INDEX i ON s.t (n); CREATE FUNCTION s.f() RETURNS int RETURN 1;"
              "CREATE TYPE s.e AS ENUM (); CREATE PUBLICATION p; SELECT lo_create(7)")
    objects = ("VIEW s.v", "TABLE s.t", "INDEX s.i", "FUNCTION s.f", "TYPE s.e", "SCHEMA s", "PUBLICATION p",
               "LARGE OBJECT 7", f"DATABASE {database}")
    for statement in (*(f"ALTER {each} OWNER TO anne" for each in objects), "CREATE SCHEMA z AUTHORIZATION anne",
                      "CREATE DATABASE annes OWNER anne",
                      "ALTER DEFAULT PRIVILEGES FOR ROLE anne REVOKE ALL ON FUNCTIONS FROM PUBLIC"):
        assert fails(root, statement) == "42704", statement
    assert run(root, "SELECT 1 FROM pg_database WHERE datname = 'annes'") == []


def a_database_gives_nothing_on_its_tables(root, database):
    run(root, "CREATE TABLE closed (); CREATE TABLE notes AS SELECT 1 n; ALTER TABLE notes ENABLE ROW LEVEL SECURITY;"
              f"GRANT SELECT ON notes TO PUBLIC; GRANT ALL ON DATABASE {database} TO bob;"
              f"ALTER DATABASE {database} OWNER TO ann")
    ann, bob = login("ann", database), login("bob", database)
    for user, name in (ann, "ann"), (bob, "bob"):
        assert run(user, f"CREATE SCHEMA {name}; CREATE TEMP TABLE t (); TABLE notes") == []
        for statement in ("TABLE closed", "TABLE s.t", "ALTER TABLE notes DISABLE ROW LEVEL SECURITY", "DROP SCHEMA s",
                          "ALTER TABLE notes OWNER TO CURRENT_USER", f"ALTER DATABASE {database} OWNER TO team"):
            assert fails(user, statement) == DENIED, statement
    for statement in ("CREATE TABLE public.mine ()", f"ALTER DATABASE {database} SET work_mem = '5MB'",
                      f"COMMENT ON DATABASE {database} IS 'mine'", f"ALTER DATABASE {database} CONNECTION LIMIT 9"):
        assert fails(bob, statement) == DENIED and fails(ann, statement) is None, statement
    run(ann, "GRANT CREATE ON SCHEMA public TO team")
    run(root, f"ALTER DATABASE {database} OWNER TO bob")
    assert not may_connect("ann", database) and fails(bob, "CREATE TABLE public.his ()") is None


def returning_needs_select(root, database):
    run(root, "CREATE TABLE s.w (n int, secret text DEFAULT 'x'); CREATE VIEW s.v AS TABLE s.w;"
              "CREATE VIEW s.own WITH (security_invoker) AS TABLE s.w;"
              "GRANT USAGE ON SCHEMA s TO ann; GRANT INSERT ON s.w, s.v TO ann; GRANT ALL ON s.own TO ann")
    ann = login("ann", database)
    for relation in "s.w", "s.v", "s.own":
        assert run(ann, f"INSERT INTO {relation} VALUES (1) RETURNING 7") == [(7,)]
        for returned in "secret", "*", "r", "(SELECT secret)":
            assert fails(ann, f"INSERT INTO {relation} AS r VALUES (1) RETURNING {returned}") == DENIED, returned
    assert fails(ann, "WITH i AS (INSERT INTO s.w VALUES (1) RETURNING n) TABLE i") == DENIED
    run(root, "GRANT SELECT (n) ON s.w TO ann; GRANT SELECT ON s.v TO ann")
    assert run(ann, "INSERT INTO s.w VALUES (1) RETURNING n") == [(1,)]
    assert run(ann, "INSERT INTO s.v VALUES (1) RETURNING secret") == [("x",)]
    assert fails(ann, "INSERT INTO s.w VALUES (1) RETURNING secret") == DENIED
    assert fails(ann, "INSERT INTO s.own VALUES (1) RETURNING secret") == DENIED


def an_outweighed_revoke_warns(root, database):
    run(root, "CREATE FUNCTION s.f() RETURNS int RETURN 1; GRANT team TO ann")
    for grant, revoke, named in (
            ("SELECT ON s.t TO PUBLIC", "SELECT ON s.t FROM ann", 'SELECT on table "t", through a grant to PUBLIC'),
            ("UPDATE ON s.t TO team", "UPDATE ON s.t FROM ann", 'a grant to role "team"'),
            ("INSERT ON s.t TO bob", "INSERT (n) ON s.t FROM bob", "on the whole table"),
            ("DELETE ON s.t TO team", f"CONNECT ON DATABASE {database} FROM ann", 'relations to role "team"'),
            ("DELETE ON s.t TO team", f"CONNECT ON DATABASE {database} FROM PUBLIC", 'role "bob" still has CONNECT'),
            ("USAGE ON SCHEMA s TO team", "USAGE ON SCHEMA s FROM ann", 'a grant to role "team"'),
            ("EXECUTE ON FUNCTION s.f TO ann", "EXECUTE ON FUNCTION s.f FROM ann", "PUBLIC"),
            (f"CREATE ON DATABASE {database} TO team", f"CREATE ON DATABASE {database} FROM ann", '"team"'),
            ("bob TO team", "bob FROM ann", 'member of role "bob", through role "team"'),
            ("pg_read_all_data TO bob", "SELECT ON s.other FROM bob", "'read' on the cluster")):
        run(root, f"GRANT {grant}")
        assert named in (given := warnings(root, f"REVOKE {revoke}")), (revoke, given)
    make_administrator("ann", database)
    assert f"'admin' on database \"{database}\"" in warnings(root, "REVOKE TRUNCATE ON s.t FROM ann")
    run(root, "REVOKE bob FROM team; REVOKE pg_read_all_data FROM bob")
    assert warnings(root, "REVOKE INSERT ON s.t FROM bob") == ""


def an_exemption_from_policies_is_named(root, database):
    def found():
        result = json.loads(administrator.cairn("check", "--database", database, "--json"))
        assert result["findings"] == [] and result["not_checked"] == 0, result
        return {(each["role"], each["object"], each["problem"]) for each in result["warnings"]}

    assert warnings(root, "ALTER TABLE s.other ENABLE ROW LEVEL SECURITY") == "" and found() == set()
    make_administrator("team", database)
    (remedy,), = run(root, "SELECT remedy FROM cairn.check_grants() WHERE problem = 'administrator of the database'")
    run(root, "GRANT team TO ann; GRANT INSERT ON s.t TO bob; ALTER TABLE s.other FORCE ROW LEVEL SECURITY")
    given = warnings(root, "ALTER TABLE s.t ENABLE ROW LEVEL SECURITY")
    assert 'role "ann" administers' in given and remedy in given, given
    others = {("bob", "s.t", "INSERT without SELECT"), ("bob", "s", "grants without USAGE"),
              ("bob", database, "implied CONNECT")}
    exempt = {(role, "s.t", "exempt from row policies") for role in ("ann", "team")}
    assert found() == others | exempt | {("team", database, "administrator of the database")}
    assert "role ann: s.t: exempt" in administrator.cairn("check", "--database", database)
    ann = login("ann", database)
    assert run(ann, "TABLE s.t") == [(1,)]
    run(root, f"{remedy}; GRANT USAGE ON SCHEMA s TO ann; GRANT SELECT ON s.t TO ann")
    assert run(ann, "TABLE s.t") == [] and found() == others


def the_remedy_leaves_a_role_its_objects(root, database):
    def migrate(user):
        session = login(user, database)
        run(session, f"CREATE SCHEMA {user}; CREATE TABLE {user}.t (id serial);"
                     f"CREATE FUNCTION {user}.n() RETURNS int SECURITY DEFINER RETURN (TABLE {user}.t)")
        return session, f"INSERT INTO {user}.t DEFAULT VALUES; CREATE INDEX ON {user}.t (id); SELECT {user}.n()"

    make_administrator("team", database)
    run(root, "GRANT team TO ann, bob; ALTER TABLE s.t ENABLE ROW LEVEL SECURITY")
    (ann, anns_work), (bob, bobs_work) = migrate("ann"), migrate("bob")
    (remedy,), = run(root, "SELECT remedy FROM cairn.check_grants() WHERE role = 'ann'")
    given = warnings(root, remedy)
    assert run(ann, anns_work) == [(1,)] and fails(ann, "TABLE s.t") == DENIED
    assert given.count("WARNING") == 1 and 'role "bob" no longer owns' in given, given
    assert fails(bob, bobs_work) == DENIED
    run(root, given.split("run: ")[1])
    assert run(bob, bobs_work) == [(1,)]


def grants_without_usage_are_named(root, database):
    check = "SELECT role, object, remedy FROM cairn.check_grants() WHERE problem = 'grants without USAGE'"
    run(root, "GRANT TRUNCATE ON s.t, s.other TO ann; CREATE SEQUENCE s.q; ALTER SEQUENCE s.q OWNER TO bob")
    run(root, "SET default_transaction_isolation = serializable")
    found = run(root, check)
    assert [row[:2] for row in found] == [("ann", "s"), ("bob", "s")], found
    ann = login("ann", database)
    assert fails(ann, "TRUNCATE s.t") == DENIED
    run(root, ";".join(remedy for *_, remedy in found))
    assert fails(ann, "TRUNCATE s.t") is None and run(root, check) == []


def as_of_revives_nothing(root, database):
    run(root, "GRANT SELECT ON s.t, s.other TO ann; GRANT UPDATE (n), SELECT (n) ON s.t TO bob;"
              "GRANT USAGE ON SCHEMA s TO ann, bob; SELECT lo_from_bytea(7, 'x');"
              "GRANT SELECT ON LARGE OBJECT 7 TO ann")
    wait_until(lambda: may_connect("ann", database, 1), "the other node knows the grant")
    ann = login("ann", database, 1)
    assert fails(ann, "TABLE s.t") is None
    moment = now(root)
    run(root, "REVOKE ALL ON s.t FROM ann, bob; REVOKE SELECT ON LARGE OBJECT 7 FROM ann;"
              "GRANT SET ON PARAMETER cairn.as_of TO ann")
    run(ann, f"SET cairn.as_of = '{moment}'")
    wait_until(lambda: fails(ann, "TABLE s.t") == DENIED, "the other node has heard of the REVOKE")
    assert fails(ann, "SELECT lo_get(7)") == DENIED and fails(ann, "TABLE s.other") is None
    for role in "ann", "bob":  # an administrator sees the definitions of that time
        assert fails(root, f"BEGIN; SET LOCAL cairn.as_of = '{moment}'; TABLE s.t; SET LOCAL ROLE {role};"
                           "SELECT n FROM s.t") == DENIED, role
        run(root, "ROLLBACK")


def undo_revives_nothing(root, database):
    held = "SELECT r FROM unnest('{ann,bob,team}'::name[]) r WHERE has_table_privilege(r, 's.t', 'SELECT')"
    run(root, "GRANT SELECT ON s.t TO ann, bob, team; REVOKE ALL ON ALL TABLES IN SCHEMA s FROM team;"
              "GRANT SELECT ON s.t TO team")
    run(root, "DROP TABLE s.t")
    run(root, "DROP OWNED BY ann; REVOKE SELECT ON ALL TABLES IN SCHEMA s FROM bob")
    run(root, "CALL cairn.undo('s.t')")
    assert run(root, held) == [("team",)] and listed(database) == [("team", "read", "s.t")]
    run(root, "GRANT USAGE ON SCHEMA s TO ann, bob, team")
    run(root, "DROP TABLE s.t")
    run(root, "REVOKE USAGE ON SCHEMA s FROM ann, bob")
    run(root, "DROP SCHEMA s CASCADE")
    run(root, "CALL cairn.undo('s.t')")
    assert run(root, held.replace("table_privilege(r, 's.t', 'SELECT')", "schema_privilege(r, 's', 'USAGE')")) \
        == [("team",)]


def undo_gives_a_database_to_its_owner(root, database):
    def owns(user, name):
        grants = json.loads(administrator.cairn("user", "list", "--json"))["users"]
        return any(name in grant.values() and grant["level"] == "owner, connect"
                   for each in grants if each["name"] == user for grant in each["grants"])

    run(root, "CREATE DATABASE press OWNER ann")
    with closing(login("ann", "press")) as ann:
        run(ann, "CREATE TABLE drafts AS SELECT 1 n")
    run(root, "DROP DATABASE press")
    assert not owns("ann", "press")
    assert warnings(root, "SELECT cairn.undo_database('press')") == ""
    with closing(login("ann", "press")) as ann:
        assert owns("ann", "press") and run(ann, "DELETE FROM drafts RETURNING n") == [(1,)]

    run(root, f"GRANT CONNECT ON DATABASE {database} TO ann")
    ann = login("ann", database)
    run(ann, "DROP DATABASE press")
    assert not owns("ann", "press") and fails(ann, "SELECT cairn.undo_database('press', 'paper')") == DENIED
    run(ann, "SELECT cairn.undo_database('press')")
    run(root, "DROP DATABASE press")
    run(root, "SELECT cairn.undo_database('press', 'paper')")
    assert owns("ann", "paper") and not owns("ann", "press")
    for name in database, "paper", "journal":
        administrator.cairn("user", "grant", "bob", "admin", "--database", name)
    bob = login("bob", database)
    run(bob, "DROP DATABASE paper")
    assert warnings(bob, "SELECT cairn.undo_database('paper')") == "" and owns("ann", "paper")
    run(bob, "DROP DATABASE paper")
    assert warnings(bob, "SELECT cairn.undo_database('paper', 'journal')") == "" and owns("ann", "journal")

    run(root, "REVOKE ALL ON DATABASE journal FROM ann")
    run(root, "DROP DATABASE journal")
    run(root, "SELECT cairn.undo_database('journal')")
    assert not may_connect("ann", "journal")


def a_branch_of_the_past_revives_nothing(root, database):
    run(root, "CREATE TABLE s.gone (); CREATE TABLE s.kept (); CREATE FUNCTION s.f() RETURNS int RETURN 1;"
              "CREATE TABLE open (); GRANT SELECT ON s.other, open TO PUBLIC; GRANT SELECT ON s.gone, s.kept TO ann;"
              "SELECT lo_from_bytea(7, 'x'), lo_from_bytea(8, 'y'); GRANT SELECT ON LARGE OBJECT 7, 8 TO ann;"
              "GRANT USAGE ON SCHEMA s TO ann; ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO ann")
    moment = now(root)
    run(root, "REVOKE SELECT ON s.other FROM PUBLIC; REVOKE SELECT ON s.gone FROM ann;"
              "REVOKE EXECUTE ON FUNCTION s.f FROM PUBLIC; REVOKE USAGE ON SCHEMA public FROM PUBLIC;"
              "ALTER TABLE s.t ENABLE ROW LEVEL SECURITY; GRANT SELECT ON s.t TO ann;"
              "REVOKE ALL ON LARGE OBJECT 7 FROM ann; ALTER DEFAULT PRIVILEGES REVOKE ALL ON TABLES FROM ann")
    run(root, "DROP TABLE s.gone, s.kept")
    printed = Client(cluster.nodes[0], "root").cairn("branch", "create", "then", "--at", moment)
    assert 'row-level security of table "t" has changed' in printed, printed
    password = re.search("PGPASSWORD=(.*)", printed)[1]
    run(connect(cluster.port, database, "root~then", password=password),
        f"CREATE TABLE s.later (); ALTER USER ann PASSWORD '{password_of('ann~then')}'")
    ann = login("ann~then", database)
    for relation in "s.t", "s.other", "s.gone", "s.later", "public.open", "s.f()", "lo_get(7)":
        assert fails(ann, f"SELECT * FROM {relation}") == DENIED, relation
    assert fails(ann, "TABLE s.kept") is None and run(ann, "SELECT lo_get(8)::text") == [(r"\x79",)]


CASES = [revoke_usage_closes, revoke_connect_closes, connect_stays_with_its_database, a_dump_keeps_connect_revoked,
         only_the_same_grants_imply, a_rollback_undoes_grants,
         a_commit_meets_other_changes_of_roles, a_role_gets_nothing_of_its_namesake,
         policies_and_defaults_follow_a_roles_id, a_misspelt_role_is_an_error, a_database_gives_nothing_on_its_tables,
         returning_needs_select, an_outweighed_revoke_warns,
         an_exemption_from_policies_is_named, the_remedy_leaves_a_role_its_objects, grants_without_usage_are_named,
         as_of_revives_nothing, undo_revives_nothing, undo_gives_a_database_to_its_owner,
         a_branch_of_the_past_revives_nothing]

# A shard hears of another's DDL a moment after its commit; with one shard, the sessions of a node need not wait.
with Cluster(CAIRN, 2, ["--shards", "1"]) as cluster:
    Client(cluster.nodes[0], None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                         stdin=password_of("root"))
    administrator = Client(cluster.nodes[0], "root").wait_known()
    first = login("root", "cairn")
    run(first, "CREATE ROLE team")
    for user in "ann", "bob":
        run(first, f"CREATE USER {user} PASSWORD '{password_of(user)}'")
    Client(cluster.nodes[1], "bob").wait_known()
    for number, case in enumerate(CASES):
        if sys.argv[2:] and case.__name__ not in sys.argv[2:]:
            continue
        run(first, f"CREATE DATABASE case{number}")
        with closing(login("root", f"case{number}")) as session:
            run(session, "CREATE SCHEMA s; CREATE TABLE s.t AS SELECT 1 n; CREATE TABLE s.other ()")
            case(session, f"case{number}")
        run(first, "REVOKE team FROM ann, bob")
