#!/usr/bin/python3
"""Sizes are right within a fifth, at once and without ANALYZE, in SQL, the command line and metrics."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import re
import subprocess
import sys

import pymongo
import redis
from cluster import Cluster, wait_until
from kafka.admin import KafkaAdminClient, NewTopic
from projects import change_projects, create_project
from statements import connect, fails, run

MIB = 1 << 20
KEY = "id int PRIMARY KEY"
# The name, its options, the number of rows, and the length of the row g. A row has about 15 bytes beside that.
TABLES = [
    ("even", "", 9600, "1000"),
    ("growing", "", 100, "g * 1000"),
    ("rare_giants", "", 3000, "CASE WHEN g % 1000 = 500 THEN 1000000 ELSE 100 END"),
    ("hashed", "WITH (partitioning = 'hash', partitions = 4)", 2000, "500"),
    ("ranged", "WITH (partitioning = 'range')", 2000, "500"),
    ("first_member", "WITH (partitioning = 'group', partitions = 4)", 2000, "500"),
    ("second_member", "WITH (colocate_with = 'first_member')", 500, "500"),
]


def keys_of(login):
    return redis.Redis(node.host, node.port, username=login.user, password=login.password,
                       single_connection_client=True)


def near(measured, expected, what):
    assert 0.8 * expected <= measured <= 1.2 * expected, f"{what}: {measured} is not near {expected}"


def value(statement):
    return run(session, statement)[0][0]


def check_table(name):
    near(value(f"SELECT pg_table_size('{name}')"), value(f"SELECT sum(length(v) + 15) FROM {name}"), name)


def tables():
    for name, placement, rows, length in TABLES:
        run(session, f"CREATE TABLE {name} ({KEY}, v text) {placement}")
        run(session, f"INSERT INTO {name} SELECT g, repeat('x', {length}) FROM generate_series(1, {rows}) g")
        check_table(name)
    for name in "even", "hashed", "first_member":
        run(session, f"DELETE FROM {name} WHERE id % 4 <> 0")
        check_table(name)
    for name in "ranged", "second_member":
        run(session, f"TRUNCATE {name}")
        assert value(f"SELECT pg_total_relation_size('{name}')") == 0
    check_table("first_member")


def sampled_table():
    """Its keys are too many to be read. A hundredth of its rows is counted exactly."""
    for name, step in ("sampled", 1), ("hundredth", 100):
        run(session, f"CREATE TABLE {name} (k text PRIMARY KEY, v text)")
        run(session, f"INSERT INTO {name} SELECT rpad(g::text, 300), repeat('x', g / 20) "
                     f"FROM generate_series(1, 16000, {step}) g")
    near(value("SELECT pg_table_size('sampled')"), 100 * value("SELECT pg_table_size('hundredth')"), "the sample")
    run(session, "DROP TABLE sampled")  # the others are exact, so later figures agree however partitions split


def indexes():
    for name, options in ("even", ""), ("hashed", ""), ("hashed", "WITH (local = true)"), ("first_member", ""):
        before = value(f"SELECT pg_indexes_size('{name}')")
        index = f"{name}_{len(options)}"
        run(session, f"CREATE INDEX {index} ON {name} (id, left(v, 200)) {options}")
        size = value(f"SELECT pg_relation_size('{index}')")
        near(size, value(f"SELECT count(*) * 220 FROM {name}"), index)
        assert value(f"SELECT pg_indexes_size('{name}')") == before + size
        assert value(f"SELECT pg_total_relation_size('{name}') - pg_table_size('{name}')") == before + size
        check_table(name)
    total = value("SELECT sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables")
    assert value("SELECT pg_database_size('cairn')") == total
    run(session, "CREATE DATABASE other")
    assert run(connect(node.port, "other", shop.user, password=shop.password),
               "SELECT pg_database_size('cairn'), pg_database_size('other')") == [(total, 0)]


def other_models():
    KafkaAdminClient(bootstrap_servers=node.address, security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN",
                     sasl_plain_username=shop.user, sasl_plain_password=shop.password
                     ).create_topics([NewTopic("news", 2, 1)])
    cairn(shop, "bucket", "create", "files")
    part = f"repeat('x', {MIB // 8})"
    for number in range(4):
        run(session, f"SELECT cairn.produce('news', '{number}', {part}), cairn.put_file('/files/{number}', {part}), "
                     f"lo_from_bytea(0, {part}::bytea)")
    keys_of(shop).mset({f"k{number}": "x" * 1024 for number in range(512)})
    with pymongo.MongoClient(node.host, node.port, username=shop.user, password=shop.password,
                             directConnection=True) as client:
        client.app.things.insert_many({"v": "x" * 1000} for _ in range(512))
    sizes = {(kind, name): size for kind, name, size in run(session, "SELECT kind, name, bytes FROM cairn.sizes")}
    for key in ("topic", "news"), ("bucket", "files"), ("keys", "default"), ("collection", "things"), \
            ("large objects", None):
        near(sizes[key], MIB // 2, key)
    assert sizes["table", "public.even"] == value("SELECT pg_table_size('even')")
    assert run(session, "SELECT project, database_name, part_of FROM cairn.sizes WHERE name = 'public.even_0'") == [
        ("shop", "cairn", "public.even")]


def large_ordered_table():
    """It is not read whole. Half of its bytes are in hashes, which a scan does not see."""
    client = keys_of(shop)
    client.execute_command("TABLE", "CREATE", "sorted", "PARTITIONING", "range")
    client.execute_command("TABLE", "USE", "sorted")
    for number in range(100):
        client.set(f"{number:03}s", "x" * 100000)
        client.hset(f"{number:03}h", mapping={field: "x" * 10000 for field in range(10)})
    near(value("SELECT bytes FROM cairn.sizes WHERE kind = 'keys' AND name = 'sorted'"), 20000000, "the ordered table")
    client.execute_command("TABLE", "USE", "default")
    client.execute_command("TABLE", "DROP", "sorted")


def history():
    """Random bytes take as much room on disk as in memory. Three replicas count once."""
    client = keys_of(blog)
    client.execute_command("TABLE", "CREATE", "kept", "RETENTION", "1h", "PARTITIONS", 1)
    client.execute_command("TABLE", "USE", "kept")
    for _ in range(5):
        client.mset({f"{{a}}{number}": os.urandom(4096) for number in range(256)})
    wait_until(lambda: listed("blog")["history_bytes"] >= 0.8 * 4 * MIB, "the history is on the disks")
    wait_until(lambda: listed("blog")["history_bytes"] <= 1.2 * 4 * MIB, "the replicas count once")
    near(listed("blog")["live_bytes"], MIB, "the live keys")
    assert re.search(r"MiB +history +kept", cairn(blog, "sizes"))
    wait_until(lambda: listed("blog")["connections"] == 1, "the connection to another node is counted")


def listed(name):
    projects = json.loads(cluster.nodes[0].http("GET", "/api/projects")[1])["projects"]
    return next(each["use"] for each in projects if each["name"] == name)


def cairn(login, *words):
    variables = {"CAIRN_USER": login.user, "CAIRN_PASSWORD": login.password} if login else {}
    return subprocess.check_output([sys.argv[1], *words, "--address", cluster.nodes[1].address], text=True,
                                   env=os.environ | variables)


def all_show_the_same():
    live = value("SELECT sum(bytes) FROM cairn.sizes WHERE kind NOT IN ('history', 'hold', 'dropped')")
    wait_until(lambda: listed("shop")["live_bytes"] == live, "the list of projects has it")
    for login, words in (shop, []), (None, ["--project", "shop"]):
        answer = json.loads(cairn(login, "sizes", "--json", *words))
        assert [(each["name"], each["live_bytes"]) for each in answer["projects"]] == [("shop", live)]
    assert "table             public.even in database cairn" in cairn(shop, "sizes")
    assert "MiB of data" in cairn(None, "project", "list")
    outside = connect(node.port)
    wait_until(lambda: run(outside, "SELECT bytes FROM cairn.sizes WHERE project = 'shop' AND kind = 'data'") ==
               [(live,)], "the operator's view has it")
    assert f'cairn_project_live_bytes{{project="shop"}} {live}\n' in node.http("GET", "/api/sizes/metrics")[1].decode()
    run(session, 'CREATE TABLE "a""b\\c" AS SELECT 1')
    metrics = node.http("GET", "/api/sizes/metrics?project=shop")[1].decode()
    assert 'kind="table",database="cairn",name="public.a\\"b\\\\c",part_of=""}' in metrics, metrics
    assert 'kind="topic",database="",name="news"' in metrics


def rights():
    assert run(session, "SELECT DISTINCT project FROM cairn.sizes") == [("shop",)]
    run(session, "CREATE USER clerk PASSWORD 'pen'; GRANT CONNECT ON DATABASE cairn TO clerk")
    assert fails(connect(node.port, user="clerk~shop", password="pen"), "TABLE cairn.sizes") == "42501"
    assert node.http("GET", "/api/sizes?project=nobody")[0] == 404
    for node.login, query in (("clerk~shop", "pen"), ""), ((shop.user, shop.password), "?project=blog"):
        assert node.http("GET", f"/api/sizes{query}")[0] == 403
    node.login = None


def workers_obey_temp_file_limit():
    run(session, "INSERT INTO hashed SELECT -g, repeat(md5(g::text), 30) FROM generate_series(1, 12000) g")
    run(session, "SET cairn.distribute = 'always'; SET cairn.statement_memory = '1MB'")
    statement = "SELECT count(*) FROM (SELECT DISTINCT v FROM hashed) d"
    assert "Gather" in str(run(session, f"EXPLAIN {statement}")) and value(statement) == 12001
    assert fails(session, f"SET temp_file_limit = '64kB'; {statement}") == "53400"


def dropped_project():
    change_projects(node, "drop", name="blog")
    wait_until(lambda: (use := listed("blog"))["held_bytes"] > 4 * MIB and use["live_bytes"] == 0,
               "all that is kept for undo counts as held")
    cluster.nodes[1].kill()
    wait_until(lambda: 4 * MIB < listed("blog")["held_bytes"] < 6 * MIB, "two replicas give the same figure")


def cancel():
    """Once the leases have run out, the measuring waits for a majority, which is gone."""
    run(session, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE cairn.sizes; SET LOCAL statement_timeout = '1s'")
    cluster.nodes[0].kill()
    assert wait_until(lambda: fails(session, "TABLE cairn.sizes"), "the statement fails") == "57014"


# History counts once it is flushed, which by default takes a minute.
with Cluster(sys.argv[1], 3, ["--engine-flush-interval", "500ms"]) as cluster:
    node = cluster.nodes[2]
    shop, blog = (create_project(node, name) for name in ("shop", "blog"))
    session = connect(node.port, user=shop.user, password=shop.password)
    for part in (tables, sampled_table, indexes, other_models, large_ordered_table, history, all_show_the_same, rights,
                 workers_obey_temp_file_limit, dropped_project, cancel):
        print(part.__name__, flush=True)
        part()
