#!/usr/bin/python3
"""LOCALITY on three nodes in three regions: what statements answer and refuse. See also sim/scenario/homes_test.c."""
# SPDX-License-Identifier: Apache-2.0
import io
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

from cluster import PATIENT, Cluster
from statements import connect, fails, run

OPTIONS = ["--shards", "1", "--partitions", "1", "--replication-factor", "1", *PATIENT]


def expect(connection, statement, rows):
    found = run(connection, statement)
    assert found == rows, f"{statement}: {found}, not {rows}"


def refuse(connection, statement, state):
    found = fails(connection, statement)
    assert found == state, f"{statement}: {found}, not {state}"


def leaves(connection, statement, begins):
    lines = [line for (line,) in run(connection, f"EXPLAIN {statement}") if line.startswith("Leaves Region: ")]
    assert len(lines) == 1 and lines[0].startswith(f"Leaves Region: {begins}"), f"{statement}: {lines}"


def whole_tables(eu, uk, us):
    run(eu, "CREATE TABLE notes (id serial PRIMARY KEY, tag text UNIQUE, body jsonb) LOCALITY REGIONAL BY TABLE IN eu;"
            "CREATE INDEX ON notes USING gin (body);"
            "INSERT INTO notes (tag, body) SELECT 't' || i, jsonb_build_object('n', i) FROM generate_series(1, 300) i")
    expect(us, """SELECT tag FROM notes WHERE body @> '{"n": 7}'""", [("t7",)])
    refuse(us, "INSERT INTO notes (tag) VALUES ('t9')", "23505")
    leaves(eu, "SELECT * FROM notes WHERE id = 1", "no")
    leaves(eu, "UPDATE notes SET tag = 'x' WHERE id = 1", "no")
    leaves(us, "SELECT count(*) FROM notes", "yes (notes is in eu)")
    for locality, options in (("REGIONAL IN us", ["home=us"]), ("GLOBAL", None), ("REGIONAL IN PRIMARY REGION", None)):
        run(uk, f"ALTER TABLE notes SET LOCALITY {locality}")
        run(eu, "ANALYZE notes")
        expect(eu, "SELECT count(*), count(DISTINCT id) FROM notes WHERE tag > ''", [(300, 300)])
        if options:
            expect(eu, "SELECT reloptions FROM pg_class WHERE relname = 'notes'", [(options,)])
    refuse(eu, "ALTER TABLE notes SET LOCALITY REGIONAL IN mars", "55000")
    refuse(eu, "CREATE TABLE no (a int PRIMARY KEY) WITH (home = 'eu', survive = 'war')", "22023")
    assert not [line for (line,) in run(eu, "EXPLAIN SELECT * FROM notes") if "Region" in line]


