#!/usr/bin/python3
"""A GRANT means what it says, and a REVOKE closes: CONNECT, USAGE, rollbacks, the past, and the warnings.

Further arguments choose cases by name. tests/queries/random_grants_test.py compares the rules with PostgreSQL's."""
# SPDX-License-Identifier: Apache-2.0
import json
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
    assert fails(ann, "TABLE s.t") is None, "a new grant implies it again"
    run(root, "REVOKE SELECT ON s.other FROM ann")
    assert fails(ann, "TABLE s.t") == DENIED, "and it ends with that grant"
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


def only_the_same_grants_imply(root, database):
    run(root, f"GRANT CONNECT ON DATABASE {database} TO bob; GRANT USAGE ON SCHEMA s TO bob;"
              "ALTER TABLE s.other OWNER TO bob")
    run(login("bob", database), "GRANT SELECT ON s.other TO ann")
    assert not may_connect("ann", database)
    run(root, "GRANT SELECT ON s.other TO ann; GRANT SELECT (n) ON s.t TO ann")
    assert fails(login("ann", database), "TABLE s.other") == DENIED and listed(database) == []
    run(root, "GRANT SELECT ON s.t TO team; GRANT team TO ann")
    assert fails(login("ann", database), "TABLE s.other") is None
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
    run(root, "BEGIN; GRANT SELECT ON s.t TO ann; GRANT team TO ann; COMMIT")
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


def returning_needs_select(root, database):
    run(root, "CREATE TABLE s.w (n int, secret text DEFAULT 'x'); CREATE VIEW s.v AS TABLE s.w;"
              "CREATE VIEW s.own WITH (security_invoker) AS TABLE s.w;"
              "GRANT INSERT ON s.w, s.v TO ann; GRANT ALL ON s.own TO ann")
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
            ("DELETE ON s.t TO team", "USAGE ON SCHEMA s FROM ann", 'a grant on table "t"'),
            ("DELETE ON s.t TO team", "USAGE ON SCHEMA s FROM PUBLIC", 'role "bob" still has USAGE'),
            ("DELETE ON s.t TO team", f"CONNECT ON DATABASE {database} FROM ann", 'relations to role "team"'),
            ("DELETE ON s.t TO team", f"CONNECT ON DATABASE {database} FROM PUBLIC", 'role "bob" still has CONNECT'),
            ("EXECUTE ON FUNCTION s.f TO ann", "EXECUTE ON FUNCTION s.f FROM ann", "PUBLIC"),
            (f"CREATE ON DATABASE {database} TO team", f"CREATE ON DATABASE {database} FROM ann", '"team"'),
            ("bob TO team", "bob FROM ann", 'member of role "bob", through role "team"'),
            (f"ALL ON DATABASE {database} TO ann", "TRUNCATE ON s.t FROM ann", f"'admin' on database \"{database}\""),
            ("pg_read_all_data TO bob", "SELECT ON s.other FROM bob", "'read' on the cluster")):
        run(root, f"GRANT {grant}")
        assert named in (given := warnings(root, f"REVOKE {revoke}")), (revoke, given)
    run(root, "REVOKE bob FROM team; REVOKE pg_read_all_data FROM bob")
    assert warnings(root, "REVOKE INSERT ON s.t FROM bob") == ""


def an_exemption_from_policies_is_named(root, database):
    def found():
        result = json.loads(administrator.cairn("check", "--database", database, "--json"))
        assert result["findings"] == [] and result["not_checked"] == 0, result
        return {(each["role"], each["object"], each["problem"]) for each in result["warnings"]}

    assert warnings(root, "ALTER TABLE s.other ENABLE ROW LEVEL SECURITY") == "" and found() == set()
    remedy = warnings(root, f"GRANT ALL ON DATABASE {database} TO team").split("run: ")[1].strip()
    run(root, "GRANT team TO ann; GRANT INSERT ON s.t TO bob; ALTER TABLE s.other FORCE ROW LEVEL SECURITY")
    given = warnings(root, "ALTER TABLE s.t ENABLE ROW LEVEL SECURITY")
    assert 'role "ann" administers' in given and remedy in given, given
    others = {("bob", "s.t", "INSERT without SELECT"), ("bob", "s", "implied USAGE"),
              ("bob", database, "implied CONNECT")}
    assert found() == others | {(role, "s.t", "exempt from row policies") for role in ("ann", "team")}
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

    run(root, f"GRANT ALL ON DATABASE {database} TO team; GRANT team TO ann, bob;"
              "ALTER TABLE s.t ENABLE ROW LEVEL SECURITY")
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
              "GRANT USAGE ON SCHEMA s TO bob; SELECT lo_from_bytea(7, 'x'); GRANT SELECT ON LARGE OBJECT 7 TO ann")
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
    run(root, "GRANT USAGE ON SCHEMA s TO bob; GRANT SELECT ON s.t TO ann")
    run(root, "DROP TABLE s.t")
    run(root, "REVOKE USAGE ON SCHEMA s FROM ann, bob")
    run(root, "DROP SCHEMA s CASCADE")
    run(root, "CALL cairn.undo('s.t')")
    assert run(root, held.replace("table_privilege(r, 's.t', 'SELECT')", "schema_privilege(r, 's', 'USAGE')")) \
        == [("team",)]


