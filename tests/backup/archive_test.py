#!/usr/bin/python3
"""An archive of three nodes gives all models and files as they were at a chosen second, also after kills."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import random
import secrets
import shutil
import sys
import time

import pymongo
from backup_client import (Archiver, Bank, cairn, check_bank, keys_client, next_second, put_file, refused,
                           request, sql, time_text)
from cluster import Cluster

SCHEMA = ["CREATE TABLE items (id serial PRIMARY KEY, name text UNIQUE, note text)",
          "CREATE TABLE spread (k int PRIMARY KEY, v int) WITH (partitioning = 'hash', partitions = 2)",
          "CREATE TABLE parted (k int) PARTITION BY RANGE (k)",
          "CREATE TABLE parted_low PARTITION OF parted FOR VALUES FROM (0) TO (10)",
          "CREATE TABLE parted_rest PARTITION OF parted DEFAULT"]
READERS = {b"string": lambda keys, key: keys.get(key), b"hash": lambda keys, key: keys.hgetall(key),
           b"list": lambda keys, key: keys.lrange(key, 0, -1), b"set": lambda keys, key: keys.smembers(key),
           b"zset": lambda keys, key: (keys.zrange(key, 0, -1, withscores=True), keys.zrank(key, "m250")),
           b"stream": lambda keys, key: keys.xrange(key)}


def documents(node):
    return pymongo.MongoClient(node.host, node.port, directConnection=True).shop


def change(node, step):
    for table in (None, "ordered"):
        keys = keys_client(node, table)
        keys.mset({f"{{plain}}{number}": step for number in range(step * 20, step * 20 + 50)})
        keys.delete(f"{{plain}}{step * 20 - 1}", "again")
        keys.sadd("again", *range(step, step + 10))
        keys.set("long", random.Random(step).randbytes(200_000))
        keys.set("expires", step, pxat=4_000_000_000_000 + step)
        keys.hset("hash", mapping={f"f{number}": step for number in range(step * 100, step * 100 + 200)})
        keys.hdel("hash", f"f{step * 100 - 1}")
        keys.rpush("queue", *range(step, 300))
        keys.lpop("queue", 100)
        keys.zadd("sorted", {f"m{number}": number * step % 17 for number in range(step * 100, step * 100 + 300)})
        keys.xadd("stream", {"step": step}, id=f"{step + 1}-1")
    sql(node, f"INSERT INTO items (name) SELECT '{step} ' || n FROM generate_series(1, 1200) n",
        f"DELETE FROM items WHERE id % 7 = {step}", f"UPDATE items SET note = repeat('{step}', 70000) WHERE id = 6",
        f"INSERT INTO spread SELECT n, {step} FROM generate_series({step} * 50, {step} * 50 + 49) n",
        f"INSERT INTO parted VALUES ({step}), ({step} + 10)", f"CREATE INDEX ON items ((id + {step}))",
        f"CREATE TABLE loaded{step} AS SELECT n FROM generate_series(1, 3000) n",
        f"DROP TABLE IF EXISTS loaded{step - 1 if step else 9}", database="shop")
    documents(node).orders.insert_many({"_id": step * 100 + number, "tags": [step, number]} for number in range(30))
    documents(node).orders.update_many({"tags": 3}, {"$set": {"step": step}})
    put_file(node, "/pictures/replaced", random.Random(step).randbytes(300_000))
    put_file(node, f"/pictures/{step}", random.Random(step).randbytes(100 + step % 2 * 100_000))
    request(node, "DELETE", f"/pictures/{step - 2}")


def tables_of(node, database):
    names = sql(node, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'", database=database)
    for name, in names:
        assert sql(node, f"SELECT * FROM cairn.check_table('{name}')", database=database) == []
    return {name: sql(node, f"SELECT * FROM {name} ORDER BY 1", database=database) for name, in names}


def keys_of(node, table):
    keys = keys_client(node, table)
    names = keys.scan_iter(count=1000) if table is None else keys.execute_command("RANGE", "", "", "KEYS")[1]
    return {key: (READERS[keys.type(key)](keys, key), keys.execute_command("PEXPIRETIME", key))
            for key in names if not key.startswith(b"account:")}


def contents(node):
    answers = {name: request(node, "GET", f"/pictures/{name}") for name in ("replaced", *range(4))}
    return {"default": keys_of(node, None), "ordered": keys_of(node, "ordered"), "tables": tables_of(node, "shop"),
            "documents": list(documents(node).orders.find()),
            "files": {name: content for name, (status, content) in answers.items() if status == 200}}


def check_bad_input(node, place, key, second):
    restore = ["backup", "restore", "--from", place, "--at"]
    refused("give its key with --key-file", node, *restore, time_text(second))
    other = key.with_name("other")
    other.write_text(secrets.token_hex(32))
    refused("another key", node, *restore, time_text(second), "--key-file", other)
    other.write_text("too short")
    refused("64 hexadecimal digits", node, *restore, time_text(second), "--key-file", other)
    for outside in (second - 3600, second + 3600):
        refused("does not reach", node, *restore, time_text(outside), "--key-file", key)
    for text in ("yesterday", "2026-02-30T00:00:00Z", "2026-12-28T09:14:00", "2026-12-28T09:14:00.5Z", ""):
        cairn(node, *restore, text, code=2)
    damaged = place.with_name("damaged")
    shutil.copytree(place, damaged)
    for block in damaged.glob("changes/*"):
        block.write_bytes(block.read_bytes()[:-1])
    refused("is damaged", node, "backup", "verify", "--from", damaged, "--key-file", key)
    refused("is damaged", node, "backup", "restore", "--from", damaged, "--at", time_text(second), "--key-file", key)
    assert keys_client(node).dbsize() == 0


with Cluster(sys.argv[1], 3) as source, Cluster(sys.argv[1], 1) as target:
    old, new, place, key = source.nodes[2], target.nodes[0], source.directory / "backups", source.directory / "key"
    key.write_text(secrets.token_hex(32) + "\n")
    restore = ["backup", "restore", "--from", place, "--key-file", key, "--at"]
    cairn(old, "table", "create", "ordered", "--partitioning", "range")
    cairn(old, "bucket", "create", "pictures")
    sql(old, "CREATE DATABASE shop")
    sql(old, *SCHEMA, database="shop")
    change(old, 0)
    with Bank(old):
        with Archiver(old, place, "--key-file", key) as archiver:
            archiver.wait_for(time.time())
            change(old, 1)
            early, early_second = contents(old), next_second()
            source.nodes[0].kill()
            keys_client(old, "ordered").flushdb()
        change(old, 2)  # the cluster keeps this for the next archiver
        with Archiver(old, place, "--key-file", key) as archiver:
            late, late_second = contents(old), next_second()
            change(old, 3)
            sql(old, "DROP DATABASE shop")
            archiver.wait_for(time.time())
            cairn(old, "backup", "end-archive")
            assert archiver.process.wait() == 1
    assert (holds := sql(old, "SELECT name FROM cairn.holds")) == [("retention",)], holds
    listed = cairn(old, "backup", "list", "--from", place, "--key-file", key)
    assert listed.count("archived from") == 1, listed
    assert "the archive is whole" in cairn(old, "backup", "verify", "--from", place, "--key-file", key)
    for path in place.glob("*/[0-9a-f]*"):
        is_unwritten = path.suffix == ".new" and not any(path.read_bytes())  # the first archiver was killed there
        assert is_unwritten or path.read_bytes().startswith(b"CAIRNENC"), path

    check_bad_input(new, place, key, late_second)
    cairn(new, *restore, time_text(late_second))
    assert contents(new) == late
    check_bank(new)

    cairn(new, *restore, time_text(early_second), "--database", "shop", "--as", "early")
    cairn(new, *restore, time_text(early_second), "--table", "ordered", "--as", "early")
    cairn(new, *restore, time_text(early_second), "--bucket", "pictures", "--as", "early")
    assert (tables_of(new, "early"), keys_of(new, "early")) == (early["tables"], early["ordered"])
    assert all(request(new, "GET", f"/early/{name}") == (200, content) for name, content in early["files"].items())
    refused("no SQL database 'shop'", new, *restore, "latest", "--database", "shop", "--as", "latest")
