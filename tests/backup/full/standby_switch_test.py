#!/usr/bin/python3
"""What a planned switch must not lose or leave behind: writes under load, jobs, a subscription and settings."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import itertools
import secrets
import sys
import threading
from pathlib import Path

import psycopg2
import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import cairn, keys_client, refused, sql  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from schedule_client import restorable, state  # noqa: E402
from standby_client import wait_applied  # noqa: E402


def fails(kind, call, *arguments):
    try:
        call(*arguments)
    except kind:
        return True
    return False


def transactions_of_redis_read():
    client = redis.Redis(copy.host, copy.port)
    assert client.pipeline().get("a").strlen("a").execute() == [b"1", 1]
    assert client.pipeline().get("a").get("b").dbsize().execute() == [b"1", b"2", 2]
    assert fails(redis.ReadOnlyError, client.pipeline().get("a").incr("a").execute)
    for is_changed in (False, True):
        watching = client.pipeline()
        watching.watch("b")
        if is_changed:
            keys_client(primary).set("b", 3)
            wait_applied(copy)
        watching.multi()
        assert fails(redis.WatchError, watching.get("b").execute) == is_changed


def a_drop_reaches_open_sessions():
    with contextlib.closing(psycopg2.connect(host=copy.host, port=copy.port, dbname="other", user="cairn")) as reader:
        reader.autocommit = True
        reader.cursor().execute("TABLE one")
        sql(primary, "DROP DATABASE other")
        wait_applied(copy)
        assert fails(psycopg2.errors.InvalidCatalogName, reader.cursor().execute, "TABLE one")


def write(node, name):
    for number in itertools.count():
        if stopping.wait(0.02):
            return
        text = f"{name}{number}"
        with contextlib.suppress(redis.RedisError):
            redis.Redis(node.host, node.port).set(text, 1)
            keys.add(text.encode())
        with contextlib.suppress(psycopg2.Error):
            sql(node, f"INSERT INTO notes VALUES ('{text}'); SELECT cairn.produce('notes', '', '{text}')")
            notes.add((text,))


def jobs_run(node):
    number = next(numbers)
    sql(source, f"INSERT INTO fed VALUES ({number})")
    wait_until(lambda: sql(node, "TABLE counted") == [(number,)], "the subscription and the view go on")


def a_demoted_cluster_rests():
    cairn(primary, "standby", "demote")
    sql(source, f"INSERT INTO fed VALUES ({next(numbers)})")
    wait_until(lambda: sql(source, "SELECT active FROM pg_replication_slots") == [(False,)], "the slot is free")
    for node in first.nodes:
        assert not node.is_started or fails(redis.ReadOnlyError, keys_client(node).set, "a", 2)


def a_change_of_mind_is_no_planned_switch():
    wait_applied(copy)
    cairn(primary, "standby", "promote")
    keys_client(primary).set("reopened", 1)
    keys.add(b"reopened")
    refused("may lack writes", copy, "standby", "promote", "--planned")
    jobs_run(primary)
    for job, in sql(primary, "SELECT id FROM cairn.jobs"):
        logs = cairn(primary, "job", "logs", job)
        assert "did not renew its lease" in logs and "read-only" not in logs, f"job {job} has not rested: {logs}"


with Cluster(sys.argv[1], 0) as first, Cluster(sys.argv[1], 0) as second, Cluster(sys.argv[1]) as third:
    place = first.directory / "places" / "shop"
    place.mkdir(parents=True)
    key = first.directory / "backup.key"
    key.write_text(secrets.token_hex(32))
    for cluster, count in ((first, 3), (second, 1)):
        cluster.options = ["--backup-places", str(place.parent)]
        for _ in range(count):
            cluster.new_node().start()
            cluster.nodes[-1].wait_ready()
        cluster.wait_healthy()
    primary, copy, source = first.nodes[0], second.nodes[0], third.nodes[0]
    sql(source, "CREATE TABLE fed (id int PRIMARY KEY)", "CREATE PUBLICATION feed FOR TABLE fed")
    sql(primary, "CREATE TABLE fed (id int PRIMARY KEY)", "CREATE TABLE notes (name text PRIMARY KEY)",
        "CREATE MATERIALIZED VIEW counted WITH (continuous) AS SELECT count(*) FROM fed", "CREATE DATABASE other",
        f"CREATE SUBSCRIPTION feed CONNECTION 'host={source.host} port={source.port} user=cairn dbname=cairn' "
        "PUBLICATION feed", "SELECT cairn.create_topic('notes')")
    sql(primary, "CREATE TABLE one AS SELECT 1", database="other")
    keys_client(primary).mset({"a": 1, "b": 2})
    for name in ("replace-after", "merge-after", "move-spread"):
        cairn(primary, "settings", "set", name, "30m")
    cairn(primary, "backup", "schedule", "set", "--to", place, "--every", "1h", "--archive", "--key-file", key)
    wait_until(lambda: restorable(primary).get("spans"), "the archive has begun")
    cairn(copy, "standby", "start", "--from", place, "--key-file", key)
    wait_applied(copy)
    assert not state(copy).get("unrestored")
    refused("it is a standby", copy, "project", "enter", "shop")
    transactions_of_redis_read()
    a_drop_reaches_open_sessions()

    cairn(primary, "settings", "set", "replace-after", "40m")
    cairn(primary, "settings", "reset", "move-spread")
    cairn(copy, "settings", "set", "merge-after", "50m")
    keys, notes, numbers, stopping = set(), set(), itertools.count(1), threading.Event()
    writers = [threading.Thread(target=write, args=pair, daemon=True) for pair in zip(first.nodes, "xyz")]
    for writer in writers:
        writer.start()
    jobs_run(primary)
    a_demoted_cluster_rests()
    a_change_of_mind_is_no_planned_switch()
    first.nodes[2].kill()
    a_demoted_cluster_rests()
    first.nodes[2].start()
    first.nodes[2].wait_ready()
    assert fails(redis.RedisError, keys_client(first.nodes[2]).set, "a", 2)
    assert "unfinished" not in cairn(primary, "backup", "create", "--to", place.with_name("last"), "--key-file", key)
    assert "nothing is lost" in cairn(copy, "standby", "promote", "--planned")
    stopping.set()
    for writer in writers:
        writer.join()

    assert len(keys) > 1 and keys <= set(keys_client(copy).keys())
    assert notes and notes <= set(sql(copy, "TABLE notes"))
    assert notes <= set(sql(copy, "SELECT _value FROM read_topic('notes') AS records (_value text)"))
    sql(copy, "ALTER SUBSCRIPTION feed ENABLE")
    jobs_run(copy)
    shown = [sql(copy, f"SHOW cairn.{name}")[0][0] for name in ("replace_after", "merge_after", "move_spread")]
    assert shown == ["40m", "50m", "1m"], shown
    assert len(state(copy)["unrestored"]) == 1
    cairn(copy, "check")