def undo_gives_a_database_to_its_owner(root, database):
    def administers(user, name):
        grants = json.loads(administrator.cairn("user", "list", "--json"))["users"]
        return any(name in grant.values() and grant["level"] == "admin"
                   for each in grants if each["name"] == user for grant in each["grants"])

    run(root, "CREATE DATABASE press OWNER ann")
    run(login("ann", "press"), "CREATE TABLE drafts AS SELECT 1 n")
    run(root, "DROP DATABASE press")
    assert not administers("ann", "press")
    assert warnings(root, "SELECT cairn.undo_database('press')") == ""
    assert administers("ann", "press") and run(login("ann", "press"), "DELETE FROM drafts RETURNING n") == [(1,)]

    # Only an administrator of the cluster gives the owner a grant on another name.
    run(root, "DROP DATABASE press")
    run(root, "SELECT cairn.undo_database('press', 'paper')")
    assert administers("ann", "paper") and not administers("ann", "press")
    for name in database, "paper", "journal":
        administrator.cairn("user", "grant", "bob", "admin", "--database", name)
    bob = login("bob", database)
    run(bob, "DROP DATABASE paper")
    assert warnings(bob, "SELECT cairn.undo_database('paper')") == "" and administers("ann", "paper")
    run(bob, "DROP DATABASE paper")
    assert '"ann" did not get its rights' in warnings(bob, "SELECT cairn.undo_database('paper', 'journal')")
    assert not administers("ann", "journal")

    run(root, "ALTER DATABASE journal OWNER TO ann")
    run(root, "REVOKE ALL ON DATABASE journal FROM ann")
    run(root, "DROP DATABASE journal")
    run(root, "SELECT cairn.undo_database('journal')")
    assert not may_connect("ann", "journal")


def a_branch_of_the_past_revives_nothing(root, database):
    run(root, "CREATE TABLE s.gone (); CREATE TABLE s.kept (); CREATE FUNCTION s.f() RETURNS int RETURN 1;"
              "CREATE TABLE open (); GRANT SELECT ON s.other, open TO PUBLIC; GRANT SELECT ON s.gone, s.kept TO ann;"
              "SELECT lo_from_bytea(7, 'x'), lo_from_bytea(8, 'y'); GRANT SELECT ON LARGE OBJECT 7, 8 TO ann;"
              "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO ann")
    moment = now(root)
    run(root, "REVOKE SELECT ON s.other FROM PUBLIC; REVOKE SELECT ON s.gone FROM ann;"
              "REVOKE EXECUTE ON FUNCTION s.f FROM PUBLIC; REVOKE USAGE ON SCHEMA public FROM PUBLIC;"
              "ALTER TABLE s.t ENABLE ROW LEVEL SECURITY; GRANT SELECT ON s.t TO ann;"
              "REVOKE ALL ON LARGE OBJECT 7 FROM ann; ALTER DEFAULT PRIVILEGES REVOKE ALL ON TABLES FROM ann")
    run(root, "DROP TABLE s.gone, s.kept")
    given = warnings(root, f"SELECT cairn.create_branch('then', '{database}', at => '{moment}')")
    assert '"t" had no row-level security' in given, given
    run(login("root", f"{database}_then"), "CREATE TABLE s.later ()")
    ann = login("ann", f"{database}_then")
    for relation in "s.t", "s.other", "s.gone", "s.later", "public.open", "s.f()", "lo_get(7)":
        assert fails(ann, f"SELECT * FROM {relation}") == DENIED, relation
    assert fails(ann, "TABLE s.kept") is None and run(ann, "SELECT lo_get(8)::text") == [(r"\x79",)]


CASES = [revoke_usage_closes, revoke_connect_closes, only_the_same_grants_imply, a_rollback_undoes_grants,
         a_commit_meets_other_changes_of_roles, a_role_gets_nothing_of_its_namesake,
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
