#!/usr/bin/python3
"""Mistakes are undone on three nodes, as docs/guides/undo.md says."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
import time

import psycopg2
import pymongo
from cluster import Cluster, wait_until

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
CREATE TABLE beside (k int PRIMARY KEY) WITH (partitioning = 'hash', colocate_with = 'spread');
CREATE INDEX ON spread (v);
INSERT INTO spread SELECT i, i FROM generate_series(1, 100) i;
INSERT INTO beside SELECT k FROM spread;
CREATE TABLE parted (k serial PRIMARY KEY, customer int REFERENCES customers) PARTITION BY RANGE (k);
CREATE TABLE parted_low PARTITION OF parted FOR VALUES FROM (0) TO (3000) PARTITION BY HASH (k);
CREATE TABLE parted_lowest PARTITION OF parted_low FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE TABLE parted_rest PARTITION OF parted DEFAULT;
INSERT INTO parted (customer) SELECT 1 FROM generate_series(1, 5000);
"""
ORDERS = "SELECT * FROM shop.orders ORDER BY id"
DEFINITION = """SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'shop.orders'::regclass
                UNION ALL SELECT policyname, qual FROM pg_policies ORDER BY 1"""


def connect(port, database="cairn"):
    connection = psycopg2.connect(host="127.0.0.1", port=port, user="cairn", dbname=database)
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


def check_a_parent(sql):
    """It has the children that it had then, each once, wherever their columns are."""
    run(sql, "CREATE TABLE parent (a int, b text); CREATE TABLE empty () INHERITS (parent);"
             "CREATE TABLE turned (c int, b text, a int); ALTER TABLE turned INHERIT parent;"
             "CREATE TABLE twice () INHERITS (empty, turned); INSERT INTO parent VALUES (1, 'p');"
             "INSERT INTO turned VALUES (0, 't', 2); INSERT INTO twice VALUES (3, 'w')")
    then = run(sql, "SELECT clock_timestamp()::text")[0][0]
    run(sql, "DELETE FROM parent; DROP TABLE twice; CREATE TABLE newer () INHERITS (parent)")
    assert run(sql, f"SELECT * FROM cairn.past(NULL::parent, '{then}') ORDER BY a") == [(1, "p"), (2, "t"), (3, "w")]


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


CASCADED = """
CREATE TABLE kind (id serial PRIMARY KEY, name text UNIQUE); INSERT INTO kind (name) VALUES ('a'), ('b');
CREATE TABLE twin (id int PRIMARY KEY);
CREATE FUNCTION is_kind(n int) RETURNS bool LANGUAGE sql RETURN EXISTS (SELECT FROM kind WHERE id = n);
CREATE FUNCTION kinds() RETURNS SETOF kind LANGUAGE sql AS 'TABLE kind';
CREATE TABLE thing (spare int, id int DEFAULT nextval('kind_id_seq'), kind int REFERENCES kind ON DELETE CASCADE,
                    second int CHECK (second IS NULL OR is_kind(second)));
CREATE POLICY known ON thing AS RESTRICTIVE USING (kind IN (SELECT id FROM kind));
CREATE TABLE piece (k int, name text REFERENCES kind (name)) PARTITION BY LIST (k);
CREATE TABLE piece_1 PARTITION OF piece FOR VALUES IN (1);
CREATE VIEW named AS SELECT name FROM kind; CREATE VIEW counted AS SELECT count(*) FROM named, kinds();
CREATE MATERIALIZED VIEW frozen AS TABLE named; CREATE UNIQUE INDEX ON frozen (name);
CREATE VIEW pairs AS SELECT id FROM kind JOIN twin USING (id); CREATE VIEW replaced AS TABLE kind;
INSERT INTO thing (kind) VALUES (1), (2); INSERT INTO kind (name) VALUES ('c')"""
DEPENDENTS = """SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint
                    WHERE conrelid::regclass::text IN ('thing', 'piece', 'piece_1')
                UNION ALL SELECT policyname, qual FROM pg_policies WHERE tablename = 'thing'
                UNION ALL SELECT viewname, definition FROM pg_views WHERE viewname IN ('named', 'counted', 'pairs')
                UNION ALL SELECT indexname, indexdef FROM pg_indexes WHERE tablename = 'frozen'
                UNION ALL SELECT column_name, column_default FROM information_schema.columns
                    WHERE table_name = 'thing' AND column_default IS NOT NULL ORDER BY 1, 2"""


