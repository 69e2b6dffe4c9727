#!/usr/bin/python3
"""The web console in Chromium, on three nodes. A second argument names a directory for screenshots."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2
import pymongo
import redis
from cluster import Cluster

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "upgrade"))
from steps import must_run  # noqa: E402

MARKUP = "<img src=x onerror=window.injected=1>"
TABLES = {"catalogue": ["--consistency", "eventual", "--partitioning", "range"],
          "carts": ["--replication", "multi", "--consistency", "one", "--partitions", "2"],
          "ledger": ["--replication", "primary:sync", "--partitions", "1"]}
load_stops = threading.Event()
blocked = []


def cairn(*words, stdin=None, **variables):
    subprocess.run([node.binary, *map(str, words), "--address", node.address], input=stdin, check=True, text=True,
                   stdout=subprocess.DEVNULL, env=os.environ | variables)


def client(table="default", at=None):
    keys = redis.Redis(port=(at or node).port, host=node.host, single_connection_client=True)
    keys.execute_command("TABLE", "USE", table)
    return keys


def sql(text, database="cairn"):
    connection = psycopg2.connect(host=node.host, port=node.port, user="cairn", dbname=database)
    connection.autocommit = True
    connection.cursor().execute(text)
    return connection


def fill_shop():
    sql("CREATE DATABASE shop")
    sql(f"""CREATE TABLE customer (id int PRIMARY KEY, name text NOT NULL, "{MARKUP}" date DEFAULT '2020-01-01');
        CREATE TABLE sale (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer int REFERENCES customer,
            total numeric CHECK (total >= 0));
        CREATE INDEX ON sale (customer);
        CREATE VIEW large_sale AS SELECT * FROM sale WHERE total > 90;
        CREATE TABLE visit (page text, at int, PRIMARY KEY (page, at)) WITH (partitioning = 'hash', partitions = 2);
        COMMENT ON TABLE customer IS '{MARKUP}'""", "shop")
    sql("""INSERT INTO customer SELECT g, 'Customer ' || g FROM generate_series(1, 500) g;
        INSERT INTO sale (customer, total) SELECT 1 + g % 500, g % 100 FROM generate_series(1, 5000) g""", "shop")
    pymongo.MongoClient(node.host, node.port).crm.notes.insert_one({"_id": "first", "n": 0})


def fill_topic_and_view():
    must_run(node, "kafka create orders")
    sql(f"""SELECT cairn.produce('orders', NULL, 'x', partition => 0) FROM generate_series(1, 500);
        SELECT cairn.commit_offset('{MARKUP}', 'orders', 0, 0, 120)""")
    sql("CREATE DATABASE till")
    sql("CREATE TABLE receipt (id int PRIMARY KEY); INSERT INTO receipt SELECT generate_series(1, 50)", "till")
    sql("CREATE MATERIALIZED VIEW revenue WITH (continuous) AS SELECT count(*) FROM receipt", "till")


def fill_cql_and_dynamodb():
    must_run(node, "cql \"CREATE KEYSPACE plant WITH replication = "
                   "{'class': 'SimpleStrategy', 'replication_factor': 1}\"")
    must_run(node, "cql 'CREATE TABLE plant.readings (k int PRIMARY KEY, v text)'")
    must_run(node, """dynamo CreateTable '{"TableName": "baskets", "BillingMode": "PAY_PER_REQUEST",
        "KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}],
        "AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}]}'""")


def make_shop_load():
    cursor, notes = sql("SELECT 1", "shop").cursor(), pymongo.MongoClient(node.host, node.port).crm.notes
    while not load_stops.wait(0.01):
        cursor.execute("SELECT name FROM customer WHERE id = 42")
        notes.find_one("first")


def back_up():
    cairn("backup", "create", "--to", cluster.directory / "backups")
    cairn("backup", "expect", "24h")
    cairn("checkpoint")


