#!/usr/bin/python3
"""A standby follows what is more than a write: migrations, drops, repartitions, a new key and expiry."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import secrets
import signal
import sys
import time
from pathlib import Path

import psycopg2
import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import cairn, keys_client, put_file, refused, request, sql  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from schedule_client import restorable, wait_archived  # noqa: E402
from standby_client import standby, wait_applied  # noqa: E402

OLD_KEY, NEW_KEY = secrets.token_hex(32), secrets.token_hex(32)


def write_keys(path, *keys):
    path.with_suffix(".new").write_text("".join(f"{key}\n" for key in keys))
    path.with_suffix(".new").rename(path)


def start(source, **expected):
    return cairn(copy, "standby", "start", "--from", source, "--key-file", copy_keys, **expected)


def dump_keys(node, table=None):
    readers = {b"string": "GET {}", b"list": "LRANGE {} 0 -1", b"hash": "HGETALL {}", b"set": "SORT_RO {} ALPHA",
               b"zset": "ZRANGE {} 0 -1 WITHSCORES", b"stream": "XRANGE {} - +"}
    client = keys_client(node, table)
    return {key: (client.execute_command(*readers[client.type(key)].format(key.decode()).split()),
                  client.execute_command("PEXPIRETIME", key)) for key in client.keys()}


def tables_of(node):
    return {table["name"]: (table["partitioning"], table["keys-max"])
            for table in json.loads(cairn(node, "table", "list", "--json"))["tables"]}


def same(read, *arguments):
    wait_applied(copy)
    expected, found = read(primary, *arguments), read(copy, *arguments)
    assert found == expected, (found, expected)
    return found


def change_collections(round_number):
    pipeline = keys_client(primary).pipeline(transaction=False)
    for n in range(300 * round_number, 300 * round_number + 300):
        pipeline.rpush("queue", n).zadd("ranks", {n % 400: n}).hset("fields", n % 500, n).xadd("events", {"n": n})
        pipeline.sadd("members", n).append("text", "x" * 300)
    pipeline.lpop("queue", 100).zpopmin("ranks", 30).hdel("fields", round_number).xtrim("events", 400).execute()


def collections_catch_up_in_one_step():
    """While the standby stands still, the same keys are patched, replaced and patched again."""
    copy.process.send_signal(signal.SIGSTOP)
    for round_number in range(1, 4):
        change_collections(round_number)
        if round_number == 2:
            keys_client(primary).rename("members", "former")
        wait_archived(primary, time.time()) if round_number == 3 else time.sleep(1)
    copy.process.send_signal(signal.SIGCONT)
    assert len(same(dump_keys)) == 7


def prolonged_keys_do_not_expire():
    """The standby hears of the new deadline only after the old one has passed, and then gets only a patch."""
    client = keys_client(primary)
    client.pipeline().rpush("session", *range(100)).expire("session", 8).execute()
    deadline = time.time() + 8
    wait_applied(copy)
    hidden = place.with_name("hidden")
    os.symlink(hidden, link.with_name("next"))
    os.replace(link.with_name("next"), link)
    start(link, code=1)
    copy.stop()
    is_prolonged = client.pipeline().persist("session").rpush("session", 100).execute()[0]
    copy.start()
    wait_until(lambda: standby(copy).get("problem"), "the standby says that it is held up")
    wait_until(lambda: time.time() > deadline + 1.5, "the key has expired")
    assert "is held up" in cairn(copy, "standby", "show")
    start(place)
    found = same(dump_keys)
    assert not is_prolonged or len(found[b"session"][0]) == 101
    assert not standby(copy).get("problem")


def migrations_reach_open_sessions():
    reader = psycopg2.connect(host=copy.host, port=copy.port, dbname="cairn", user="cairn")
    reader.autocommit = True
    cursor = reader.cursor()
    cursor.execute("PREPARE everything AS SELECT row_to_json(notes)::text FROM notes WHERE id = 1; EXECUTE everything")
    sql(primary, "ALTER TABLE notes ADD COLUMN stars int DEFAULT 3", "CREATE INDEX ON notes (stars)",
        "UPDATE notes SET body = 'x' || body WHERE id < 3", "DROP TABLE scrap",
        "CREATE TABLE spread (id int PRIMARY KEY) PARTITION BY HASH (id)",
        *(f"CREATE TABLE spread{n} PARTITION OF spread FOR VALUES WITH (MODULUS 2, REMAINDER {n})" for n in range(2)),
        "INSERT INTO spread SELECT generate_series(1, 5000)", "CREATE DATABASE other")
    sql(primary, "CREATE TABLE one AS SELECT 1", database="other")
    same(sql, "SELECT id, md5(body), stars FROM notes WHERE stars = 3 ORDER BY id")
    same(sql, "SELECT count(*), sum(id) FROM spread")
    assert sql(copy, "TABLE one", database="other") == [(1,)]
    cursor.execute("EXECUTE everything")
    assert json.loads(cursor.fetchone()[0])["stars"] == 3
    assert sql(copy, "SELECT to_regclass('scrap'), pg_last_xact_replay_timestamp() > now() - interval '1 min'") == \
        [(None, True)]
    reader.close()


def tables_are_replaced():
    for name in ("again", "reshaped", "flushed"):
        keys_client(primary, name).mset({f"{name}{n}": n for n in range(50)})
    wait_applied(copy)
    cairn(primary, "table", "drop", "again", "--yes", "--force")
    cairn(primary, "table", "create", "again", "--partitioning", "range")
    keys_client(primary, "again").set("new", 1)
    keys_client(primary, "flushed").flushdb()
    keys_client(primary, "flushed").set("later", 1)
    cairn(primary, "table", "alter", "flushed", "--keys-max", "1000")
    cairn(primary, "table", "repartition", "reshaped", "--partitioning", "range")
    wait_until(lambda: tables_of(primary)["reshaped"][0] == "range", "the table is repartitioned")
    keys_client(primary, "reshaped").delete("reshaped1")
    same(tables_of)
    assert [len(same(dump_keys, name)) for name in ("again", "reshaped", "flushed")] == [1, 49, 1]


def files_are_replaced():
    for content in (os.urandom(5 << 20), os.urandom(100_000)):
        put_file(primary, "/pictures/a", content)
        wait_applied(copy)
        assert request(copy, "GET", "/pictures/a") == (200, content)


def the_key_is_rotated():
    """The primary is killed as it changes over, and the standby gets the new key too late."""
    write_keys(primary_keys, NEW_KEY, OLD_KEY)
    keys_client(primary).set("rotated", "before the kill")
    primary.kill()
    primary.start()
    primary.wait_ready()
    keys_client(primary).set("rotated", "after the kill")
    wait_until(lambda: "key" in (standby(copy).get("problem") or ""), "the standby asks for the key")
    write_keys(copy_keys, NEW_KEY, OLD_KEY)
    assert same(dump_keys)[b"rotated"][0] == b"after the kill"


def unarchived_tables_are_named():
    cairn(primary, "table", "create", "merged", "--replication", "multi", "--replicas", "1")
    wait_until(lambda: standby(copy).get("stale_tables") == "merged", "the standby names the table")
    refused("table 'merged'", primary, "standby", "demote")
    keys_client(primary).set("still", "writable")


def promotion_says_what_is_lost():
    sql(primary, "CREATE MATERIALIZED VIEW counted WITH (continuous) AS SELECT count(*) FROM notes")
    wait_until(lambda: sql(primary, "TABLE counted") == [(20,)], "the view has its rows")
    sql(primary, "DELETE FROM notes WHERE id = 20")
    wait_archived(primary, time.time())
    primary.kill()
    said = cairn(copy, "standby", "promote")
    assert "is lost" in said and "merged" in said and "has the promotion's mark" in said, said
    sql(copy, "INSERT INTO notes (body) VALUES ('new'), ('newer')")
    wait_until(lambda: sql(copy, "TABLE counted") == [(21,)], "the view goes on")
    assert keys_client(copy).get("still") == b"writable"
    assert "takes writes already" in cairn(copy, "standby", "promote")
    cairn(copy, "check")


with Cluster(sys.argv[1], 0) as first, Cluster(sys.argv[1], 0) as second:
    place, link = first.directory / "places" / "shop", first.directory / "places" / "link"
    place.mkdir(parents=True)
    link.symlink_to(place)
    primary_keys, copy_keys = first.directory / "backup.key", second.directory / "backup.key"
    write_keys(primary_keys, OLD_KEY)
    write_keys(copy_keys, OLD_KEY)
    for cluster in (first, second):
        cluster.options = ["--backup-places", str(place.parent)]
        cluster.new_node().start()
    primary, copy = first.nodes[0], second.nodes[0]
    primary.wait_ready()
    copy.wait_ready()
    change_collections(0)
    for table in ("again", "reshaped", "flushed"):
        cairn(primary, "table", "create", table)
    sql(primary, "CREATE TABLE notes (id serial PRIMARY KEY, body text)",
        "INSERT INTO notes (body) SELECT repeat(md5(n::text), n * 200) FROM generate_series(1, 20) n",
        "CREATE TABLE scrap AS SELECT generate_series(1, 3000)")
    put_file(primary, "/pictures", b"")
    assert "no finished backup" in start(link, code=1)
    refused("no working archive", primary, "standby", "demote")
    cairn(primary, "backup", "schedule", "set", "--to", place, "--every", "1h", "--archive", "--key-file", primary_keys)
    wait_until(lambda: restorable(primary).get("spans"), "the archive has begun")
    keys_client(copy).set("own", 1)
    assert "must begin empty" in start(link, code=1)
    keys_client(copy).delete("own")
    start(link)
    same(dump_keys)
    refused("read-only", copy, "backup", "restore", "--from", place, "--table", "again", "--as", "more",
            "--key-file", copy_keys)
    try:
        keys_client(copy).eval("return redis.call('SET', KEYS[1], 1)", 1, "scripted")
        raise AssertionError("a script has written")
    except redis.ResponseError as refusal:
        assert "read-only" in str(refusal), refusal

    for check in (collections_catch_up_in_one_step, prolonged_keys_do_not_expire, migrations_reach_open_sessions,
                  tables_are_replaced, files_are_replaced, the_key_is_rotated, unarchived_tables_are_named,
                  promotion_says_what_is_lost):
        began = time.time()
        check()
        print(f"{check.__name__}: {time.time() - began:.1f} s", flush=True)
    copy.stop()
