#!/usr/bin/python3
"""Routines and triggers on three nodes: their bounds, the paths that write a table, pg_dump, and a restart."""
# SPDX-License-Identifier: Apache-2.0
import io
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import Cluster, wait_until  # noqa: E402
from postgres import BIN  # noqa: E402

SCHEMA = """
CREATE ROLE caller;
CREATE TABLE journal (what text, n bigint);
CREATE TABLE item (id int PRIMARY KEY, name text) WITH (partitions = 3);
CREATE FUNCTION shout() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN new.name := upper(new.name); RETURN CASE WHEN new.id % 10 <> 0 THEN new END; END $$;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN INSERT INTO journal SELECT tg_op, count(*) FROM changed; RETURN NULL; END $$;
CREATE TRIGGER shout BEFORE INSERT ON item FOR EACH ROW WHEN (new.name <> '') EXECUTE FUNCTION shout();
CREATE TRIGGER added AFTER INSERT ON item REFERENCING NEW TABLE changed EXECUTE FUNCTION note();
CREATE TRIGGER removed AFTER DELETE ON item REFERENCING OLD TABLE changed EXECUTE FUNCTION note();
CREATE TRIGGER same BEFORE UPDATE ON item FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
CREATE FUNCTION z_join(text, text, glue text DEFAULT '') RETURNS text IMMUTABLE LANGUAGE sql
    AS 'SELECT $1 || glue || $2';
CREATE FUNCTION z_step(text, text) RETURNS text STRICT IMMUTABLE LANGUAGE sql
    AS $$ SELECT public.z_join($1, $2, '+') $$;
CREATE AGGREGATE joined(text) (SFUNC = z_step, STYPE = text, INITCOND = 'it''s', FINALFUNC = upper);
CREATE AGGREGATE rows_seen(*) (SFUNC = abs, STYPE = int, INITCOND = -1);
CREATE VIEW a_names AS SELECT joined(name ORDER BY id), rows_seen(*) FROM item WHERE id < 3;
CREATE PROCEDURE rename(id int, INOUT name text) SECURITY DEFINER SET search_path = public LANGUAGE plpgsql AS $$
    BEGIN UPDATE item i SET name = rename.name WHERE i.id = rename.id; END $$;
REVOKE ALL ON PROCEDURE rename FROM PUBLIC;
GRANT EXECUTE ON PROCEDURE rename TO caller;
"""

ENDLESS = [
    "DO $$ BEGIN INSERT INTO journal VALUES ('half', 0); LOOP END LOOP; END $$",
    "DO $$ BEGIN LOOP BEGIN PERFORM 1 / 0; EXCEPTION WHEN OTHERS OR query_canceled THEN END; END LOOP; END $$",
    "DO $$ BEGIN LOOP COMMIT; END LOOP; END $$",
    "SELECT branches(60)",
]
TOO_DEEP = [
    "SELECT deeper(1)",
    "INSERT INTO ping VALUES (1)",
    "DO $$ BEGIN " + "BEGIN " * 20000 + "END; " * 20000 + "END $$",
]
TOO_LARGE = "DO $$ DECLARE s text := 'x'; BEGIN LOOP s := s || s; END LOOP; END $$"
TOO_MANY_ROWS = [
    "SELECT count(*) FROM flood()",
    "DO $$ DECLARE r record; BEGIN FOR r IN SELECT repeat('x', 999) || generate_series(1, 100000000) "
    "LOOP END LOOP; END $$",
    "INSERT INTO watched SELECT repeat('x', 999) FROM generate_series(1, 100000000)",
]
UNBOUNDED = """
CREATE FUNCTION branches(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 0';
CREATE OR REPLACE FUNCTION branches(n int) RETURNS int IMMUTABLE LANGUAGE sql
    AS 'SELECT CASE WHEN n = 0 THEN 0 ELSE branches(n - 1) + branches(n - 1) END';
CREATE FUNCTION deeper(n int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT deeper(n + 1)); END $$;
CREATE FUNCTION flood() RETURNS SETOF text LANGUAGE plpgsql
    AS $$ BEGIN LOOP RETURN NEXT repeat('x', 999); END LOOP; END $$;
CREATE TABLE ping (n int);
CREATE TABLE pong (n int);
CREATE TABLE watched (note text);
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN EXECUTE format('INSERT INTO %I VALUES (1)', tg_argv[0]); RETURN new; END $$;
CREATE TRIGGER pass AFTER INSERT ON ping FOR EACH ROW EXECUTE FUNCTION pass(pong);
CREATE TRIGGER pass BEFORE INSERT ON pong FOR EACH ROW EXECUTE FUNCTION pass(ping);
CREATE TRIGGER pass AFTER INSERT ON watched FOR EACH ROW EXECUTE FUNCTION pass(ping);
"""


