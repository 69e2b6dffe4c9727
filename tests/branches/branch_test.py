#!/usr/bin/python3
"""A branch has all models as of one moment, works as its parent does, and never acts on it."""
# SPDX-License-Identifier: Apache-2.0
import json
import random
import sys
from pathlib import Path

import psycopg2
import pymongo
import redis
from cluster import Cluster, wait_until
from statements import connect, fails, run

sys.path += [str(Path(__file__).resolve().parents[1] / area) for area in ("backup", "kafka")]
from backup_client import cairn, keys_client, next_second, put_file, refused, request, time_text  # noqa: E402
from kafka_client import Connection  # noqa: E402

LARGE = random.Random(1).randbytes(300_000)
SOURCES = ["--database", "shop", "--mongo-database", "shop", "--table", "default,ranked", "--bucket", "uploads"]
SCHEMA = """
CREATE TABLE orders (id serial PRIMARY KEY, total int, note text);
CREATE INDEX ON orders (total);
CREATE TABLE lines (id int PRIMARY KEY, n int) WITH (partitions = 2);
CREATE TABLE beside (id int PRIMARY KEY) WITH (colocate_with = 'lines');
CREATE TABLE old (n int);
INSERT INTO lines SELECT generate_series(1, 3000), 1;
INSERT INTO beside VALUES (1);
SELECT lo_from_bytea(7, 'first'), lo_put(7, 1500000, 'last');
INSERT INTO old VALUES (1), (1);
CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    PERFORM cairn.set_key('default', 'last', NEW.id), cairn.put_file('/uploads/last', NEW.id),
        cairn.insert_document('shop', 'orders', jsonb_build_object('_id', NEW.id)), cairn.produce('orders', 1, NEW.id);
    RETURN NEW;
END $$;
CREATE TRIGGER announce AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION announce();
INSERT INTO orders (total, note) VALUES (10, repeat(md5('long'), 9000)), (20, NULL)"""
VIEWS = {"revenue": "WITH (continuous, topic = 'revenue') AS SELECT sum(total) FROM orders",
         "documents": "WITH (continuous) AS SELECT count(*) FROM cairn.documents('shop', 'orders')",
         "events": "WITH (continuous) AS SELECT count(*) FROM read_topic('orders') AS t (_value text)"}


def branch(*words):
    return cairn(node, "branch", *words)


def await_views(connection, *figures):
    query = "SELECT " + ", ".join(f"(TABLE {name})" for name in VIEWS)
    wait_until(lambda: run(connection, query) == [figures], f"the views have {figures}")


def last_order(suffix):
    """As each model has it."""
    return {run(connect(node.port, f"shop{suffix}"), "SELECT max(id) FROM orders")[0][0],
            int(keys_client(node, f"default{suffix}").get("last")),
            int(request(node, "GET", f"/uploads{suffix.replace('_', '-')}/last")[1]),
            max(mongo[f"shop{suffix}"].orders.distinct("_id"))}


def fill_parent():
    kafka.create("orders")
    put_file(node, "/uploads", None)
    put_file(node, "/uploads/large", LARGE)
    cairn(node, "table", "create", "ranked", "--partitioning", "range", "--retention", "1h")
    keys_client(node, "ranked").zadd("scores", {f"player {n}": n for n in range(5000)})
    keys_client(node).set("session", "open", ex=3600)
    keys_client(node).xadd("jobs", {"n": 1})
    keys_client(node).xgroup_create("jobs", "workers", "0")
    keys_client(node).xreadgroup("workers", "first", {"jobs": ">"})
    mongo.shop.carts.create_index("owner", unique=True)
    mongo.shop.carts.insert_many({"_id": n, "owner": n} for n in range(100))
    run(shop, SCHEMA)
    for name, definition in VIEWS.items():
        run(shop, f"CREATE MATERIALIZED VIEW {name} {definition}")
    run(shop, "CREATE SUBSCRIPTION feed CONNECTION 'host=127.0.0.1 port=1 user=u dbname=d password=secret' "
              "PUBLICATION p WITH (connect = false)")
    run(shop, "ALTER DATABASE shop SET lock_timeout = '77s'")
    run(shop, "CREATE TEMPORARY TABLE scratch AS SELECT 1")
    await_views(shop, 30, 2, 2)


