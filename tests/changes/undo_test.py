#!/usr/bin/python3
"""Mistakes are undone on three nodes, as docs/guides/undo.md says."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
import time

import psycopg2
from cluster import DEFAULT_OPTIONS, PATIENT, Cluster, wait_until

SETUP = """
CREATE TABLE customers (id int PRIMARY KEY);
INSERT INTO customers VALUES (1), (2);
CREATE SCHEMA shop;
CREATE TYPE shop.mood AS ENUM ('glad', 'sad');
CREATE DOMAIN shop.amount AS int CHECK (VALUE >= 0);
CREATE FUNCTION shop.double_it(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 2 * n';
CREATE FUNCTION shop.add_one() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN new.total = new.total + 1; RETURN new; END';
CREATE FUNCTION shop.unrelated() RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE TABLE shop.orders (id serial PRIMARY KEY, customer int REFERENCES customers, earlier int REFERENCES shop.orders,
                          total shop.amount CHECK (shop.double_it(total) < 100000), mood shop.mood, code text UNIQUE,
                          twice int GENERATED ALWAYS AS (customer * 2) STORED);
CREATE TRIGGER add_one BEFORE INSERT ON shop.orders FOR EACH ROW EXECUTE FUNCTION shop.add_one();
ALTER TABLE shop.orders ENABLE ROW LEVEL SECURITY;
CREATE POLICY first ON shop.orders USING (customer = 1);
INSERT INTO shop.orders (customer, total, mood, code)
    SELECT 1 + i % 2, i, 'sad', 'c' || i FROM generate_series(1, 3000) i;
ALTER TABLE shop.orders ADD late int DEFAULT 7;
CREATE TABLE prices (id int PRIMARY KEY, old text, price int);
INSERT INTO prices SELECT i, 'x', i FROM generate_series(1, 2000) i;
CREATE TABLE log (n int GENERATED ALWAYS AS IDENTITY, line text);
INSERT INTO log (line) VALUES ('a'), ('b'), ('b');
CREATE TABLE spread (k int PRIMARY KEY, v int) WITH (partitioning = 'hash', partitions = 2);
INSERT INTO spread SELECT i, i FROM generate_series(1, 100) i;
CREATE TABLE parted (k int) PARTITION BY RANGE (k);
CREATE TABLE parted_all PARTITION OF parted DEFAULT;
INSERT INTO parted VALUES (1), (2);
"""
ORDERS = "SELECT * FROM shop.orders ORDER BY id"
DEFINITION = """SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'shop.orders'::regclass
                UNION ALL SELECT policyname, qual FROM pg_policies ORDER BY 1"""


def connect(port):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname="cairn")
    connection.autocommit = True
    return connection


def run(connection, statement):
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None


def fails(connection, statement):
    try:
        run(connection, statement)
    except psycopg2.Error as error:
        return error.pgcode
    return None


def undo(port, *arguments):
    command = [sys.argv[1], "undo", "--address", f"127.0.0.1:{port}", *arguments]
    return subprocess.run(command, capture_output=True, text=True)


def check_reading(sql, before, orders):
    run(sql, f"SET cairn.as_of = '{before}'")
    assert run(sql, ORDERS) == orders
    assert run(sql, "SELECT sum(price), max(old) FROM prices") == [(2001000, "x")]
    assert run(sql, "SELECT count(*) FROM spread") == [(100,)]
    assert fails(sql, "SELECT * FROM later") == "42P01"
    assert fails(sql, "DELETE FROM prices") == "25006"
    run(sql, "RESET cairn.as_of")
    assert fails(sql, ORDERS) == "42P01"


def check_an_update(sql, before):
    run(sql, f"UPDATE prices p SET price = o.price FROM cairn.past(NULL::prices, '{before}') o WHERE o.id = p.id")
    assert run(sql, "SELECT sum(price) FROM prices") == [(2001000,)]
    assert run(sql, f"SELECT * FROM cairn.past(NULL::prices, '{before}') LIMIT 1") == [(1, 1, None)]
    assert run(sql, f"SELECT count(*) FROM generate_series(1, 40) i, LATERAL (SELECT * FROM cairn.past(NULL::prices, "
                    f"'{before}'::timestamptz + i * interval '1us') LIMIT 1) p") == [(40,)]
    run(sql, "ALTER TABLE prices ALTER price TYPE text")
    for arguments, code in [(f"NULL::prices, '{before}'", "42804"), (f"NULL::later, '{before}'", "42P01"),
                            (f"1, '{before}'", "42804"), (f"NULL::pg_class, '{before}'", "42804"),
                            ("NULL::log, NULL", "22023"), ("NULL::log, 'infinity'", "22023"),
                            ("NULL::log, now() - interval '1 day'", "72000")]:
        assert fails(sql, f"SELECT * FROM cairn.past({arguments})") == code, arguments


def check_a_drop(sql, port, orders, definition):
    run(sql, "BEGIN; CALL cairn.undo('orders'); ROLLBACK")
    assert undo(port, "shop.orders").stdout == "shop.orders is back.\n"
    assert run(sql, ORDERS) == orders and run(sql, DEFINITION) == definition
    assert run(sql, "SELECT * FROM cairn.check_table('shop.orders')") == []
    assert run(sql, "INSERT INTO shop.orders (total) VALUES (1) RETURNING id > 3000, total") == [(True, 2)]
    assert fails(sql, "DELETE FROM customers") == "23503"
    assert fails(sql, "SELECT shop.unrelated()") == "42883"
    again = undo(port, "shop.orders")
    assert again.returncode == 1 and "already" in again.stderr, again


def check_a_truncation(sql):
    run(sql, "INSERT INTO log (line) VALUES ('new')")
    assert fails(sql, "CALL cairn.undo('log')") == "55000"
    run(sql, "DELETE FROM log; CALL cairn.undo('log'); INSERT INTO log (line) VALUES ('c')")
    rows = run(sql, "SELECT * FROM log ORDER BY n")
    assert rows[:3] == [(1, "a"), (2, "b"), (3, "b")] and rows[3][0] > 3, rows


def check_refusals(sql, before):
    assert fails(sql, "CALL cairn.undo('spread')") == fails(sql, "CALL cairn.undo('parted')") == "0A000"
    run(sql, "CREATE TABLE spread (v int, k int PRIMARY KEY); CREATE TABLE parted (k int)")
    for table, count in ("spread", 100), ("parted", 2):
        run(sql, f"INSERT INTO {table} SELECT * FROM cairn.past(NULL::{table}, '{before}')")
        assert run(sql, f"SELECT count(*) FROM {table}") == [(count,)]
    assert fails(sql, "CALL cairn.undo('customers')") == "42P01"
    assert fails(sql, "CALL cairn.undo(1)") == fails(sql, "CALL cairn.undo()") == "42883"
    assert fails(sql, "SELECT cairn.set_retention('-1s')") == "22023"
    assert fails(sql, "SELECT cairn.set_retention('1 year')") == "22023"
    run(sql, "DROP TABLE later")
    run(sql, "CREATE TABLE later ()")
    assert fails(sql, "CALL cairn.undo('later')") == "42P07"


def main():
    with Cluster(sys.argv[1], 3, [*DEFAULT_OPTIONS, *PATIENT]) as cluster:
        sql = connect(cluster.nodes[0].port)
        run(sql, "SELECT cairn.set_retention('1 day'), cairn.set_retention('1 hour')")
        assert run(sql, "SELECT retention::text FROM cairn.holds") == [("01:00:00",)]
        for statement in SETUP.split(";\n")[:-1]:
            run(sql, statement)
        orders, definition = run(sql, ORDERS), run(sql, DEFINITION)
        time.sleep(0.1)
        (before,), = run(sql, "SELECT clock_timestamp()::text")
        time.sleep(0.1)
        for mistake in ("UPDATE prices SET price = 0", "ALTER TABLE prices DROP old, ADD new int",
                        "DROP SCHEMA shop CASCADE", "TRUNCATE log RESTART IDENTITY", "DROP TABLE spread, parted",
                        "CREATE TABLE later (k int)"):
            run(sql, mistake)
        time.sleep(25)  # longer than history is kept without a retention
        cluster.nodes[0].kill()
        port = cluster.nodes[1].port
        sql = connect(port)
        listed = [line.split()[-2:] for line in undo(port).stdout.splitlines()[1:]]
        assert listed == [["DROP", "public.spread"], ["DROP", "public.parted"], ["DROP", "public.parted_all"],
                          ["TRUNCATE", "public.log"], ["DROP", "shop.orders"]], listed
        check_reading(sql, before, orders)
        check_an_update(sql, before)
        check_a_drop(sql, port, orders, definition)
        check_a_truncation(sql)
        check_refusals(sql, before)
        run(sql, "SELECT cairn.set_retention('0'), cairn.set_retention('0')")
        wait_until(lambda: fails(sql, f"SELECT * FROM cairn.past(NULL::log, '{before}')") == "72000", "history goes")


main()