def check_a_cascade(sql):
    run(sql, CASCADED)
    dependents = run(sql, DEPENDENTS)
    run(sql, "DROP TABLE kind, twin CASCADE")
    run(sql, "ALTER TABLE thing DROP spare; INSERT INTO thing (kind) VALUES (99); CREATE VIEW replaced AS SELECT 7;"
             "CREATE TABLE piece_2 PARTITION OF piece FOR VALUES IN (2)")
    assert fails(sql, "CALL cairn.undo('kind')") == "23503"
    run(sql, "DELETE FROM thing WHERE kind = 99; ALTER TABLE thing RENAME second TO third")
    assert fails(sql, "CALL cairn.undo('kind')") == "55000"
    run(sql, "ALTER TABLE thing RENAME third TO second")
    sql.notices.clear()
    run(sql, "CALL cairn.undo('kind')")
    assert sorted(notice.split()[2] for notice in sql.notices) == ["pairs", "replaced"], sql.notices
    run(sql, "CALL cairn.undo('twin')")
    assert run(sql, DEPENDENTS) == dependents
    assert run(sql, "SELECT (TABLE counted), (SELECT count(*) FROM frozen), (TABLE replaced)") == [(9, 2, 7)]
    for orphan in "thing (kind) VALUES (99)", "piece VALUES (1, 'z')", "piece VALUES (2, 'z')":
        assert fails(sql, f"INSERT INTO {orphan}") == "23503", orphan
    run(sql, "DELETE FROM kind WHERE id = 1; REFRESH MATERIALIZED VIEW frozen")
    assert run(sql, "SELECT kind FROM thing") == [(2,)]
    assert fails(sql, "DROP TABLE kind") == "2BP01"
    for drops in ["DROP TABLE piece, kind CASCADE"], ["DROP TABLE piece", "DROP TABLE kind CASCADE"]:
        for drop in drops:
            run(sql, drop)
        assert fails(sql, "CALL cairn.undo('piece')") == (None if len(drops) == 1 else "55000")
        for name in ["kind", "piece"][:len(drops)]:
            run(sql, f"CALL cairn.undo('{name}')")
        assert fails(sql, "INSERT INTO piece VALUES (2, 'z')") == "23503", drops


def check_a_cached_table(sql):
    run(sql, "CREATE TABLE cached WITH (cache) AS SELECT generate_series(1, 100) AS n")
    assert run(sql, "SELECT sum(n) FROM cached") == [(5050,)]
    run(sql, "DROP TABLE cached")
    run(sql, "CALL cairn.undo('cached')")
    assert run(sql, "SELECT reloptions FROM pg_class WHERE relname = 'cached'") == [(["cache=true"],)]
    assert run(sql, "SELECT sum(n) FROM cached") == [(5050,)]
    run(sql, "DELETE FROM cached WHERE n = 50")
    assert run(sql, "SELECT sum(n) FROM cached") == [(5000,)]


def check_a_truncation(sql):
    run(sql, "INSERT INTO log (line) VALUES ('new')")
    assert fails(sql, "CALL cairn.undo('log')") == "55000"
    run(sql, "DELETE FROM log; CALL cairn.undo('log'); INSERT INTO log (line) VALUES ('c')")
    rows = run(sql, "SELECT * FROM log ORDER BY n")
    assert rows[:3] == [(1, "a"), (2, "b"), (3, "b")] and rows[3][0] > 3, rows
    [(last,)] = run(sql, "INSERT INTO log (line) VALUES ('d') RETURNING n")
    run(sql, "TRUNCATE log RESTART IDENTITY")
    run(sql, "CALL cairn.undo('log')")
    assert run(sql, "INSERT INTO log (line) VALUES ('e') RETURNING n") == [(last + 1,)]