def check_copy():
    made = json.loads(branch("create", "one", *SOURCES, "--topic", "orders,revenue", "--json"))["branches"][0]
    address = {(part["kind"], part["source"]): part["address"] for part in made["parts"]}
    copy = psycopg2.connect(address["database", "shop"], user="cairn")
    assert run(copy, "TABLE orders ORDER BY 1") == run(shop, "TABLE orders ORDER BY 1")
    assert run(copy, "SELECT count(*), count(beside) FROM lines LEFT JOIN beside USING (id)") == [(3000, 1)]
    assert run(copy, "SELECT count(*) FROM pg_class WHERE relname = 'scratch'") == [(0,)]
    assert run(copy, "SELECT lo_get(7, 1500000, 9) = 'last'") == [(True,)]
    assert run(copy, "SHOW lock_timeout") == [("77s",)]
    assert run(copy, "SELECT subenabled, subslotname, subconninfo ~ 'password' FROM pg_subscription") == [
        (False, None, False)]
    copy.close()
    assert redis.from_url(address["key-value table", "default"]).ttl("session") > 3000
    assert keys_client(node, "ranked_one").zrank("scores", "player 4000") == 4000
    carts = pymongo.MongoClient(address["MongoDB database", "shop"]).get_default_database().carts
    assert carts.find_one({"owner": 7}) == {"_id": 7, "owner": 7} and carts.index_information()["owner_1"]["unique"]
    assert request(node, "GET", "/uploads-one/large")[1] == LARGE
    assert branch("diff", "one") == "The branch does not differ from its parent.\n"
    cairn(node, "check", "--database", "shop_one")


def check_isolation():
    one = connect(node.port, "shop_one")
    [(order,)] = run(one, "INSERT INTO orders (total) VALUES (5) RETURNING id")
    assert order > 2 and last_order("_one") == {order} and last_order("") == {2}
    assert (len(kafka.read("orders")), len(kafka.read("orders_one"))) == (2, 1)
    await_views(one, 35, 3, 3)
    assert kafka.read("revenue_one") == []
    run(one, "ALTER MATERIALIZED VIEW revenue SET (sinks = on)")
    wait_until(lambda: any(b"35" in record.value for record in kafka.read("revenue_one")), "the sink writes")
    await_views(shop, 30, 2, 2)

    branch("create", "two", "--database", "shop_one", "--table", "default_one")
    two = connect(node.port, "shop_one_two")
    run(two, "SELECT cairn.set_key('default', 'last', 0)")
    assert keys_client(node, "default_one_two").get("last") == b"0" and last_order("_one") == {order}
    assert run(two, "SELECT line::int FROM read_text('/uploads/last')") == [(order,)]
    for statement in ("INSERT INTO orders (total) VALUES (1)", "COPY old TO '/uploads/old.csv'",
                      "SELECT cairn.delete_file('/uploads-one/last')", "SELECT cairn.delete_key('ranked', 'scores')",
                      "SELECT cairn.delete_document('shop', 'orders', '{}')", "SELECT cairn.produce('orders', 1, 1)",
                      "SELECT cairn.commit_offset('g', 'orders', 0, 0, 1)",
                      "ALTER MATERIALIZED VIEW revenue SET (sinks = on)"):
        assert fails(two, statement) == "42501", statement
    assert fails(two, "SELECT cairn.drop_branch('two')") == "55006"
    branch("drop", "two")
    moved = request(node, "PUT", "/webhdfs/v1/uploads-one/large?op=RENAME&destination=/uploads/twice")
    assert b"shares the content" in moved[1], moved


def check_diff_and_reset():
    run(connect(node.port, "shop_one"), """
        ALTER TABLE lines ALTER n TYPE bigint, ADD colour text DEFAULT 'red'; DROP TABLE old;
        CREATE PUBLICATION feed FOR TABLE beside WHERE (id > 0); CREATE COLLATION bytes (locale = 'C');
        CREATE TABLE spread (id int PRIMARY KEY) WITH (partitions = 2); SELECT lo_put(7, 1500000, 'L');
        UPDATE lines SET n = 2 WHERE id <= 1200; DELETE FROM lines WHERE id = 3000""")
    mongo.shop_one.carts.delete_many({"owner": {"$lt": 4}})
    keys_client(node, "ranked_one").zadd("scores", {"player 4999": 1})
    printed = [" ".join(line.split()) for line in branch("diff", "one").splitlines()]
    for line in ("- table public.old", "- column public.lines.n: integer", "+ column public.lines.n: bigint",
                 "+ publication feed: insert, update, delete, truncate", "+ collation public.bytes: C",
                 "+ table public.beside in publication feed: id WHERE (id > 0)",
                 "+ placement of public.spread: partitioning=hash, partitions=2, key=id", "0 1 0 large objects of shop",
                 "0 1,200 1 table public.lines", "0 0 2 table public.old", "1 0 0 table public.orders",
                 "0 0 4 collection shop.carts", "0 1 0 key-value table ranked", "0 1 0 bucket uploads"):
        assert line in printed, (line, printed)
    refused('beyond the retention of key-value table "default"', node, "branch", "reset", "one", "--at", start)
    assert mongo.shop_one.carts.count_documents({}) == 96
    assert f"{node.address}/15" in branch("reset", "one")
    assert last_order("_one") == {2} and mongo.shop_one.carts.count_documents({}) == 100


