#!/usr/bin/python3
"""What a restore fills is closed to clients until it ends, and what returns alone is whole: a database with its
settings and jobs, and a bucket with its policy. A checkpoint is not restored without its large files unasked."""
# SPDX-License-Identifier: Apache-2.0
import json
import random
import subprocess
import sys

import psycopg2
import pymongo
import redis  # type: ignore[import]
from backup_client import (Archiver, cairn, command, keys_client, next_second, put_file, refused, request,
                           restored_keys, sql)
from cluster import Cluster, wait_until

ROWS = 300
PICTURE = random.Random("picture").randbytes(200_000)
UNFINISHED = "is unfinished"
POLICY = {"Version": "2012-10-17", "Statement": [
    {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject",
     "Resource": ["arn:aws:s3:::photos/secret", "arn:aws:s3:::pho*/hidden"]}]}


def fill(node):
    sql(node, "CREATE ROLE keeper", "CREATE DATABASE shop OWNER keeper", "ALTER DATABASE shop SET work_mem = '7MB'")
    sql(node, "CREATE TABLE sales (id int PRIMARY KEY, note text)", "CREATE TABLE ticks (n int)",
        f"INSERT INTO sales SELECT n, repeat('x', 1000) FROM generate_series(1, {ROWS}) n",
        "CREATE MATERIALIZED VIEW sold WITH (continuous) AS SELECT count(*) FROM sales", "CREATE EXTENSION pg_cron",
        "SELECT cron.schedule('tick', '1 seconds', 'INSERT INTO ticks VALUES (1)')", database="shop")
    keys_client(node).mset({f"key{number}": "x" * 1000 for number in range(ROWS)})
    documents(node).insert_one({"_id": 1})
    cairn(node, "bucket", "create", "photos")
    for name in "open", "secret", "hidden":
        put_file(node, f"/photos/{name}", PICTURE)
    assert request(node, "PUT", "/photos?policy", json.dumps(POLICY))[0] == 204


def documents(node):
    return pymongo.MongoClient(node.host, node.port, directConnection=True, retryReads=False).store.carts


def is_closed(call, *arguments, **keywords):
    try:
        answer = call(*arguments, **keywords)
    except (redis.RedisError, psycopg2.Error, pymongo.errors.PyMongoError) as error:
        answer = error
    assert UNFINISHED in str(answer), (arguments, answer)


def interrupt(node, *options, until=lambda: True):
    with subprocess.Popen(command(node, *restore, *options, "--rate", "100KiB", "--parallel", 1)) as restorer:
        wait_until(lambda: b"a restore into" in request(node, "GET", "/status.json")[1], "the restore is under way")
        wait_until(until, "it has got far enough")
        restorer.kill()
    said = cairn(node, "status", "--check", code=1)
    assert UNFINISHED in said and "Healthy" not in said, said


def check_shop(node, name):
    assert sql(node, "SHOW work_mem", database=name) == [("7MB",)]
    assert sql(node, f"SELECT datdba::regrole::text FROM pg_database WHERE datname = '{name}'") == [("keeper",)]
    assert sql(node, "SELECT jobname FROM cron.job", database=name) == [("tick",)]
    sql(node, "INSERT INTO sales VALUES (0)", database=name)
    wait_until(lambda: sql(node, "TABLE sold", database=name) == [(ROWS + 1,)], "the view follows its table")


def ticks(node, name):
    return sql(node, "SELECT count(*) FROM ticks", database=name)[0][0]