def rows_by_region(eu, uk, us):
    run(eu, "CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, n int DEFAULT 0) LOCALITY REGIONAL BY ROW")
    assert len([notice for notice in eu.notices if "checked in every region" in notice]) == 2, eu.notices
    for number, connection in enumerate((eu, uk, us)):
        run(connection, f"INSERT INTO users (id, email) VALUES ({number}, 'u{number}')")
    expect(uk, "SELECT id, crdb_region, tableoid::regclass::text FROM users ORDER BY id",
           [(0, "eu", "users_eu"), (1, "uk", "users_uk"), (2, "us", "users_us")])
    refuse(us, "INSERT INTO users (id) VALUES (0)", "23505")
    refuse(us, "INSERT INTO users_us (id, email) VALUES (9, 'u0')", "23505")
    refuse(us, "UPDATE users SET email = 'u1' WHERE id = 2", "23505")
    refuse(us, "INSERT INTO users (id, crdb_region) VALUES (7, 'eu'), (7, 'us')", "23505")
    refuse(us, "INSERT INTO users (id, crdb_region) VALUES (7, 'mars')", "23514")
    expect(us, "INSERT INTO users (id) VALUES (0) ON CONFLICT DO NOTHING RETURNING id", [])
    expect(us, "INSERT INTO users (id) VALUES (0) ON CONFLICT (id) DO UPDATE SET n = users.n + 1 "
               "RETURNING n, crdb_region", [(1, "eu")])
    expect(us, "UPDATE users SET crdb_region = 'us' WHERE id = 0 RETURNING id", [(0,)])
    expect(us, "SELECT id FROM users_us ORDER BY id", [(0,), (2,)])
    run(eu, "BEGIN; DELETE FROM users WHERE id = 0; INSERT INTO users (id, email) VALUES (0, 'u0'); COMMIT")
    expect(uk, "SELECT crdb_region FROM users WHERE email = 'u0'", [("eu",)])
    with uk.cursor() as cursor:
        cursor.copy_expert("COPY users (id, email) FROM STDIN",
                           io.StringIO("".join(f"{i}\tu{i}\n" for i in range(10, 99))))
    refuse(eu, "CREATE UNIQUE INDEX ON users (n)", "23505")
    run(eu, "CREATE UNIQUE INDEX ON users (crdb_region, lower(email)); CREATE INDEX ON users (n)")

    leaves(eu, "SELECT * FROM users WHERE id = 0 AND crdb_region = 'eu'", "no")
    leaves(eu, "SELECT count(*) FROM users WHERE crdb_region = gateway_region()", "no")
    leaves(eu, "SELECT * FROM users WHERE id = 0", "perhaps")
    leaves(eu, "SELECT count(*) FROM users", "yes")
    leaves(eu, "INSERT INTO users (id) VALUES (5)", "yes (a new key of users_pkey")

    run(us, "CREATE TABLE orders (at varchar(9) DEFAULT gateway_region(), id serial, who int REFERENCES users "
            "ON DELETE CASCADE, PRIMARY KEY (at, id)) LOCALITY REGIONAL BY ROW AS at")
    run(us, "INSERT INTO orders (who) VALUES (0), (2)")
    refuse(us, "INSERT INTO orders (who) VALUES (1000)", "23503")
    run(uk, "UPDATE users SET crdb_region = 'uk' WHERE id = 2")
    run(uk, "DELETE FROM users WHERE id = 0")
    expect(eu, "SELECT who FROM orders", [(2,)])
    run(eu, "TRUNCATE orders")
    run(eu, "ALTER TABLE users SET LOCALITY REGIONAL IN uk; ALTER TABLE users SET LOCALITY REGIONAL BY ROW")
    refuse(us, "INSERT INTO orders (who) VALUES (1000)", "23503")
    expect(us, "SELECT count(*) FROM orders", [(0,)])


def random_keys(eu, uk, us):
    run(eu, "CREATE TABLE carts (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), name text) LOCALITY REGIONAL BY ROW")
    leaves(eu, "INSERT INTO carts (name) VALUES ('a')", "no")
    leaves(eu, "INSERT INTO carts VALUES (DEFAULT, 'a'), (gen_random_uuid(), 'b')", "no")
    [(key,)] = run(eu, "INSERT INTO carts (name) VALUES ('a') RETURNING id")
    refuse(us, f"INSERT INTO carts VALUES (DEFAULT, 'b'), ('{key}', 'c')", "23505")
    refuse(us, "INSERT INTO carts SELECT id, 'b' FROM carts", "23505")
    twice = "INSERT INTO carts SELECT id, 'b', at FROM (SELECT gen_random_uuid() id) r, unnest('{eu,us}'::text[]) at"
    refuse(us, twice, "23505")
    run(eu, "CREATE UNIQUE INDEX ON carts (name)")
    refuse(us, "INSERT INTO carts (name) VALUES ('a')", "23505")


def one_winner(eu, uk, us):
    for key in range(100, 130):
        with ThreadPoolExecutor(3) as pool:
            states = pool.map(fails, (eu, uk, us), [f"INSERT INTO users (id) VALUES ({key})"] * 3)
        assert sorted(map(str, states)) == ["23505", "23505", "None"], key