def check_partitions(sql):
    def check_rows():
        assert run(sql, "SELECT tableoid::regclass::text, count(*) FROM parted GROUP BY 1 ORDER BY 1") == [
            ("parted_lowest", 2999), ("parted_rest", 2001)]
        assert run(sql, "SELECT * FROM cairn.check_table('parted')") == []

    assert fails(sql, "CALL cairn.undo('parted_rest')") == "55000"
    for mistake, name in ((None, "parted"), ("DROP TABLE parted_low", "parted_low"),
                          ("TRUNCATE parted RESTART IDENTITY", "parted"), ("TRUNCATE parted_rest", "parted_rest")):
        if mistake:
            run(sql, mistake)
        run(sql, f"CALL cairn.undo('{name}')")
        check_rows()
    assert run(sql, "INSERT INTO parted (customer) VALUES (2) RETURNING k > 5000") == [(True,)]
    assert fails(sql, "INSERT INTO parted (customer) VALUES (3)") == "23503"
    run(sql, "TRUNCATE parted_rest")
    run(sql, "CREATE TABLE parted_high PARTITION OF parted FOR VALUES FROM (3000) TO (4000)")
    assert fails(sql, "CALL cairn.undo('parted_rest')") == "55000"

    run(sql, "CALL cairn.undo('beside'); CALL cairn.undo('spread')")
    assert run(sql, "SELECT count(*) FROM spread JOIN beside USING (k) WHERE v > 50") == [(50,)]
    assert run(sql, "SELECT * FROM cairn.check_table('spread')") == []
    assert "colocate_with" in str(run(sql, "SELECT options FROM cairn.placements"))


def collections(port):
    return pymongo.MongoClient("127.0.0.1", port, directConnection=True)


def contents(collection):
    return list(collection.find()), collection.index_information(), collection.options()


def check_collections(sql, port, carts):
    store = collections(port).store
    assert undo(port, "store").stdout == "store.carts is back.\nstore.events is back.\n"
    assert contents(store.carts) == carts and store.carts.count_documents({"tags": 7}) == 1
    assert run(sql, "SELECT * FROM cairn.check_collection('store', 'carts')") == []
    store.events.insert_one({"_id": 0})
    assert [event["_id"] for event in store.events.find()] == [8, 0]
    assert "already exists" in undo(port, "store.carts").stderr
    store.events.aggregate([{"$limit": 1}, {"$out": "carts"}])
    stream = collections(port).other.watch(max_await_time_ms=100)
    assert undo(port, "store.carts", "--as", "other.carts").stdout == "store.carts is back as other.carts.\n"
    assert run(sql, "SELECT * FROM cairn.check_collection('other', 'carts')") == []
    collections(port).other.last.insert_one({})
    followed = []
    while (event := wait_until(stream.try_next, "an event comes"))["ns"]["coll"] == "carts":
        followed.append(event["fullDocument"])
    assert sorted(followed, key=lambda cart: cart["_id"]) == carts[0], "a change stream shows what is back"
    assert contents(collections(port).other.carts) == carts
    for arguments, code in (("'store.none'", "42P01"), ("'store'", "42602"), ("'store.carts', 'a b.c'", "22023")):
        assert fails(sql, f"SELECT cairn.undo_collection({arguments})") == code, arguments


def check_a_database(sql, port, still_open):
    assert fails(still_open, "INSERT INTO kept VALUES (1)") in ("57P01", None) and still_open.closed
    run(sql, "CREATE DATABASE archive")
    assert "already exists" in undo(port, "archive").stderr
    assert undo(port, "archive", "--as", "old").stdout == "archive is back as old.\n"
    assert run(connect(port, "old"), "SELECT *, current_setting('timezone') FROM kept") == [(1, "Japan")]
    assert fails(sql, "SELECT cairn.undo_database('archive', 'older')") == "3D000"
    assert fails(sql, "SELECT cairn.undo_database('archive', '')") == "42602"
    assert undo(port, "--kind", "view").returncode == 2 and undo(port, "nothing").returncode == 1


def check_refusals(sql):
    assert fails(sql, "CALL cairn.undo('customers')") == "42P01"
    assert fails(sql, "CALL cairn.undo(1)") == fails(sql, "CALL cairn.undo()") == "42883"
    assert fails(sql, "SELECT cairn.set_retention('-1s')") == "22023"
    assert fails(sql, "SELECT cairn.set_retention('1 year')") == "22023"
    run(sql, "DROP TABLE later")
    run(sql, "CREATE TABLE later ()")
    assert fails(sql, "CALL cairn.undo('later')") == "42P07"


