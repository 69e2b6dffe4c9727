#!/usr/bin/python3
"""What an archive lacks is refused by name, and neither it nor a retention keeps space without bound."""
# SPDX-License-Identifier: Apache-2.0
import os
import shutil
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import (Archiver, cairn, keys_client, next_second, refused, request, sql,  # noqa: E402
                           time_text)
from cluster import Cluster, wait_until  # noqa: E402


def value_at(node, place, second, table):
    name = f"copy-{os.urandom(4).hex()}"
    cairn(node, "backup", "restore", "--from", place, "--at", time_text(second), "--table", table, "--as", name)
    return keys_client(node, name).get("k")


def check_gaps(node, place):
    restore = ["backup", "restore", "--from", place, "--at"]
    cairn(node, "table", "create", "dealt", "--partitioning", "round-robin")
    with Archiver(node, place) as archiver:
        archiver.wait_for(time.time())
        for name in "moved", "dropped":  # these are younger than the backup
            cairn(node, "table", "create", name, "--partitions", "1")
            keys_client(node, name).set("k", "before")
        before = next_second()
        archiver.wait_for(before)
        cairn(node, "table", "drop", "dropped", "--yes", "--force")
        cairn(node, "table", "repartition", "moved", "--partitioning", "range")
        keys_client(node, "moved").set("k", "after")
        archiver.wait_for(time.time() + 3)
        after = next_second()
        with Archiver(node, place) as successor:
            assert archiver.process.wait() == 1
            successor.wait_for(after)
    assert [value_at(node, place, before, name) for name in ("moved", "dropped")] == [b"before"] * 2
    assert value_at(node, place, after, "moved") == b"after"
    refused("no key-value table 'dropped'", node, *restore, time_text(after), "--table", "dropped")
    refused("table 'dealt' was not archived", node, *restore, time_text(after))
    return after


def check_the_limit(node, place, archived):
    """Nobody archives, until the cluster gives the changes up."""
    for number in range(40):
        keys_client(node).set(f"large{number}", os.urandom(60_000))
    lost = next_second()
    state = "SELECT state FROM cairn.holds WHERE name <> 'retention'"
    wait_until(lambda: sql(node, state) == [("lost",)], "the hold is lost")
    wait_until(lambda: b"HoldGrowing" in request(node, "GET", "/api/alerts")[1], "the alert fires")
    keys_client(node).set("k", "anew")
    with Archiver(node, place) as archiver:
        archiver.wait_for(time.time())
        refused("does not reach", node, "backup", "restore", "--from", place, "--at", time_text(lost))
        assert value_at(node, place, archived, "moved") == b"after"
        cairn(node, "backup", "create", "--to", place, "--keep", "1")
        latest = next_second()
        archiver.wait_for(latest)
    refused("does not reach", node, "backup", "restore", "--from", place, "--at", time_text(archived))
    assert value_at(node, place, latest, "default") == b"anew"
    assert "the archive is whole" in cairn(node, "backup", "verify", "--from", place)


def check_a_full_disk(cluster):
    node = cluster.nodes[0]
    node.stop()
    reserve = min(shutil.disk_usage(cluster.directory).free // 8, 1 << 40)
    node.options += ["--disk-reserve", f"{reserve >> 20}MiB"]
    node.start()
    node.wait_ready()
    cairn(node, "backup", "end-archive")
    wait_until(lambda: sql(node, "SELECT name, state FROM cairn.holds") == [("retention", "active")], "it is retained")
    sql(node, "CREATE DATABASE gone")
    sql(node, "CREATE TABLE t ()", database="gone")
    tables = sql(node, "SELECT count(*) FROM cairn.tables")
    sql(node, "DROP DATABASE gone")
    assert sql(node, "SELECT name FROM cairn.undoable()") == [("gone",)]
    wait_until(lambda: sql(node, "SELECT count(*) FROM cairn.tables") < tables, "the database's table is dropped")
    wait_until(lambda: sql(node, "SELECT name FROM cairn.undoable()") == [], "it is no longer listed")
    assert "hold.shortened" in node.log.read_text()


with Cluster(sys.argv[1], 1, ["--hold-limit", "1MiB"]) as cluster:
    backups = cluster.directory / "backups"
    check_the_limit(cluster.nodes[0], backups, check_gaps(cluster.nodes[0], backups))
    check_a_full_disk(cluster)