def a_whole_restore(nodes):
    interrupt(nodes[0], until=lambda: restored_keys(nodes[0]))
    for node in nodes:
        keys = keys_client(node)
        for words in "GET key1", "SET key1 mine", "DBSIZE", "SCAN 0", "MGET key1 key2", "FLUSHALL":
            is_closed(keys.execute_command, *words.split())
        is_closed(keys.eval, "return redis.call('GET', KEYS[1])", 1, "key1")
        is_closed(sql, node, "CREATE TABLE mine (n int)")
        is_closed(sql, node, "TABLE sales", database="shop")
        is_closed(documents(node).find_one)
        is_closed(documents(node).insert_one, {})
        for method, path in (("GET", "/photos/open"), ("PUT", "/photos/new"),
                             ("GET", "/webhdfs/v1/photos?op=LISTSTATUS")):
            is_closed(request, node, method, path)
    refused(UNFINISHED, nodes[0], "backup", "create", "--to", place.parent / "half")
    refused(UNFINISHED, nodes[0], *restore, "--table", "default", "--as", "other")
    refused("add --resume", nodes[0], *restore)
    archiver.wait_for(next_second())  # so the newest moment is no longer the one that was begun
    cairn(nodes[0], *restore, "--resume")
    for node in reversed(nodes):
        assert keys_client(node).dbsize() == ROWS and documents(node).find_one() == {"_id": 1}
    check_shop(nodes[1], "shop")


def parts_beside_their_sources(node):
    interrupt(node, "--table", "default", "--as", "past")
    assert keys_client(node).dbsize() == ROWS
    refused("table 'past' is unfinished", node, *restore, "--bucket", "photos", "--as", "past")
    cairn(node, "backup", "abandon")
    cairn(node, "table", "create", "empty", "--partitions", 1)
    interrupt(node, "--table", "default", "--as", "empty")
    is_closed(keys_client(node, "empty").get, "key1")
    cairn(node, *restore, "--table", "default", "--as", "empty", "--resume")
    assert keys_client(node, "empty").dbsize() == ROWS

    interrupt(node, "--database", "shop", "--as", "past")
    is_closed(sql, node, "TABLE sales", database="past")
    assert sql(node, "SELECT count(*) FROM sales", database="shop") == [(ROWS,)]
    assert "schedules of pg_cron do not run" in cairn(node, *restore, "--database", "shop", "--as", "past", "--resume")
    check_shop(node, "past")
    assert sql(node, "TABLE sold", database="shop") == [(ROWS,)]

    interrupt(node, "--bucket", "photos", "--as", "past")
    is_closed(request, node, "GET", "/past/open")
    refused(UNFINISHED, node, "bucket", "create", "past")
    assert request(node, "GET", "/photos/open") == (200, PICTURE)
    cairn(node, *restore, "--bucket", "photos", "--as", "past", "--resume")
    resources = json.loads(request(node, "GET", "/past?policy")[1])["Statement"][0]["Resource"]
    assert resources == ["arn:aws:s3:::past/secret", "arn:aws:s3:::past*/hidden"]
    assert [request(node, "GET", f"/past/{name}")[0] for name in ("open", "secret", "hidden")] == [200, 403, 403]


def a_dropped_database(node):
    sql(node, "DROP DATABASE shop WITH (FORCE)")
    cairn(node, *restore, "--database", "shop")
    check_shop(node, "shop")
    before = ticks(node, "shop")
    wait_until(lambda: ticks(node, "shop") > before, "the schedule runs")


def a_checkpoint(node, directory):
    words = [node.binary, "restore", "--from", cairn(node, "checkpoint").strip(), "--data", directory]
    done = subprocess.run(words, capture_output=True, text=True)
    assert done.returncode == 1 and "large files, and this one has 6" in done.stderr, done
    subprocess.run([*words, "--without-large-files"], check=True)


with Cluster(sys.argv[1], 1) as source, Cluster(sys.argv[1], 3) as target:
    old, place = source.nodes[0], source.directory / "backups"
    restore = ["backup", "restore", "--from", place]
    fill(old)
    with Archiver(old, place) as archiver:
        archiver.wait_for(next_second())
        a_whole_restore(target.nodes)
        parts_beside_their_sources(old)
    a_dropped_database(target.nodes[2])
    a_checkpoint(old, source.directory / "restored")
