#!/usr/bin/python3
"""Simple queries that differ only in their literals share a plan, and answer as if each had its own."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it compares answers
# test-distributed: no, it counts plans
import random
import sys

import psycopg2
from cluster import Cluster, by_tier

TRANSACTIONS = by_tier(1000, 10000)
SCHEMA = """
    CREATE TYPE mood AS ENUM ('low', 'high'); CREATE DOMAIN positive AS int CHECK (VALUE > 0);
    CREATE TABLE t (id bigint PRIMARY KEY, serial serial, small smallint, name varchar(4) UNIQUE, fixed char(3),
        price numeric(6, 2), ratio float8, at timestamptz(0), span interval minute, mood mood, count positive,
        tags text[], data jsonb, flag bool, bits bit(3));
    CREATE TABLE soft (code int, gone int); CREATE UNIQUE INDEX ON soft (code) WHERE gone = 0"""
NUMBERS = ["0", "1", "2", "3", "-1", "- 2", "007", "2.5", "3.", ".5", "1e1", "40000", "2147483647", "-2147483648",
           "2147483648", "-9223372036854775808", "9223372036854775807", "99999999999999999999", "'2'", "'x'", "NULL"]
STRINGS = ["'a'", "'b'", "''", "'it''s'", "'a\\'", "E'\\n'", "'é'", "'b   '", "'too long'", "'a'\n'b'", "$$a$$", "5"]
# The literals of each column.
VALUES = {"small": NUMBERS, "name": STRINGS, "fixed": STRINGS, "price": NUMBERS, "ratio": NUMBERS, "count": NUMBERS,
          "at": ["'2024-01-02 03:04:05.6'", "'epoch'", "'2024-13-01'", "date '2024-05-06'"], "span": ["'5'", "'6'"],
          "mood": ["'low'", "'high'", "'none'"], "tags": ["'{a,b}'", "'{}'", "'{'"], "flag": ["'t'", "'no'", "1"],
          "data": ["""'{"a": "\\n"}'""", "'[1]'", "'['"], "bits": ["'101'", "'11'", "B'010'"]}
STATEMENTS = ["INSERT INTO t (id, {column}) VALUES ({number}, {value}) RETURNING *",
              "INSERT INTO t (id, {column}) VALUES ({key}, {value}) ON CONFLICT (id) DO UPDATE SET small = 1 - {key}",
              "INSERT INTO t (id, {column}) VALUES ({key} + 5, {value}), ({key}, NULL) ON CONFLICT DO NOTHING",
              "INSERT INTO soft VALUES ({key}, 0) ON CONFLICT (code) WHERE gone = {key} DO NOTHING",
              "UPDATE t SET {column} = {value} WHERE id = {key} RETURNING {column};",
              "UPDATE t SET small = 2*{number} WHERE id={key}",
              "SELECT {column} = {value}, id + {number} AS sum, 0 + {number} FROM t WHERE id = {key} LIMIT 1",
              "SELECT id, small FROM t WHERE id = {number} ORDER BY -{key}",
              "SELECT id FROM t WHERE name = {string} ORDER BY 1",
              "SELECT id FROM t WHERE {column} = {value} ORDER BY 1",
              "SELECT id + {key} FROM t WHERE id = {key} GROUP BY id + 1",
              "SELECT code FROM soft WHERE code = {key} AND gone = {key}",
              "SELECT id, missing FROM t WHERE id = 100 - {number}",
              "DELETE FROM t WHERE id = {number} AND name > {string}::char(1) RETURNING id"]


def connect(port, database):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname=database)
    connection.autocommit = True
    return connection.cursor()


def answer(cursor, sql):
    try:
        cursor.execute(sql)
    except psycopg2.Error as error:
        assert error.pgcode is not None, sql
        return error.pgcode, error.diag.message_primary, error.diag.statement_position
    return cursor.statusmessage, cursor.description and ([column[:2] for column in cursor.description],
                                                         cursor.fetchall())


def check_answers(shared, own):
    """A comment of its own keeps a text from sharing a plan."""
    rng = random.Random(1)
    shared.execute(SCHEMA)
    own.execute(SCHEMA)
    sent = 0
    for number in range(len(STATEMENTS) * len(VALUES)):
        statement, column = STATEMENTS[number % len(STATEMENTS)], list(VALUES)[number // len(STATEMENTS)]
        texts = [statement.format(column=column, value=rng.choice(VALUES[column]), number=rng.choice(NUMBERS),
                                  string=rng.choice(STRINGS), key=rng.randrange(4)) for _ in range(12)]
        for sql in texts:
            sent += 1
            expected, got = answer(own, f"{sql} -- {sent}"), answer(shared, sql)
            assert got == expected, (sql, expected, got)
    assert answer(shared, "SELECT * FROM t ORDER BY id") == answer(own, "SELECT * FROM t ORDER BY id")


def check_changed_type(cursor):
    cursor.execute("CREATE TABLE changed (id int PRIMARY KEY, v text)")
    for change, expected in ("", "05"), ("ALTER v TYPE int USING 0", "5"), ("ALTER v TYPE interval hour USING '0'",
                                                                            "05:00:00"):
        if change:
            cursor.execute(f"ALTER TABLE changed {change}; TRUNCATE changed")
        for key in range(4):
            cursor.execute(f"INSERT INTO changed VALUES ({key}, '05') RETURNING v::text, current_query()")
            assert cursor.fetchall() == [(expected, cursor.query.decode())]


def check_plan_count(node, cursor):
    rng = random.Random(2)
    cursor.execute("""CREATE TABLE account (id int PRIMARY KEY, name text UNIQUE, balance int);
                      CREATE TABLE history (account int, delta int, at timestamp);
                      INSERT INTO account SELECT g, 'n' || g, 0 FROM generate_series(0, 999) g""")
    before, balances = node.metric("cairn_sql_plans_total"), [0] * 1000
    for _ in range(TRANSACTIONS):
        key, delta = rng.randrange(1000), rng.randrange(-5000, 5000)
        balances[key] += delta
        cursor.execute("BEGIN")
        cursor.execute(f"UPDATE account SET balance = balance + {delta} WHERE id = {key};")
        cursor.execute(f"SELECT balance FROM account WHERE name = 'n{key}';")
        assert cursor.fetchall() == [(balances[key],)]
        cursor.execute(f"INSERT INTO history VALUES ({key}, {delta}, CURRENT_TIMESTAMP);")
        cursor.execute("COMMIT")
    plans = node.metric("cairn_sql_plans_total") - before
    print(f"{TRANSACTIONS} transactions: {plans} plans")
    assert plans < 100, plans
    cursor.execute("SELECT sum(delta) FROM history")
    assert cursor.fetchall() == [(sum(balances),)]


def main():
    with Cluster(sys.argv[1], aged=False) as cluster:  # it reads the node's counter
        node, cursor = cluster.nodes[0], connect(cluster.port, "cairn")
        cursor.execute("CREATE DATABASE own")
        check_answers(cursor, connect(cluster.port, "own"))
        check_changed_type(cursor)
        check_plan_count(node, cursor)


if __name__ == "__main__":
    main()