def fill():
    fill_shop()
    fill_cql_and_dynamodb()
    for name, options in TABLES.items():
        cairn("table", "create", name, *options)
    keys = client()
    keys.set("sample:string", "hello", ex=3600)
    keys.set("sample:binary", b"\xff\0")
    keys.hset("sample:hash", mapping={"name": "Ann", "city": "Lisbon", "note": MARKUP})
    keys.sadd("sample:set", "member")
    keys.rpush("sample:list", "first", "second")
    keys.zadd("sample:zset", {"member": 2.5})
    keys.xadd("sample:stream", {"n": 1})
    cairn("bucket", "create", "texts")
    for path in (f"a #?% b/{MARKUP}", "input/one", "input/two"):
        cairn("fs", "cp", "-", f"cairn:/texts/{path}", stdin="<script>window.injected = 1</script>\n" * 3000)
    cairn("job", "mapreduce", "--input", "/texts/input", "--output", "/texts/counted", "--mapper", "cat",
          "--reducer", "uniq -c", "--reducers", 2)
    stages = [{"name": "clicks", "stream": "clicks"}, {"name": "clean", "input": "clicks", "program":
                                                       "cat"}, {"name": "sample", "input": "clicks", "program": "cat"},
              {"name": "kept", "input": "clean", "stream": "kept"}]
    (cluster.directory / "topology.json").write_text(json.dumps({"name": "clicks", "stages": stages}))
    cairn("job", "run", cluster.directory / "topology.json")
    fill_topic_and_view()


def make_load(at):
    keys = client(at=at)
    while not load_stops.wait(0.01):
        batch = keys.pipeline(transaction=False)
        for number in range(8):
            batch.get(MARKUP if number == 0 else f"user:{number}")
        batch.incr("visits").incr(f"visits:{at.port}").execute(raise_on_error=False)


def try_tables():
    def works(table, *command):
        try:
            client(table).execute_command(*command)
            return True
        except redis.ResponseError:
            return False

    def outcome(table):
        if works(table, "SET", "probe", 1):
            return "Accepts, merges later"
        return "Goes stale" if works(table, "GET", "probe") else "Refuses"

    return {table: outcome(table) for table in ("default", *TABLES)}


def send(signal_number, nodes):
    for each in nodes:
        each.process.send_signal(signal_number)


def split():
    cairn("partition", "split", next(each["id"] for each in node.status()["partitions"] if each["table"] == 1))


def block_a_session():
    """Returns the process id of the session that blocks. It and the one that waits use other nodes than the console."""
    holder, waiter = (psycopg2.connect(host=each.host, port=each.port, user="cairn", application_name=MARKUP)
                      for each in cluster.nodes[1:])
    holder.cursor().execute("CREATE TABLE stock AS SELECT 1 AS id, 0 AS n; COMMIT; BEGIN; UPDATE stock SET n = 1")
    pool = ThreadPoolExecutor()
    pool.submit(holder.cursor().execute, "SELECT pg_sleep(600)")
    blocked.append(pool.submit(waiter.cursor().execute, "UPDATE stock SET n = 2 WHERE id = 1; COMMIT"))
    return holder.get_backend_pid()


def create_users():
    cluster.wait_healthy()
    cairn("user", "create", "root", "--role", "admin", "--password-stdin", stdin="a password")
    cairn("user", "create", "guest", "--password-stdin", stdin="a password", CAIRN_USER="root",
          CAIRN_PASSWORD="a password")
    root = psycopg2.connect(host=node.host, port=node.port, user="root", password="a password", dbname="shop")
    root.cursor().execute(
        "CREATE ROLE analysts; GRANT SELECT ON sale TO analysts; CREATE USER ann IN ROLE analysts; COMMIT")


ACTIONS = {"stop the load": load_stops.set, "split": split, "try the tables": try_tables, "create users": create_users,
           "back up": back_up,
           "block a session": block_a_session, "wait for that session": lambda: blocked.pop().result(),
           "pause the other nodes": lambda: send(signal.SIGSTOP, cluster.nodes[1:]),
           "pause this node": lambda: send(signal.SIGSTOP, [node]),
           "resume all nodes": lambda: send(signal.SIGCONT, cluster.nodes)}

with Cluster(sys.argv[1], 0, ["--job-programs", "--partitions", "4"]) as cluster:
    for zone in ("rack-a", "rack-b", "rack-c"):
        added = cluster.new_node()
        added.options += ["--zone", zone]
        added.start()
        added.wait_ready()
    cluster.wait_healthy()
    node = cluster.nodes[0]
    fill()
    for each in cluster.nodes:
        threading.Thread(target=make_load, args=[each], daemon=True).start()
    threading.Thread(target=make_shop_load, daemon=True).start()
    with subprocess.Popen(["node", Path(__file__).parent.parent / "console.mjs", node.address, *sys.argv[2:]],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as browser:
        for action in browser.stdout:
            print(json.dumps(ACTIONS[action.strip()]()), file=browser.stdin, flush=True)
    assert browser.returncode == 0