def check_a_new_cluster():
    """Its first drops come before it has made its default retention."""
    with Cluster(sys.argv[1], aged=False) as cluster:
        sql = connect(cluster.port)
        run(sql, "CREATE DATABASE early")
        run(connect(cluster.port, "early"), "CREATE EXTENSION pg_cron; CREATE TABLE t (k int PRIMARY KEY)")
        run(connect(cluster.port, "early"), "CREATE MATERIALIZED VIEW total WITH (continuous) AS SELECT sum(k) FROM t")
        for statement in ("CREATE TABLE first AS SELECT 1 AS k", "DROP DATABASE early (FORCE)",
                          "DROP TABLE first", "SELECT cairn.undo_database('early')", "CALL cairn.undo('first')"):
            run(sql, statement)
        assert run(sql, "TABLE first") == run(connect(cluster.port, "early"), "SELECT 1") == [(1,)]
        assert all(stopped in "".join(sql.notices) for stopped in ('view "total"', "cairn.start_schedules()"))


def main():
    check_a_new_cluster()
    with Cluster(sys.argv[1], 3) as cluster:
        sql = connect(cluster.nodes[0].port)
        wait_until(lambda: run(sql, "SELECT state FROM cairn.holds") == [("active",)], "the retention has begun")
        run(sql, "CREATE DATABASE archive")
        run(sql, "ALTER DATABASE archive SET timezone = 'Japan'")
        still_open = connect(cluster.port, "archive")
        run(still_open, "CREATE TABLE kept (k int PRIMARY KEY) WITH (partitioning = 'hash', partitions = 1)")
        run(still_open, "INSERT INTO kept VALUES (1)")
        store = collections(cluster.port).store
        store.carts.create_index("tags", unique=True)
        store.carts.insert_many({"tags": [n, -n], "text": "x" * (n == 5) * 2_000_000} for n in range(1, 2500))
        store.create_collection("events", capped=True, size=4096, max=2).insert_many([{"_id": 9}, {"_id": 8}])
        carts = contents(store.carts)
        for statement in SETUP.split(";\n")[:-1]:
            run(sql, statement)
        orders, definition = run(sql, ORDERS), run(sql, DEFINITION)
        time.sleep(0.1)
        (before,), = run(sql, "SELECT clock_timestamp()::text")
        time.sleep(0.1)
        for mistake in ("UPDATE prices SET price = 0", "ALTER TABLE prices DROP old, ADD new int",
                        "DROP SCHEMA shop CASCADE", "TRUNCATE log RESTART IDENTITY", "DROP TABLE spread, beside",
                        "DROP TABLE parted", "CREATE TABLE later (k int)", "DROP DATABASE archive (FORCE)"):
            run(sql, mistake)
        store.client.drop_database("store")
        run(sql, "SELECT cairn.set_retention('1 day'), cairn.set_retention('30 minutes')")  # it keeps what is there
        assert run(sql, "SELECT retention::text FROM cairn.holds ORDER BY 1") == [("00:30:00",), ("01:00:00",)]
        time.sleep(25)  # longer than history is kept without a retention
        cluster.nodes[0].kill()
        port = cluster.nodes[1].port
        sql = connect(port)
        listed = [" ".join(line.split()[2:]) for line in undo(port).stdout.splitlines()[1:]]
        dropped = "parted", "parted_low", "parted_lowest", "parted_rest", "spread", "beside"
        assert listed == ["collection dropDatabase store.carts", "collection dropDatabase store.events",
                          "database DROP archive", *(f"table DROP public.{name}" for name in dropped),
                          "table TRUNCATE public.log", "table DROP shop.orders"], listed
        check_reading(sql, before, orders)
        check_an_update(sql, before)
        check_a_drop(sql, port, orders, definition)
        check_a_cached_table(sql)
        check_a_truncation(sql)
        check_partitions(sql)
        check_collections(sql, port, carts)
        check_a_database(sql, port, still_open)
        check_refusals(sql)
        check_a_parent(sql)
        check_a_cascade(sql)
        run(connect(port, "old"), "SELECT cairn.set_retention('1 second')")
        run(sql, "DROP DATABASE old")
        run(sql, "SELECT cairn.set_retention('0'), cairn.set_retention('0'), cairn.set_retention('1 second')")
        wait_until(lambda: fails(sql, f"SELECT * FROM cairn.past(NULL::log, '{before}')") == "72000", "history goes")
        wait_until(lambda: run(sql, "TABLE pg_db_role_setting") == [], "a dropped database's settings go")


main()
