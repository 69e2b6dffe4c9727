#!/usr/bin/python3
"""Users who have logged in own what they create, and reach nothing else by it, also after a restore.

tests/sql/statements/owners.sql compares the rules with PostgreSQL's."""
# SPDX-License-Identifier: Apache-2.0
import tempfile

from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, password_of, run


def works(client, *statements, database="cairn"):
    output = client.psql(*statements, database=database)
    assert "ERROR" not in output and "FATAL" not in output, (statements, output)
    return output


def denied(client, *statements):
    for statement in statements:
        assert "42501" in (output := client.psql(statement)), (statement, output)


def user(root, name, options=""):
    works(root, f"CREATE USER {name} PASSWORD '{password_of(name)}' {options}",
          f"GRANT CONNECT ON DATABASE cairn TO {name}")
    return Client(root.node, name)


def an_owner_runs_its_migrations(root, app, guest):
    works(root, "CREATE SCHEMA app AUTHORIZATION app")
    works(app, "CREATE TABLE items (id serial PRIMARY KEY, name text)", "INSERT INTO items (name) VALUES ('a')",
          "CREATE UNIQUE INDEX CONCURRENTLY ON items (name)", "ALTER TABLE items ALTER id TYPE bigint",
          "CREATE TABLE parts AS SELECT id FROM items", "ALTER TABLE parts ADD FOREIGN KEY (id) REFERENCES items",
          "CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM items", "ANALYZE items", "TRUNCATE parts",
          "CREATE FUNCTION whose() RETURNS text SECURITY DEFINER LANGUAGE sql AS 'SELECT current_user FROM app.items'",
          "GRANT SELECT (name) ON items TO guest WITH GRANT OPTION", "COPY items TO STDOUT")
    denied(guest, "SELECT name FROM app.items", "SELECT app.whose()")
    works(app, "GRANT USAGE ON SCHEMA app TO guest")
    works(root, "REFRESH MATERIALIZED VIEW app.counted")
    assert works(guest, "COPY app.items (name) TO STDOUT", "SELECT app.whose()") == "a\napp\n"
    denied(guest, "COPY app.items TO STDOUT", "SELECT ctid FROM app.items", "DROP TABLE app.parts",
           "CREATE TABLE app.mine ()", "CREATE TEMPORARY TABLE mine ()")
    works(root, "GRANT TEMPORARY ON DATABASE cairn TO PUBLIC")
    works(guest, "CREATE TEMPORARY TABLE mine AS SELECT 1 n", "CREATE INDEX ON mine (n)")
    target = f"host={root.node.host} port={root.node.port} user=root dbname=cairn"
    dump = run("pg_dump", "-s", "-n", "app", target, PGPASSWORD=root.password)
    for line in ("SCHEMA app OWNER TO app", "app.items OWNER TO app", "app.whose() OWNER TO app",
                 "GRANT SELECT(name) ON TABLE app.items TO guest WITH GRANT OPTION"):
        assert line in dump, dump


def an_owner_reaches_nothing_else(root, app):
    works(root, "CREATE TABLE secret AS SELECT 7 n")
    works(app, "CREATE VIEW peek AS TABLE secret", "CREATE MATERIALIZED VIEW copied AS TABLE secret WITH NO DATA")
    denied(app, "TABLE peek", "DELETE FROM peek", "REFRESH MATERIALIZED VIEW copied", "ALTER VIEW peek OWNER TO root",
           "ALTER FUNCTION whose OWNER TO root", "CREATE TABLE public.mine ()", "CREATE SCHEMA other",
           "CREATE MATERIALIZED VIEW live WITH (continuous) AS SELECT n, count(*) FROM secret GROUP BY 1",
           "CREATE TABLE spread (id int PRIMARY KEY) WITH (partitions = 2)", "ALTER TABLE items DISABLE TRIGGER ALL",
           "GRANT SELECT ON secret TO app", "DROP OWNED BY root", "REINDEX DATABASE cairn")
    denied(root, "REFRESH MATERIALIZED VIEW app.copied")
    assert works(app, "SELECT count(*) FROM pg_stats WHERE tablename = 'secret'") == "0\n"


def an_administrator_of_a_database_lends_only_its_own_rights(root):
    dba = user(root, "dba")
    for database in "shop", "cairn":
        root.manage("grant", name="dba", level="admin", database=database)
    works(root, "CREATE DATABASE shop OWNER dba", "CREATE FUNCTION lent() RETURNS int SECURITY DEFINER RETURN 1")
    works(dba, "CREATE TABLE goods ()", database="shop")
    assert works(root, "SELECT datdba::regrole FROM pg_database WHERE datname = 'shop'") == "dba\n"
    denied(dba, "CREATE OR REPLACE FUNCTION lent() RETURNS int SECURITY DEFINER RETURN 2")
    works(dba, "CREATE TABLE made ()")
    works(root, "REVOKE ALL ON DATABASE cairn FROM dba", "GRANT CONNECT ON DATABASE cairn TO dba")
    denied(dba, "TABLE made", "DROP TABLE made")


