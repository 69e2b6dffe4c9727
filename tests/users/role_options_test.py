#!/usr/bin/python3
"""CREATEDB, CREATEROLE and CONNECTION LIMIT: what an application's user may do with them, and what it still may not."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import psycopg2
import pymongo

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402

PASSWORD = "a long password"


def run(user, *statements, database="postgres"):
    """The rows of the last statement, or the SQLSTATE of the first that fails."""
    connection = psycopg2.connect(host="127.0.0.1", port=cluster.port, user=user, password=PASSWORD, dbname=database)
    connection.autocommit = True
    try:
        cursor = connection.cursor()
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None
    except psycopg2.Error as error:
        return error.pgcode
    finally:
        connection.close()


def check(expected, user, *statements, **options):
    outcome = run(user, *statements, **options)
    assert outcome == expected, (user, statements, outcome)


def cairn_user(*words):
    return subprocess.check_output([sys.argv[1], "user", *words, "--address", f"127.0.0.1:{cluster.port}"], text=True,
                                   env=os.environ | {"CAIRN_USER": "root", "CAIRN_PASSWORD": PASSWORD})


def databases():
    check(None, "root", f"CREATE USER app CREATEDB PASSWORD '{PASSWORD}'", "CREATE DATABASE other",
          f"CREATE USER member PASSWORD '{PASSWORD}' IN ROLE app", "GRANT CONNECT ON DATABASE postgres TO member")
    check([(True, False, False)], "app",
          "SELECT rolcreatedb, rolcreaterole, rolsuper FROM pg_roles WHERE rolname = user")
    check([("app",)], "app", "CREATE DATABASE shop",
          "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = 'shop'")
    check([(1,)], "app", "CREATE TABLE t AS SELECT 1", "TABLE t", database="shop")
    for database in ("shop", "postgres"):
        check([(database == "shop",)], "app", "SELECT pg_has_role('pg_database_owner', 'USAGE')", database=database)
    check([(False, True)], "root", "CREATE ROLE apart NOINHERIT IN ROLE app",
          "SELECT pg_has_role('apart', 'pg_database_owner', 'USAGE'),"
          " pg_has_role('apart', 'pg_database_owner', 'MEMBER')", database="shop")
    check(None, "app", "CREATE DATABASE shadow TEMPLATE shop", "DROP DATABASE shadow", "DROP DATABASE IF EXISTS shadow")
    check("3D000", "app", "DROP DATABASE shadow")
    check("42P04", "app", "CREATE DATABASE other")
    for statement in ("DROP DATABASE other", "CREATE DATABASE copy TEMPLATE other", "CREATE DATABASE gift OWNER root",
                      "CREATE ROLE friend", "CREATE TABLE t ()"):
        check("42501", "app", statement)
    check("42501", "member", "CREATE DATABASE inherited")
    listed = cairn_user("list")
    assert "createdb on cluster\n" in listed and "database shop" in listed, listed
    assert "shadow" not in listed and "other" not in listed, listed
    with pymongo.MongoClient("127.0.0.1", cluster.port, username="root", password=PASSWORD) as client:
        client.docs.things.insert_one({})
    check("42P04", "app", "CREATE DATABASE docs")
    check("42P04", "app", "CREATE DATABASE template0")
    check(None, "app", "CREATE DATABASE lost")
    check(None, "root", "DROP DATABASE lost")
    assert "lost" not in cairn_user("list")
    check(None, "root", "ALTER ROLE app NOCREATEDB")
    check("42501", "app", "CREATE DATABASE late", database="shop")


def dump(user, *options):
    command = ["pg_dump", "-h", "127.0.0.1", "-p", str(cluster.port), "-U", user, *options, "shop"]
    text = subprocess.check_output(command, text=True, env=os.environ | {"PGPASSWORD": PASSWORD})
    return [line for line in text.splitlines() if not line.startswith("\\")]


def dumps():
    check(None, "root", "CREATE ROLE guest", "CREATE ROLE usher IN ROLE guest", "ALTER ROLE guest SET app.secret = 'x'",
          f"CREATE USER keeper PASSWORD '{PASSWORD}'", "ALTER TABLE t OWNER TO app",
          f"CREATE USER copier PASSWORD '{PASSWORD}' IN ROLE pg_read_all_data", "GRANT SELECT ON t TO guest, keeper",
          "CREATE SCHEMA kept AUTHORIZATION keeper", "SET ROLE keeper", "CREATE TABLE kept.k (a serial)",
          "CREATE FUNCTION kept.f() RETURNS int RETURN 1", "GRANT EXECUTE ON FUNCTION kept.f TO guest",
          "GRANT USAGE ON SCHEMA kept TO guest", "GRANT SELECT, UPDATE (a) ON kept.k TO guest WITH GRANT OPTION",
          "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO usher", "SET ROLE guest",
          "GRANT SELECT ON kept.k TO usher", "RESET ROLE", "CREATE POLICY p ON t TO usher USING (true)",
          database="shop")
    whole = dump("root")
    assert "GRANT SELECT ON TABLE public.t TO guest;" in whole, whole
    check("42501", "app", "TABLE kept.k", database="shop")  # CREATEDB makes an owner, and no administrator
    cairn_user("grant", "app", "admin", "--database", "shop")
    for user in "app", "copier":
        assert dump(user) == whole, set(dump(user)) ^ set(whole)
    assert dump("keeper", "--schema=kept") == dump("root", "--schema=kept")
    check([], "app", "SELECT 1 FROM pg_roles WHERE rolconfig IS NOT NULL UNION ALL SELECT 1 FROM pg_db_role_setting "
                     "UNION ALL SELECT 1 FROM pg_auth_members", database="shop")
    check([], "keeper", "SELECT 1 FROM pg_roles WHERE rolname = 'guest'", database="shop")
    check(None, "root", "ALTER ROLE guest RESET ALL")


def roles():
    check(None, "root", f"CREATE USER maker CREATEROLE PASSWORD '{PASSWORD}'",
          "GRANT CONNECT ON DATABASE postgres TO maker", "CREATE ROLE exempt BYPASSRLS",
          "CREATE ROLE reader IN ROLE pg_read_all_data", "CREATE ROLE deputy NOINHERIT IN ROLE root")
    check([("clerk",)], "maker", "CREATE ROLE team NOSUPERUSER NOBYPASSRLS", "CREATE USER clerk CREATEDB IN ROLE team",
          "ALTER ROLE clerk PASSWORD 'another'", "SELECT rolname FROM pg_roles WHERE rolname = 'clerk'")
    for statement in ("CREATE ROLE x SUPERUSER", "CREATE ROLE x BYPASSRLS", "ALTER ROLE maker SUPERUSER",
                      "ALTER ROLE root PASSWORD 'x'", "ALTER ROLE root NOSUPERUSER", "ALTER ROLE deputy LOGIN",
                      "GRANT root TO maker", "GRANT deputy TO maker", "GRANT exempt TO clerk", "GRANT reader TO clerk",
                      "GRANT pg_read_all_data TO maker", "CREATE ROLE x IN ROLE root", "DROP ROLE reader",
                      "GRANT ALL ON DATABASE other TO maker", "CREATE DATABASE mine"):
        check("42501", "maker", statement)
    check(None, "maker", "REVOKE team FROM clerk", "DROP ROLE clerk, team")


def connect(user):
    """A connection, or why it was refused."""
    try:
        return psycopg2.connect(host="127.0.0.1", port=cluster.port, user=user, password=PASSWORD, dbname="postgres")
    except psycopg2.OperationalError as error:
        return str(error)


def begin(user, statements):
    connection = connect(user)
    connection.cursor().execute(statements)
    return connection


def rollbacks():
    everything = "SELECT r.*, (SELECT count(*) FROM pg_auth_members) FROM pg_roles r ORDER BY oid"
    check(None, "root", f"CREATE USER u PASSWORD '{PASSWORD}'", "GRANT CONNECT ON DATABASE postgres TO u")
    before = run("root", everything)
    options = ("SUPERUSER", "NOLOGIN", "PASSWORD 'x'", "VALID UNTIL '2001-01-01'", "BYPASSRLS", "NOINHERIT", "CREATEDB",
               "CREATEROLE", "CONNECTION LIMIT 0")
    for change in [*(f"ALTER ROLE u {option}" for option in options), "DROP ROLE u", "CREATE ROLE v ROLE u"]:
        session = begin("root", change)
        check([(1,)], "u", "SELECT 1")
        check(before, "root", everything)
        session.rollback()
        session.close()
        check("22012", "root", f"{change}; SELECT 1 / 0")
        check(before, "root", f"BEGIN; SAVEPOINT s; {change}; ROLLBACK TO s; COMMIT",
              f"DO $$ BEGIN {change}; RAISE 'x'; EXCEPTION WHEN raise_exception THEN END $$", everything)


def commits():
    # A new role is of use at once, and keeps what it was given although another is created before it commits.
    session = begin("root", f"""CREATE USER v PASSWORD '{PASSWORD}' VALID UNTIL '2999-01-01';
        GRANT CONNECT ON DATABASE postgres TO v; CREATE SCHEMA v AUTHORIZATION v; SET LOCAL ROLE v;
        CREATE FUNCTION v.f() RETURNS text SECURITY DEFINER RETURN current_user::text;
        CREATE TABLE v.t (a serial, b text);
        RESET ROLE; INSERT INTO v.t (b) VALUES (v.f()); CREATE INDEX ON v.t (lower(b));
        CREATE ROLE brief; DROP ROLE IF EXISTS brief; DROP ROLE u; CREATE ROLE u IN ROLE v""")
    check(None, "root", "CREATE ROLE between_them")
    check("55P03", "root", "SET lock_timeout = 50", "CREATE ROLE v")
    with ThreadPoolExecutor() as pool:
        second = pool.submit(run, "root", "DO $$ BEGIN CREATE ROLE v; EXCEPTION WHEN duplicate_object THEN END $$")
        wait_until(lambda: run("root", "SELECT 1 FROM pg_locks WHERE NOT granted"), "the second creator waits")
        session.commit()
        assert second.result() is None
    session.close()
    wait_until(lambda: not isinstance(connect("v"), str), "every shard knows the user")
    check([(1, "v")], "v", "TABLE v.t")
    check([("u", False, True)], "root",
          "SELECT rolname, rolcanlogin, pg_has_role(oid, 'v', 'member') FROM pg_roles WHERE rolname IN ('u', 'brief')")

    session = begin("maker", "ALTER ROLE v PASSWORD 'known to maker'")
    check(None, "root", "ALTER ROLE v SUPERUSER")
    with suppress(psycopg2.errors.InsufficientPrivilege):
        session.commit()
    session.close()
    check([(1,)], "v", "SELECT 1")


def admitted(user):
    """A session that has just ended may still be counted."""
    return wait_until(lambda: not isinstance(connection := connect(user), str) and connection, f"{user} is let in")


def limits():
    check(None, "root", f"CREATE USER one CONNECTION LIMIT 1 PASSWORD '{PASSWORD}'",
          "GRANT CONNECT ON DATABASE postgres TO one", "ALTER ROLE one SET lock_timeout = '3s'")
    check([(1, ["lock_timeout=3s"])], "root",
          "SELECT rolconnlimit, setconfig FROM pg_roles JOIN pg_db_role_setting ON setrole = oid WHERE rolname = 'one'")
    check([(["lock_timeout=3s"],) * 2], "root", "ALTER ROLE one IN DATABASE other SET work_mem = '1MB'",
          "SELECT rolconfig, useconfig FROM pg_roles JOIN pg_user ON usesysid = oid WHERE rolconfig IS NOT NULL")
    first = admitted("one")
    first.autocommit = True
    first.cursor().execute("ALTER ROLE one RESET ALL")
    try:
        first.cursor().execute("ALTER ROLE one CONNECTION LIMIT -1")
        raise AssertionError("a user has lifted its own limit")
    except psycopg2.errors.InsufficientPrivilege:
        pass
    assert 'too many connections for role "one"' in connect("one")
    first.close()
    admitted("one").close()
    check("42501", "maker", "CREATE ROLE x CONNECTION LIMIT 1")
    check("42501", "maker", "ALTER DATABASE postgres CONNECTION LIMIT 1")
    check("22023", "root", "ALTER ROLE one CONNECTION LIMIT -2")
    check([(0,)], "root", "ALTER ROLE one CONNECTION LIMIT -1", "ALTER DATABASE postgres CONNECTION LIMIT 0",
          "SELECT datconnlimit FROM pg_database WHERE datname = 'postgres'")
    assert 'too many connections for database "postgres"' in connect("one")
    check(None, "root", "ALTER DATABASE postgres CONNECTION LIMIT -1", "ALTER SYSTEM SET statement_timeout = '9min'")
    check([("9min",)], "one", "SHOW statement_timeout")
    check("42501", "one", "ALTER SYSTEM RESET statement_timeout")
    check("25001", "root", "BEGIN", "ALTER SYSTEM RESET statement_timeout")
    check(None, "root", "ALTER SYSTEM RESET statement_timeout")
    check([("0",)], "one", "SHOW statement_timeout")


with Cluster(sys.argv[1]) as cluster:
    check(None, "root", f"CREATE USER root SUPERUSER PASSWORD '{PASSWORD}'")
    databases()
    dumps()
    roles()
    rollbacks()
    commits()
    limits()