def connect(node, database="cairn"):
    connection = psycopg2.connect(host="127.0.0.1", port=node.port, user="cairn", dbname=database)
    connection.autocommit = True
    return connection


def run(connection, statement):
    with connection.cursor() as cursor:
        try:
            cursor.execute(statement)
        except psycopg2.Error as error:
            return error.pgcode
        return cursor.fetchall() if cursor.description else None


def expect(connection, statement, wanted):
    got = run(connection, statement)
    assert got == wanted, f"{statement[:200]}: {got}"


def check_bounds(node):
    session, other = connect(node), connect(node)
    expect(session, "CREATE SCHEMA bounds; SET search_path = bounds, public;" + UNBOUNDED, None)
    expect(session, "SET statement_timeout = 300", None)
    for statement in ENDLESS:
        expect(session, statement, "57014")
    expect(session, "RESET statement_timeout; SET cairn.statement_memory = '8MB'", None)
    for statement in TOO_DEEP:
        assert run(session, statement) == "54001", statement[:60]
    expect(session, TOO_LARGE, "53200")
    expect(session, "SET temp_file_limit = '8MB'", None)
    for statement in TOO_MANY_ROWS:
        expect(session, statement, "53400")
    with ThreadPoolExecutor() as pool:  # the node has one thread for both sessions
        looping = pool.submit(run, session, ENDLESS[0])
        cancel = f"SELECT pg_cancel_backend({session.get_backend_pid()})"
        wait_until(lambda: run(other, cancel) and looping.done(), "the loop is cancelled")
        assert looping.result() == "57014"
    expect(other, "TABLE bounds.ping UNION TABLE bounds.pong UNION SELECT 1 FROM journal WHERE what = 'half'", [])
    expect(other, "DROP SCHEMA bounds CASCADE", None)


def check_large_writes(node):
    """Without triggers, these would be written as bulk runs or by ranges."""
    session = connect(node)
    expect(session, "SET cairn.bulk_threshold = '64kB'", None)
    cursor = session.cursor()
    cursor.copy_expert("COPY item FROM STDIN", io.StringIO("".join(f"{i}\tname {i}\n" for i in range(5000))))
    assert cursor.rowcount == 4500, cursor.rowcount
    expect(session, "DELETE FROM item", None)
    expect(session, "INSERT INTO item SELECT g, 'n' || g FROM generate_series(1, 6000) g", None)
    expect(session, "SELECT count(*) FROM item WHERE name LIKE 'N%'", [(5400,)])
    expect(session, "TABLE journal ORDER BY 1, 2", [("DELETE", 4500), ("INSERT", 4500), ("INSERT", 5400)])


def check_definitions(session):
    expect(session, "TABLE a_names", [("IT'S+N1+N2", 1)])
    expect(session, "INSERT INTO item VALUES (-1, 'new'), (-10, 'skipped') RETURNING name", [("NEW",)])
    expect(session, "UPDATE item SET name = 'NEW' WHERE id = -1 RETURNING 1", [])
    expect(session, "SET ROLE caller; CALL rename(-1, 'other')", [("other",)])
    expect(session, "RESET ROLE; DELETE FROM item WHERE id < 0 RETURNING name", [("other",)])
    expect(session, "SELECT has_function_privilege('public', 'rename(int, text)', 'execute')", [(False,)])


def check_dump(node):
    def client(name, *arguments, text=None):
        command = [BIN / name, "-h", "127.0.0.1", "-p", str(node.port), "-U", "cairn", *arguments]
        done = subprocess.run(command, input=text, capture_output=True, text=True)
        assert done.returncode == 0 and not done.stderr, done.stderr
        return done.stdout

    expect(connect(node), "CREATE DATABASE restored", None)
    client("psql", "-XAtq", "restored", text=client("pg_dump", "cairn"))
    check_definitions(connect(node, "restored"))


def main():
    with Cluster(sys.argv[1], 3) as cluster:
        nodes = cluster.nodes
        expect(connect(nodes[0]), SCHEMA, None)
        check_bounds(nodes[1])
        check_large_writes(nodes[2])
        check_dump(nodes[1])
        for node in nodes:
            node.stop()
        for node in nodes:
            node.start()
        cluster.wait_healthy()
        check_definitions(connect(nodes[2]))


main()