def lent_rights_end_at_a_database_that_others_administer(root):
    dba = Client(root.node, "dba")
    assert root.http("PUT", "/vault")[0] == 200 and root.http("PUT", "/vault/a.csv", b"x\nhidden\n")[0] == 200
    functions = ("CREATE FUNCTION helper() RETURNS text LANGUAGE plpgsql AS "
                 "$$ BEGIN RETURN (SELECT x FROM read_csv('/vault/a.csv', header => true)); END $$",
                 "CREATE FUNCTION fetched() RETURNS text SECURITY DEFINER RETURN helper()")
    works(root, *functions)
    assert works(dba, "SELECT fetched()") == "hidden\n"
    works(root, *functions, "CREATE ROLE reader IN ROLE pg_read_all_data", database="shop")
    assert works(root, "SELECT fetched()", database="shop") == "hidden\n"
    works(dba, "CREATE MATERIALIZED VIEW fetching AS SELECT helper() WITH NO DATA", database="shop")
    for statement in ("SELECT fetched()", "ALTER MATERIALIZED VIEW fetching OWNER TO reader"):
        assert "42501" in dba.psql(statement, database="shop"), statement
    works(root, "ALTER MATERIALIZED VIEW fetching OWNER TO reader", database="shop")
    assert "42501" in dba.psql("REFRESH MATERIALIZED VIEW fetching", database="shop")
    replace = "CREATE OR REPLACE FUNCTION helper() RETURNS text LANGUAGE plpgsql AS $$ BEGIN {}; RETURN user; END $$"
    assert "42501" in dba.psql(replace.format("ALTER ROLE root PASSWORD NULL"), "SELECT fetched()", database="shop")
    assert works(dba, replace.format("TRUNCATE goods"), "SELECT fetched()", database="shop").endswith("root\n")


def code_runs_as_its_owner(root, app):
    works(root, "CREATE ROLE keeper", "CREATE TABLE kept AS SELECT 1 n", "ALTER TABLE kept OWNER TO keeper",
          "CREATE FUNCTION keep() RETURNS int SECURITY DEFINER LANGUAGE sql AS 'SELECT n FROM public.kept'",
          "ALTER FUNCTION keep OWNER TO keeper")
    assert works(app, "SELECT keep()") == "1\n"
    works(app, "CREATE FUNCTION own(int) RETURNS int IMMUTABLE RETURN 1 / (current_user = 'app')::int",
          "CREATE TABLE indexed AS SELECT 1 n", "CREATE INDEX ON indexed (own(n))",
          "CREATE FUNCTION other() RETURNS text SET role = root LANGUAGE sql AS 'SELECT current_user'",
          "CREATE FUNCTION switch() RETURNS void SECURITY DEFINER LANGUAGE sql AS 'SET ROLE root'")
    works(root, "REINDEX TABLE app.indexed", "REINDEX TABLE CONCURRENTLY app.indexed")
    denied(app, "SELECT other()")
    denied(root, "SELECT app.switch()")


def a_user_without_inherit_must_set_the_role(root):
    works(root, "CREATE ROLE visitor", "GRANT SELECT ON secret TO visitor")
    proxy = user(root, "proxy", "NOINHERIT IN ROLE visitor")
    denied(proxy, "TABLE secret")
    assert works(proxy, "SET ROLE visitor", "TABLE secret") == "SET\n7\n"


def a_restore_keeps_the_owners(root):
    with tempfile.TemporaryDirectory() as directory, Cluster(CAIRN, 1) as other:
        made = root.cairn("backup", "create", "--to", directory)
        restored = Client(other.nodes[0], None).cairn("backup", "restore", "--from", directory)
        app = Client(other.nodes[0], "app")
        assert "ALTER TABLE" in app.psql("ALTER TABLE app.items ADD note text"), (made, restored)
        assert works(Client(other.nodes[0], "guest"), "SELECT name, app.whose() FROM app.items") == "a|app\n"
        denied(Client(other.nodes[0], "proxy"), "TABLE secret")


with Cluster(CAIRN, 1) as cluster:
    Client(cluster.nodes[0], None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                         stdin=password_of("root"))
    root = Client(cluster.nodes[0], "root").wait_known()
    wait_until(lambda: root.psql("SELECT 1") == "1\n", "SQL answers")
    works(root, "CREATE ROLE passing", "DROP ROLE passing")  # leaves a gap in the ids
    app, guest = user(root, "app"), user(root, "guest")
    an_owner_runs_its_migrations(root, app, guest)
    an_owner_reaches_nothing_else(root, app)
    an_administrator_of_a_database_lends_only_its_own_rights(root)
    lent_rights_end_at_a_database_that_others_administer(root)
    code_runs_as_its_owner(root, app)
    a_user_without_inherit_must_set_the_role(root)
    a_restore_keeps_the_owners(root)