def check_past():
    cairn(node, "table", "alter", "default", "--retention", "1h")
    branch("create", "brief", "--table", "default", "--expires-in", "1s")
    run(shop, "UPDATE orders SET total = 40 WHERE id = 1")  # so shortly before that the view has rarely seen it
    [(_, moment)] = run(shop, "SELECT pg_sleep(0.01), clock_timestamp()::text")
    run(shop, "INSERT INTO orders (total) VALUES (1); DROP TABLE beside; TRUNCATE lines")
    assert request(node, "DELETE", "/uploads/large")[0] == 204
    mongo.shop.carts.drop()
    branch("drop", "one")
    put_file(node, "/later", None)
    refused("did not exist at that time", node, "branch", "create", "past", "--bucket", "later", "--at", moment)
    branch("create", "past", *SOURCES, "--at", moment)
    past = connect(node.port, "shop_past")
    assert last_order("_past") == {2} and mongo.shop_past.carts.count_documents({}) == 100
    assert run(past, "SELECT count(*), count(beside) FROM lines LEFT JOIN beside USING (id)") == [(3000, 1)]
    assert request(node, "GET", "/uploads-past/large")[1] == LARGE
    wait_until(lambda: run(past, "TABLE revenue") == [(60,)], "the view catches up")
    assert "public.lines" in branch("diff", "past")
    assert "public.lines" not in branch("diff", "past", "--since-branching")
    for source in ("--table default_past", "--database shop_past", "--bucket uploads-past"):
        refused("did not exist at that time", node, "branch", "create", "early", *source.split(), "--at", moment)
    wait_until(lambda: "brief" not in branch("list"), "the branch expires")


def check_refusals():
    cairn(node, "table", "create", "many", "--replication", "multi")
    mongo.cairn_taken.c.insert_one({})
    for text, words in {'branch "past" already exists': "create past", "lowercase letters": "create A",
                        '"cairn_taken" already exists': "create taken", "recent past": "create a --at 2999-01-01",
                        "multi-master": "create a --table default,many", "named twice": "create a --table many,many",
                        "'none' does not exist": "create a --bucket uploads,none", '"a" does not exist': "drop a",
                        "as in --at -5m": "create a --at 5m",
                        "no collections": "create a --bucket uploads --mongo-database none"}.items():
        refused(text, node, "branch", *words.split())
    assert "given twice" in cairn(node, "branch", "create", "a", "--table", "a", "--table", "b", code=2)
    assert "takes no --at" in cairn(node, "branch", "diff", "a", "--at", "-1s", code=2)
    assert fails(connect(node.port), "BEGIN; SELECT cairn.create_branch('a')") == "25001"
    branch("drop", "a", "--if-exists")


def check_template_and_drop():
    run(shop, "CREATE DATABASE cloned TEMPLATE shop_past")
    assert run(connect(node.port, "cloned"), "SELECT count(*), (TABLE revenue) FROM lines") == [(3000, 60)]
    cairn(node, "table", "drop", "ranked_past", "--force", "--yes")
    cairn(node, "table", "create", "ranked_past")
    branch("drop", "past")
    assert branch("list") == "There are no branches.\n"
    assert run(shop, "SELECT name FROM cairn.tables WHERE name ~ '^[a-z]+_'") == [("ranked_past",)]
    assert run(shop, "SELECT datname FROM pg_database WHERE datname ~ '^shop_'") == []
    assert run(shop, "SELECT name FROM cairn.holds WHERE name ~ 'branch'") == []
    assert b"uploads-" not in request(node, "GET", "/webhdfs/v1/?op=LISTSTATUS")[1]
    assert [name for name in mongo.list_database_names() if name.startswith("shop")] == ["shop"]


with Cluster(sys.argv[1], 3) as cluster:
    node = cluster.nodes[2]
    run(connect(node.port), "CREATE DATABASE shop")
    shop, kafka, mongo = connect(node.port, "shop"), Connection(node.port), pymongo.MongoClient(node.address)
    fill_parent()
    run(shop, "SELECT cairn.set_retention('1h'), cairn.set_collection_retention('1h'),"
              "cairn.set_bucket_retention('uploads', '1h')")
    start = time_text(next_second())
    check_copy()
    check_isolation()
    check_diff_and_reset()
    check_past()
    check_refusals()
    check_template_and_drop()
