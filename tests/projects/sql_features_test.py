#!/usr/bin/python3
"""Roles, tools, replication and distributed queries work in a project, on three nodes; and a drop ends its work."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import psycopg2
from sql_projects import DEFAULT, Session, conninfo
from cluster import Cluster, wait_until  # after sql_projects, which finds it
from postgres import BIN
from projects import change_projects, create_project

RUNNING = "SELECT pid FROM pg_stat_activity WHERE state = 'active' AND query LIKE '%' || 'long' || ' one%'"


def login_error(node, project):
    try:
        Session(node, project).connection.close()
    except psycopg2.OperationalError as error:
        return str(error)
    return ""


def connect(node, project):
    wait_until(lambda: not login_error(node, project), "the node to know the login")
    return Session(node, project)


def check_roles(nodes, shop, sql):
    sql.rows("""CREATE USER "clerk~shop" PASSWORD 'a-long-password'""")
    sql.rows("CREATE TABLE private (k int)")
    for statement in ('GRANT ALL ON DATABASE cairn TO "clerk~shop"', 'ALTER TABLE private OWNER TO "app~shop"',
                      'CREATE SCHEMA own AUTHORIZATION "app~shop"', 'CREATE POLICY p ON private TO "app~shop"',
                      """ALTER ROLE "clerk~shop" SET work_mem = '7MB'""", 'CREATE DATABASE copy OWNER "app~shop"',
                      'ALTER DEFAULT PRIVILEGES FOR ROLE "app~shop" GRANT USAGE ON SEQUENCES TO "clerk~shop"'):
        sql.rows(statement)
    for verb in ("ROLE", "SESSION AUTHORIZATION"):
        assert sql.value(f'SET LOCAL {verb} "clerk~shop"; SELECT current_user') == "clerk"
    for view, name, oid in (("pg_user", "usename", "usesysid"), ("pg_shadow", "usename", "usesysid"),
                            ("pg_roles", "rolname", "oid"), ("pg_authid", "rolname", "oid")):
        found = sql.rows(f"SELECT {name}, {oid} = 'app'::regrole FROM {view} WHERE {name} IN ('app~shop', 'app~blog')")
        assert found == [("app~shop", True)] and sql.value(f"SELECT count(*) FROM {view} WHERE {name} ~ '^app'") == 1
    assert sql.value("SELECT passwd FROM pg_shadow WHERE usename = 'clerk~shop'").startswith("SCRAM-SHA-256$")
    assert sql.value("SELECT has_database_privilege('clerk~shop', 'cairn', 'create')")
    long_name = "r" * 60  # its login is longer than an identifier
    sql.rows(f"""CREATE ROLE {long_name}; ALTER SCHEMA own OWNER TO "{long_name}~shop" """)
    assert sql.value("SELECT pg_get_userbyid(nspowner) FROM pg_namespace WHERE nspname = 'own'") == long_name
    sql.rows(f"ALTER SCHEMA own OWNER TO app; DROP ROLE {long_name}")
    assert not sql.connection.notices, sql.connection.notices  # an unknown owner is only a warning
    sql.refuses('GRANT SELECT ON private TO "app~blog"', "42704")
    login = replace(shop, user="clerk~shop", password="a-long-password")
    clerk = connect(nodes[1], login)
    clerk.rows("CREATE SCHEMA desk; CREATE TEMPORARY TABLE notes (k int)")
    assert clerk.value("SHOW work_mem") == "7MB"
    for statement in ("TABLE private", "DROP TABLE private", "CREATE ROLE another"):
        clerk.refuses(statement, "42501")
    sql.rows("ALTER ROLE clerk CONNECTION LIMIT 1")
    assert "too many connections" in login_error(nodes[0], login)
    assert "project=shop user=clerk" in nodes[1].log.read_text().replace('"', "")
    audit = nodes[0].log.with_suffix(".audit")
    wait_until(lambda: any("private" in line and '"user":"app~shop"' in line.replace(" ", "")
                           for line in audit.read_text().split("\n")), "the audit log to name the login")


def check_settings(nodes, shop, sql):
    operator = Session(nodes[0], DEFAULT)
    sql.refuses("ALTER SYSTEM SET cairn.clients_max = 5", "42501", "cairn.clients_max")
    sql.refuses("SHOW cairn.clients_max", "42704")
    operator.rows("ALTER SYSTEM SET cairn.clients_max = 777")
    wait_until(lambda: Session(nodes[0], shop).value("SHOW max_connections") == "777", "the new setting")
    wait_until(lambda: operator.value("SHOW cairn.clients_max") == "777", "the new setting")
    sql.rows("ALTER SYSTEM SET work_mem = '9MB'")
    assert Session(nodes[2], shop).value("SHOW work_mem") == "9MB" != Session(nodes[2], DEFAULT).value("SHOW work_mem")
    before = nodes[0].metric("cairn_sql_statements_total")
    sql.rows("SELECT 1;" * 500)
    wait_until(lambda: nodes[0].metric("cairn_sql_statements_total") >= before + 500, "the statements to be counted")


def check_cancel(nodes, shop, sql):
    sleeper = Session(nodes[2], shop)
    for cancel in (sleeper.connection.cancel, lambda: sql.rows(f"SELECT pg_cancel_backend(({RUNNING}))")):
        with ThreadPoolExecutor() as pool:
            ended = pool.submit(sleeper.refuses, "SELECT 'long one', pg_sleep(60)", "57014")
            wait_until(lambda: sql.rows(RUNNING), "the statement to run")
            cancel()
            ended.result()


def check_queries(nodes, shop, sql):
    sql.rows("CREATE EXTENSION citext; CREATE TABLE parted (k int PRIMARY KEY, v citext) PARTITION BY RANGE (k);"
             "CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (9); INSERT INTO parted VALUES (1, 'A')")
    sql.rows("CREATE TABLE spread (k int PRIMARY KEY, v int) WITH (partitions = 4)")
    sql.rows("INSERT INTO spread SELECT i, i % 10 FROM generate_series(1, 2000) i")
    sql.rows("CREATE INDEX CONCURRENTLY ON spread (v)")
    query = "SELECT count(*) FROM spread a JOIN spread b ON a.v = b.k"
    for node in nodes:
        session = Session(node, shop)
        session.rows("SET cairn.distribute = always; SET cairn.cache_tables = always")
        assert "Gather" in str(session.rows("EXPLAIN " + query)) and session.value(query) == 1800
    past = Session(nodes[0], shop)
    past.rows(f"SET cairn.as_of = '{sql.value('SELECT now()')}'")
    sql.rows("DELETE FROM parted")
    assert past.rows("SELECT k FROM parted WHERE v = 'a'") == [(1,)]


def run(tool, *arguments, given=None):
    done = subprocess.run([BIN / tool, *arguments], input=given, capture_output=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def check_tools(nodes, shop, sql):
    source = conninfo(nodes[1], shop)
    run("pg_restore", "-d", conninfo(nodes[2], shop, "copy"), given=run("pg_dump", "-Fc", source))
    assert Session(nodes[0], shop, "copy").value("SELECT count(*) FROM spread") == 2000
    for command, wanted in ((r"\d+ spread", b"spread_pkey"), (r"\du", b"clerk"), (r"\l+", b"copy"), (r"\dt+", b"low")):
        assert wanted in run("psql", "-X", "-c", command, source)
    run("pgbench", "-i", "-I", "dtp", source)
    sql.rows("INSERT INTO pgbench_branches VALUES (1, 0)")
    assert b"20/20" in run("pgbench", "-c", "2", "-t", "10", source)


def check_homes(nodes, shop, sql):
    sql.rows("CREATE DATABASE world PRIMARY REGION r1 SURVIVE REGION FAILURE")
    Session(nodes[0], shop, "world").rows("CREATE TABLE rates (k serial PRIMARY KEY) LOCALITY GLOBAL")
    for count, node in enumerate(nodes, 1):
        session = Session(node, shop, "world")
        assert session.value("INSERT INTO rates DEFAULT VALUES; SELECT count(*) FROM rates") == count
    homes = "SELECT DISTINCT database FROM cairn.homes WHERE table_name LIKE '_sql%' AND home IS NOT NULL"
    assert sql.rows(homes) == [("world",)] and Session(nodes[0], DEFAULT).rows(homes) == []


def check_replication(nodes, shop, sql):
    blog = connect(nodes[1], create_project(nodes[0], "blog"))
    sql.rows("CREATE PUBLICATION feed FOR TABLE spread")
    blog.rows("CREATE TABLE spread (k int PRIMARY KEY, v int)")
    subscribe = "CREATE SUBSCRIPTION feed CONNECTION '{}' PUBLICATION feed".format
    blog.refuses(subscribe(conninfo(nodes[1], shop)), "42501", "project-hosts")
    blog.refuses(f"SELECT cairn.register_bucket('far', 'http://{nodes[1].address}', '', '', '')", "42501")
    for option in ("password_file", "sslrootcert"):
        blog.refuses(subscribe(f"host={nodes[0].host} port={nodes[0].port} user=a {option}=absent"), "42501", option)
    blog.rows(subscribe(conninfo(nodes[0], shop)))
    for session in (sql, blog):
        session.rows("CREATE MATERIALIZED VIEW total WITH (continuous) AS SELECT count(*) FROM spread")
    wait_until(lambda: blog.rows("TABLE total") == [(2000,)], "the first copy")
    sql.rows("DELETE FROM spread WHERE k = 1")
    wait_until(lambda: blog.rows("TABLE total") == sql.rows("TABLE total") == [(1999,)], "the change")
    sql.refuses("SELECT pg_create_logical_replication_slot(rpad(i || '_', 63, 'x'), 'pgoutput') "
                "FROM generate_series(1, 32) i", "53400", "a project can have 32")
    blog.rows("SELECT pg_create_logical_replication_slot('kept', 'pgoutput')")


def check_reset(nodes, shop, sql):
    project = create_project(nodes[0], "reset")
    admin, user = Session(nodes[0], project, "postgres"), connect(nodes[1], project)
    user.rows("""CREATE TABLE t (); CREATE SCHEMA own; CREATE EXTENSION citext; CREATE PUBLICATION p;
                 SELECT lo_create(7);
                 CREATE SCHEMA dynamodb; CREATE TABLE dynamodb.kept (); ALTER DATABASE cairn SET work_mem = '7MB';
                 ALTER ROLE app IN DATABASE cairn SET work_mem = '8MB'; COMMENT ON DATABASE cairn IS 'old';
                 CREATE CAST (varchar AS uuid) WITH INOUT""")
    user.rows("SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
    admin.rows("CREATE DATABASE other")
    user.refuses("DROP DATABASE cairn", "55006")
    admin.refuses("CREATE DATABASE cairn", "42P04")
    admin.rows("DROP DATABASE cairn WITH (FORCE)")
    admin.rows("CREATE ROLE clerk")
    for option in ("OWNER clerk", "LC_COLLATE 'de_DE.UTF-8'", "LOCALE_PROVIDER icu ICU_LOCALE 'de'"):
        admin.refuses(f"CREATE DATABASE cairn {option}", "42P04", "already exists")
    admin.rows('CREATE DATABASE cairn OWNER "app~reset"')
    admin.rows("CREATE DATABASE cairn ENCODING 'utf8'")
    user = connect(nodes[2], project)
    assert user.rows("""SELECT to_regclass('t'), to_regnamespace('own'), to_regtype('citext'), lo_create(7),
                        to_regclass('dynamodb.kept')::text, current_setting('work_mem'),
                        (SELECT count(*) FROM pg_publication), (SELECT count(*) FROM pg_replication_slots),
                        (SELECT count(*) FROM pg_database WHERE datname = 'other')
                     """) == [(None, None, None, 7, "dynamodb.kept", "4MB", 0, 0, 1)]
    assert user.value("SELECT shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = 'cairn'") is None
    user.rows("SELECT lo_unlink(7); DROP SCHEMA dynamodb CASCADE; CREATE FUNCTION f() RETURNS int RETURN 1")
    admin.refuses("CREATE DATABASE cairn", "42P04")
    user.rows("CREATE CAST (varchar AS uuid) WITH INOUT")
    dump = run("pg_dump", "-Fc", conninfo(nodes[1], project))
    user.rows("CREATE TABLE later ()")
    user.connection.close()
    run("pg_restore", "--clean", "--create", "--exit-on-error", "-d", conninfo(nodes[0], project, "postgres"),
        given=dump)
    assert connect(nodes[2], project).rows("SELECT f(), to_regclass('later')") == [(1, None)]
    change_projects(nodes[0], "drop", name="reset")


def check_drop(nodes, shop, sql):
    busy, operator = Session(nodes[1], shop), Session(nodes[0], DEFAULT)
    sql.rows("LISTEN news; CREATE TEMPORARY TABLE scratch (k int); SELECT pg_advisory_lock(1)")
    busy.rows("SET cairn.distribute = always; SET statement_timeout = '30s'")
    with ThreadPoolExecutor() as pool:
        ended = pool.submit(busy.rows, "SELECT 'long one', sum(a.v * b.v * c.v) FROM spread a, spread b, spread c")
        wait_until(lambda: sql.rows(RUNNING), "the query to run")
        change_projects(nodes[0], "drop", name="shop", purge=True)
        assert isinstance(ended.exception(), psycopg2.Error) and "timeout" not in str(ended.exception())
    slots = "SELECT split_part(name, '~', 1) FROM cairn.holds WHERE name LIKE 'slot.%'"
    wait_until(lambda: operator.rows(slots) == [("slot.kept",)], "the project's slots to go")
    assert connect(nodes[1], create_project(nodes[0], "shop")).value("SELECT to_regclass('spread')") is None
    change_projects(nodes[0], "drop", name="blog")
    operator.connection.close()
    wait_until(lambda: all(node.metric("cairn_sql_sessions") == 0 for node in nodes), "all sessions to end")


def main():
    cluster = Cluster(sys.argv[1], 3, ["--shards", "2"], variables=lambda: {
        "CAIRN_PROJECT_HOSTS": cluster.nodes[0].address, "CAIRN_REGION": f"r{len(cluster.nodes)}",
        "CAIRN_AUDIT_LOG": str(cluster.nodes[-1].log.with_suffix(".audit"))})
    with cluster:
        shop = create_project(cluster.nodes[0], "shop")
        sql = connect(cluster.nodes[0], shop)
        for check in (check_roles, check_settings, check_cancel, check_queries, check_tools, check_replication,
                      check_homes, check_reset, check_drop):
            print(check.__name__, flush=True)
            check(cluster.nodes, shop, sql)


if __name__ == "__main__":
    main()