def conversions(eu, uk, us):
    run(eu, "CREATE TYPE place AS ENUM ('eu', 'us');"
            "CREATE TABLE shops (id int PRIMARY KEY, at place, name text UNIQUE);"
            "INSERT INTO shops SELECT i, (ARRAY['eu', 'us'])[i % 2 + 1]::place, i FROM generate_series(1, 100) i")
    run(uk, "ALTER TABLE shops SET LOCALITY REGIONAL BY ROW AS at")
    expect(us, "SELECT count(*) FROM shops_us", [(50,)])
    refuse(us, "INSERT INTO shops VALUES (200, 'us', '2')", "23505")
    run(uk, "ALTER TYPE place ADD VALUE 'uk'")
    run(uk, "ALTER TABLE shops SET LOCALITY REGIONAL BY ROW AS at")
    run(uk, "INSERT INTO shops VALUES (200, 'uk', 'new')")
    run(uk, "BEGIN; ALTER TABLE shops SET LOCALITY REGIONAL IN us; ROLLBACK")
    run(uk, "ALTER TABLE shops SET LOCALITY REGIONAL IN us")
    expect(eu, "SELECT count(*), to_regclass('shops_us') FROM shops WHERE name > ''", [(101, None)])
    refuse(eu, "ALTER TABLE shops SET LOCALITY REGIONAL BY ROW AS id", "42804")
    run(eu, "DROP TABLE shops")


def global_tables(eu, uk, us):
    run(eu, "CREATE TABLE rates (code text PRIMARY KEY, rate int) LOCALITY GLOBAL; INSERT INTO rates VALUES ('a', 0)")
    for rate, writer in enumerate((eu, uk, us), 1):
        run(writer, "UPDATE rates SET rate = rate + 1")
        for reader in (us, uk, eu):
            expect(reader, "SELECT rate FROM rates WHERE code = 'a'", [(rate,)])
    leaves(us, "SELECT * FROM rates", "no")
    leaves(us, "DELETE FROM rates", "yes (rates is global")


def no_continuous_views(eu, uk, us):
    run(eu, "CREATE TABLE stock (id serial PRIMARY KEY, n int) LOCALITY REGIONAL IN eu")
    run(eu, "INSERT INTO stock (n) VALUES (7)")
    for table in ("stock", "users", "users_eu", "rates"):
        refuse(us, f"CREATE MATERIALIZED VIEW v WITH (continuous) AS SELECT count(*) FROM {table}", "0A000")


def tables_are_restored_alone(cluster, us):
    with tempfile.TemporaryDirectory() as place:
        def backup(*arguments):
            subprocess.run([sys.argv[1], "backup", *arguments, "--quiet", "--address", cluster.nodes[0].address],
                           check=True)

        backup("create", "--to", place)
        for table in ("stock", "users", "rates"):
            backup("restore", "--from", place, "--database", "cairn", "--table", f"public.{table}", "--as", f"{table}2")
            expect(us, f"SELECT * FROM {table}2 ORDER BY 1", run(us, f"SELECT * FROM {table} ORDER BY 1"))
    leaves(us, "SELECT * FROM stock2", "yes (stock2 is in eu)")
    leaves(us, "SELECT * FROM users2 WHERE crdb_region = 'us'", "no")
    refuse(us, "INSERT INTO users2 (id, email) VALUES (5000, 'u1')", "23505")


def timeout_ends_the_wait_for_a_home(cluster, us):
    """PATIENT nodes wait far longer, and then give another error."""
    run(us, "SET statement_timeout = '500ms'")
    cluster.nodes[0].process.send_signal(signal.SIGSTOP)
    try:
        for statement in ("SELECT * FROM stock", "UPDATE stock SET n = 1 WHERE id = 1", "SELECT count(*) FROM users"):
            refuse(us, statement, "57014")
    finally:
        cluster.nodes[0].process.send_signal(signal.SIGCONT)
    run(us, "RESET statement_timeout")
    expect(us, "SELECT n FROM stock", [(7,)])


with Cluster(sys.argv[1], 0, OPTIONS) as cluster:
    for region in ("eu", "uk", "us"):
        node = cluster.new_node()
        node.options += ["--region", region]
        node.start()
        node.wait_ready()
    cluster.wait_healthy()
    sessions = [connect(node.port) for node in cluster.nodes]
    for test in (whole_tables, rows_by_region, random_keys, one_winner, conversions, global_tables,
                 no_continuous_views):
        test(*sessions)
    tables_are_restored_alone(cluster, sessions[2])
    timeout_ends_the_wait_for_a_home(cluster, sessions[2])

with Cluster(sys.argv[1]) as cluster:
    session = connect(cluster.port)
    refuse(session, "CREATE TABLE t (id int PRIMARY KEY) LOCALITY REGIONAL BY ROW", "55000")
    refuse(session, "CREATE TABLE t (id int PRIMARY KEY) LOCALITY REGIONAL IN eu", "55000")
