#!/usr/bin/python3
"""The record of a project on three nodes: its four questions, all protocols, who sees what, a restart, a node that is
down, and the project's end. No value of the data is in it."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import sys
import threading
import time

import boto3
import botocore.exceptions
import kafka
import pymongo
import redis
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster as Cassandra
from cluster import Cluster, wait_until
from projects import change_projects, create_project
from records import PARTS, command, unpacked, why, window
from statements import connect, fails, run

MARKER = "zq7marker"
ZSTD_MAGIC = bytes.fromhex("28b52ffd")  # it begins the rows of each block
LOOKUP = f"SELECT count(*) FROM orders WHERE customer = 7 AND md5(note) <> '{MARKER}'"


def rows(query, connection=None):
    return run(connection or app, query)


def an_index_is_lost():
    rows("CREATE TABLE orders (id int PRIMARY KEY, customer int, note text DEFAULT '%s')" % MARKER)
    rows(f"INSERT INTO orders SELECT g, g, '{MARKER}' || g FROM generate_series(1, 20000) g")
    rows("CREATE INDEX orders_customer ON orders (customer); ANALYZE orders")
    for _ in range(100):
        rows(LOOKUP)
    rows("SELECT 1 FROM cairn.recorded_statements()")  # it ends the interval
    since = rows("SELECT clock_timestamp()::text")[0][0]
    rows("DROP INDEX orders_customer", other_node)
    rows("SET cairn.cache_tables = never")
    named = "SELECT 1 FROM cairn.why(span => '1 hour') WHERE cause = 'lost index'"
    wait_until(lambda: [rows(LOOKUP) for _ in range(10)] and rows(named), "the lost index is named")
    assert rows(f"SELECT reads_before, reads_now, plan_changed FROM cairn.slower('{since}') WHERE query ~ 'md5'") == [
        ("orders by index orders_customer", "all of orders", True)]
    plans = rows("SELECT calls, plan::text FROM cairn.recorded_plans() WHERE query ~ 'md5' ORDER BY first")
    assert len(plans) == 2 and plans[0][0] == 100 and "orders_customer" in plans[0][1] and "<> ?" in plans[1][1], plans


def the_run_after_a_slow_one_is_timed():
    for seconds in (0, 0.3, 0):
        rows(f"SELECT pg_sleep({seconds}) FROM orders WHERE id = 1")
    [[plan]] = rows("SELECT timed_plan FROM cairn.recorded_plans() WHERE query ~ 'pg_sleep'")
    assert plan[0]["Plan"]["Actual Rows"] == 1, plan


def a_blocker_is_named():
    holder = connect(cluster.nodes[1].port, **shop.login)
    [[pid]] = rows("SELECT pg_backend_pid()", holder)
    rows(f"BEGIN; UPDATE orders SET note = '{MARKER}' WHERE id = 1", holder)
    waiters = [threading.Thread(target=rows, args=("DELETE FROM orders WHERE id = 1", connect(node.port, **shop.login)))
               for node in cluster.nodes]
    for waiter in waiters:
        waiter.start()
    blocked = f"SELECT count(DISTINCT pid) = 3 FROM cairn.recorded_waits() WHERE blocker_pid = {pid} AND seconds > 3"
    wait_until(lambda: rows(blocked)[0][0], "all three waiters have the holder as their blocker")
    rows("COMMIT", holder)
    for waiter in waiters:
        waiter.join()
    return f"session {pid} of app on node 2, which was idle in transaction after UPDATE orders"


def requests_and_a_job_fail():
    assert fails(app, "SELECT note::int FROM orders WHERE id = 2") == "22P02"
    assert fails(app, f"DO $$BEGIN RAISE '{MARKER}'; END$$") == "P0001"
    assert fails(app, f"SELECT {MARKER} {MARKER} {MARKER}") == "42601"
    assert fails(app, "SET LOCAL statement_timeout = 20; SELECT 1, pg_sleep(60)") == "57014"
    rows("CREATE EXTENSION pg_cron")
    rows("SELECT cron.schedule('nightly', '1 seconds', 'SELECT note::date FROM orders WHERE id = 2')")
    wait_until(lambda: rows("SELECT 1 FROM cairn.failures() WHERE job ~ 'nightly'"), "the job has failed")
    rows("SELECT cron.unschedule('nightly')")


def other_protocols_are_used():
    node = cluster.nodes[0]
    keys = redis.Redis(port=node.port, username=shop.user, password=shop.password)
    keys.set(MARKER, MARKER)
    for refused in (lambda: keys.lpop(MARKER), lambda: keys.eval(f"return redis.error_reply('{MARKER.upper()} x')", 0)):
        with contextlib.suppress(redis.ResponseError):
            refused()
    with pymongo.MongoClient(node.host, node.port, username=shop.user, password=shop.password) as documents:
        for _ in range(2):
            documents.shop.carts.update_one({"_id": MARKER}, {"$set": {"v": MARKER}}, upsert=True)
    with Cassandra([node.host], node.port, auth_provider=PlainTextAuthProvider(shop.user, shop.password)) as cql:
        cql.connect().execute(f"SELECT key FROM system.local WHERE key = '{MARKER}'")
    rows("SELECT cairn.create_topic('news')")
    producer = kafka.KafkaProducer(bootstrap_servers=node.address, security_protocol="SASL_PLAINTEXT",
                                   sasl_mechanism="PLAIN", sasl_plain_username=shop.user,
                                   sasl_plain_password=shop.password)
    producer.send("news", MARKER.encode(), MARKER.encode()).get()
    producer.close()
    s3 = boto3.client("s3", endpoint_url=f"http://{node.address}", aws_access_key_id=shop.key,
                      aws_secret_access_key=shop.secret, region_name="us-east-1")
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key=MARKER, Body=MARKER)
    rows(f"SELECT * FROM read_csv('/photos/{MARKER}')")
    with contextlib.suppress(botocore.exceptions.ClientError):
        s3.get_object(Bucket="photos", Key=MARKER + "2")


def check_answers(node, blocker):
    causes = {cause["cause"]: cause for cause in why(node, shop, *window(began - 1, time.time() + 1))["causes"]}
    assert causes["lost index"]["object"] == "orders_customer" and "dropped by app" in causes["lost index"]["summary"]
    assert blocker in causes["lock"]["summary"] and causes["lock"]["object"] == "table public.orders", causes
    assert "nightly" in causes["failing job"]["object"], causes

    changes = [(each["usename"], each["detail"]) for each in why(node, shop, "changed", "orders")["changes"]]
    assert changes[0] == ("app", "GRANT SELECT ON orders TO clerk"), changes
    assert ("app", "DROP INDEX orders_customer") in changes and "CREATE TABLE orders" in changes[-1][1], changes
    for name in ("clerk", "photos", "news"):
        assert {each["usename"] for each in why(node, shop, "changed", name)["changes"]} == {"app"}, name

    failures = {(each["protocol"], each["code"], each["reason"]) for each in why(node, shop, "failed")["failures"]}
    assert failures >= {("postgresql", "22P02", "invalid_text_representation"), ("postgresql", "42601", "syntax_error"),
                        ("postgresql", "57014", "statement timeout"), ("job", "22007", "invalid_datetime_format"),
                        ("redis", "WRONGTYPE", None), ("redis", "ERR", None), ("s3", "404", None)}, failures

    connection = connect(node.port, **shop.login)
    kinds = rows("SELECT DISTINCT protocol, split_part(query, ' ', 1) FROM cairn.recorded_statements()", connection)
    assert set(kinds) >= {("redis", "SET"), ("mongodb", "update"), ("cql", "SELECT"), ("kafka", "Produce"),
                          ("s3", "PutObject")}, kinds
    for arguments in ([], ["slower"], ["changed"], ["failed"]):
        done = command(node, shop, *arguments)
        assert done.returncode == 0 and done.stdout and MARKER not in done.stdout, done


def each_sees_only_their_own():
    clerk = connect(cluster.port, user="clerk~shop", password=MARKER)
    stranger = connect(cluster.port, **create_project(cluster.nodes[0], "other").login)
    rows("SELECT 1 AS of_clerk", clerk)
    assert rows("SELECT DISTINCT usename FROM cairn.recorded_statements()", clerk) == [("clerk",)]
    for function in (*PARTS, "why", "who_changed"):
        for connection in (clerk, stranger):
            assert not rows(f"SELECT 1 FROM cairn.{function}() r WHERE r::text ~ 'orders'", connection), function
    of_cluster = connect(cluster.port)
    assert rows("SELECT DISTINCT project FROM cairn.failures() WHERE job IS NOT NULL", of_cluster) == [("shop",)]


def bad_questions_are_refused():
    for call in ("why(now(), '0 s')", "why('infinity')", "why(now() - interval '15 days')",
                 "recorded_waits(NULL, NULL, '-1 min')"):
        assert fails(app, f"SELECT 1 FROM cairn.{call}") == "22023", call
    assert rows("SELECT 1 FROM cairn.recorded_events('infinity', '-infinity')") == []
    for arguments in (["--at", "noon"], ["faster"], ["failed", "--at", "14:02"], ["--since", "1h"], ["failed", "x"]):
        assert command(cluster.nodes[0], shop, *arguments).returncode == 2, arguments
    assert why(cluster.nodes[0], shop, "changed", "x'); --\\")["changes"] == []


with Cluster(sys.argv[1], 3) as cluster:
    began = time.time()
    shop = create_project(cluster.nodes[0], "shop")
    app, other_node = connect(cluster.port, **shop.login), connect(cluster.nodes[0].port, **shop.login)
    an_index_is_lost()
    the_run_after_a_slow_one_is_timed()
    holder_text = a_blocker_is_named()
    requests_and_a_job_fail()
    other_protocols_are_used()
    rows(f"CREATE USER clerk PASSWORD '{MARKER}'; GRANT SELECT ON orders TO clerk")
    check_answers(cluster.nodes[1], holder_text)
    each_sees_only_their_own()
    bad_questions_are_refused()

    rows("SELECT 1 AS just_before_the_stop")
    cluster.nodes[2].stop()
    wait_until(lambda: why(cluster.nodes[0], shop)["missing_nodes"] == [3], "the node that is down is named")
    cluster.nodes[2].start()
    cluster.nodes[2].wait_ready()
    wait_until(lambda: not why(cluster.nodes[0], shop)["missing_nodes"], "it answers again")
    check_answers(cluster.nodes[0], holder_text)
    assert rows("SELECT node FROM cairn.recorded_statements() WHERE query ~ 'just_before'", other_node) == [(3,)]

    for member in cluster.nodes:
        content = unpacked(member)
        assert b"orders" in content and MARKER.encode() not in content.lower() and shop.password.encode() not in content
    change_projects(cluster.nodes[0], "drop", name="shop", purge=True)
    wait_until(lambda: not any(b"orders" in unpacked(member) for member in cluster.nodes), "its part is purged")

with Cluster(sys.argv[1], 0) as cluster:
    key = cluster.directory / "key"
    key.write_text(os.urandom(32).hex() + "\n")
    key.chmod(0o600)
    encrypted = cluster.new_node()
    encrypted.options += ["--encryption-key-file", str(key)]
    for table in ("first", "second"):
        encrypted.start()
        encrypted.wait_ready()
        run(connect(encrypted.port), f"CREATE TABLE {table} (k int)")
        changes = why(encrypted, None, "changed")["changes"]
        encrypted.stop()
    assert [each["object"] for each in changes[:2]] == ["table public.second", "table public.first"], changes
    files = [path.read_bytes() for path in (encrypted.directory / "record").iterdir()]
    assert len(files) >= 2 and not any(ZSTD_MAGIC in content for content in files)
