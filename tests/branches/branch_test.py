#!/usr/bin/python3
"""The branch of the default project has all models as of one moment, works as its parent does, and never acts on it."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import random
import subprocess
import sys
from pathlib import Path

import pymongo
from cluster import Cluster, wait_until
from projects import Project
from statements import connect, fails, run

sys.path += [str(Path(__file__).resolve().parents[1] / area) for area in ("backup", "kafka")]
from backup_client import cairn, keys_client, next_second, put_file, refused, request, time_text  # noqa: E402
from kafka_client import Connection  # noqa: E402

LARGE = random.Random(1).randbytes(300_000)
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


def create(name, *options):
    return Project.from_answer(json.loads(branch("create", name, "--json", *options)))


def sql_of(project):
    return connect(node.port, "shop", **project.login) if project else shop


def keys_of(project, table=None):
    return keys_client(node, table, **({"username": project.user, "password": project.password} if project else {}))


def documents_of(project):
    return pymongo.MongoClient(node.address, username=project.user, password=project.password) if project else mongo


def file_of(project, path):
    return request(node, "GET", path, login=project and f"{project.user}:{project.password}")[1]


def last_order(project=None):
    """As each model has it."""
    sql = sql_of(project)
    return {run(sql, "SELECT max(id) FROM orders")[0][0], int(keys_of(project).get("last")),
            int(file_of(project, "/uploads/last")), max(documents_of(project).shop.orders.distinct("_id")),
            run(sql, "SELECT max(_value) FROM read_topic('orders') AS t (_value int)")[0][0]}


def check_first_use():
    """A new cluster with default settings, by the printed variables alone. Its unused table needs no retention."""
    run(shop, "SELECT cairn.set_retention('1h'); CREATE TABLE notes AS SELECT 'early' AS note")
    [(_, moment)] = run(shop, "SELECT pg_sleep(0.01), clock_timestamp()::text")
    run(shop, "DROP TABLE notes")
    printed = branch("create", "first", "--at", moment).splitlines()
    variables = dict(line.split("=", 1) for line in printed if "=" in line and not line.startswith("#"))
    for program in ["psql", "-d", "shop", "-Xc"], [node.binary, "sql", "--database", "shop"]:
        assert "early" in subprocess.check_output([*program, "TABLE notes"], env=os.environ | variables, text=True)
    assert "first (ready) of project default" in branch("list")
    branch("drop", "first")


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
    one = create("one")
    copy = sql_of(one)
    assert run(copy, "TABLE orders ORDER BY 1") == run(shop, "TABLE orders ORDER BY 1")
    assert run(copy, "SELECT count(*), count(beside) FROM lines LEFT JOIN beside USING (id)") == [(3000, 1)]
    assert run(copy, "SELECT count(*) FROM pg_class WHERE relname = 'scratch'") == [(0,)]
    assert run(copy, "SELECT lo_get(7, 1500000, 9) = 'last'") == [(True,)]
    assert run(copy, "SHOW lock_timeout") == [("77s",)]
    assert run(copy, "SELECT subenabled, subslotname, subconninfo ~ 'password' FROM pg_subscription") == [
        (False, None, False)]
    assert keys_of(one).ttl("session") > 3000 and keys_of(one, "ranked").zrank("scores", "player 4000") == 4000
    carts = documents_of(one).shop.carts
    assert carts.find_one({"owner": 7}) == {"_id": 7, "owner": 7} and carts.index_information()["owner_1"]["unique"]
    assert file_of(one, "/uploads/large") == LARGE and last_order(one) == {2}
    assert (printed := branch("diff", "one")) == "The branch does not differ from its parent.\n", printed
    cairn(node, "check", CAIRN_USER=one.user, CAIRN_PASSWORD=one.password)
    return one


def check_isolation(one):
    [(order,)] = run(sql_of(one), "INSERT INTO orders (total) VALUES (5) RETURNING id")
    assert order > 2 and last_order(one) == {order} and last_order() == {2}
    await_views(sql_of(one), 35, 3, 3)
    await_views(shop, 30, 2, 2)
    assert not any(b"35" in record.value for record in kafka.read("revenue"))
    with keys_client(node).pubsub() as subscriber:
        subscriber.subscribe("news")
        wait_until(subscriber.get_message, "the parent has subscribed")
        assert (keys_of(one).publish("news", "branch"), keys_of(None).publish("news", "parent")) == (0, 1)


def check_diff_and_reset(one):
    run(sql_of(one), """
        ALTER TABLE lines ALTER n TYPE bigint, ADD colour text DEFAULT 'red'; DROP TABLE old;
        CREATE PUBLICATION feed FOR TABLE beside WHERE (id > 0); CREATE COLLATION bytes (locale = 'C');
        CREATE TABLE spread (id int PRIMARY KEY) WITH (partitions = 2); SELECT lo_put(7, 1500000, 'L');
        UPDATE lines SET n = 2 WHERE id <= 1200; DELETE FROM lines WHERE id = 3000""")
    run(sql_of(one), "CREATE DATABASE added")
    documents_of(one).shop.carts.delete_many({"owner": {"$lt": 4}})
    documents_of(one).other.notes.insert_one({})
    keys_of(one, "ranked").zadd("scores", {"player 4999": 1})
    printed = [" ".join(line.split()) for line in branch("diff", "one").splitlines()]
    for line in ("- table public.old", "- column public.lines.n: integer", "+ column public.lines.n: bigint",
                 "+ publication feed: insert, update, delete, truncate", "+ collation public.bytes: C",
                 "+ table public.beside in publication feed: id WHERE (id > 0)", "+ database added",
                 "+ placement of public.spread: partitioning=hash, partitions=2, key=id", "0 1 0 large objects of shop",
                 "0 1,200 1 table public.lines of shop", "0 0 2 table public.old of shop",
                 "1 0 0 table public.orders of shop", "0 0 4 collection shop.carts", "+ collection other.notes",
                 "0 1 0 key-value table ranked", "0 1 0 bucket uploads", "1 0 0 topic orders"):
        assert line in printed, (line, printed)
    assert "key-value table default is not compared" in branch("diff", "one", "--since-branching")
    refused('beyond the retention of key-value table "default"', node, "branch", "reset", "one", "--at", start)
    assert documents_of(one).shop.carts.count_documents({}) == 96
    cairn(node, "branch", "create", "child", CAIRN_USER=one.user, CAIRN_PASSWORD=one.password)
    branch("reset", "one")
    assert last_order(one) == {2} and documents_of(one).shop.carts.count_documents({}) == 100
    projects = json.loads(node.http("GET", "/api/projects")[1])["projects"]
    assert [each.get("branch_of") for each in projects if each["name"] == "child"] == ["one"]
    branch("drop", "child")


def check_past():
    cairn(node, "table", "alter", "default", "--retention", "1h")
    branch("create", "brief", "--expires-in", "1s")
    run(shop, "UPDATE orders SET total = 40 WHERE id = 1")  # so shortly before that the view has rarely seen it
    [(_, moment)] = run(shop, "SELECT pg_sleep(0.01), clock_timestamp()::text")
    run(shop, "INSERT INTO orders (total) VALUES (1); DROP TABLE beside; TRUNCATE lines")
    assert request(node, "DELETE", "/uploads/large")[0] == 204
    mongo.shop.carts.drop()
    branch("drop", "one")
    past = create("past", "--at", moment)
    assert last_order(past) == {2} and documents_of(past).shop.carts.count_documents({}) == 100
    assert run(sql_of(past), "SELECT count(*), count(beside) FROM lines LEFT JOIN beside USING (id)") == [(3000, 1)]
    assert file_of(past, "/uploads/large") == LARGE
    wait_until(lambda: run(sql_of(past), "TABLE revenue") == [(60,)], "the view catches up")
    assert "public.lines" in branch("diff", "past")
    printed = branch("diff", "past", "--since-branching")
    assert not any(text in printed for text in ("lines", "carts", "uploads", "orders", "not compared")), printed
    wait_until(lambda: "brief" not in branch("list"), "the branch expires")
    return past


def check_refusals():
    for name, options, why in (("many", "--replication multi", "is a multi-master"),
                               ("dealt", "--partitioning round-robin", "is a round-robin"),
                               ("led", "--replication primary:async", "has primary replication")):
        cairn(node, "table", "create", name, *options.split())
        refused(f'key-value table "{name}" {why}', node, "branch", "create", "a")
        cairn(node, "table", "drop", name, "--force", "--yes")
    for text, words in {"'past' already exists": "create past", "lower-case letters": "create A",
                        "recent past": "create a --at 2999-01-01", "no branch 'a'": "drop a",
                        "as in --at -5m": "create a --at 5m"}.items():
        refused(text, node, "branch", *words.split())
    for option in "--database", "--mongo-database", "--table", "--bucket", "--topic":
        assert "TEMPLATE" in cairn(node, "branch", "create", "a", option, "shop", code=2)
    for call in "create_branch('a', topics => '{orders}')", "reset_branch('a')", "branch_changes('a')":
        refused("'cairn branch ", node, "sql", f"SELECT * FROM cairn.{call}")
        assert fails(shop, f"SELECT * FROM cairn.{call}") == "0A000"
    assert "takes no --at" in cairn(node, "branch", "diff", "a", "--at", "-1s", code=2)
    branch("drop", "a", "--if-exists")


def check_template_and_drop(past):
    run(sql_of(past), "CREATE DATABASE cloned TEMPLATE shop")
    cloned = connect(node.port, "cloned", **past.login)
    assert run(cloned, "SELECT count(*), (TABLE revenue) FROM lines") == [(3000, 60)]
    branch("drop", "past")
    assert branch("list") == "There are no branches.\n"
    wait_until(lambda: run(shop, "SELECT name FROM cairn.holds WHERE name ~ 'branch'") == [], "no hold is left")


with Cluster(sys.argv[1], 3) as cluster:
    node = cluster.nodes[2]
    run(connect(node.port), "SELECT cairn.set_retention('1h')")
    run(connect(node.port), "CREATE DATABASE shop")
    shop, kafka, mongo = connect(node.port, "shop"), Connection(node.port), pymongo.MongoClient(node.address)
    check_first_use()
    fill_parent()
    run(shop, "SELECT cairn.set_collection_retention('1h'), cairn.set_bucket_retention('uploads', '1h')")
    start = time_text(next_second())
    first = check_copy()
    check_isolation(first)
    check_diff_and_reset(first)
    of_the_past = check_past()
    check_refusals()
    check_template_and_drop(of_the_past)
