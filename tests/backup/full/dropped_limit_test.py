#!/usr/bin/python3
"""With users, the archive gets a small dropped table. A large one yields to hold-limit, with an alert and a gap."""
# SPDX-License-Identifier: Apache-2.0
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import (ENVIRONMENT, Archiver, cairn, keys_client, next_second, refused, request, sql,  # noqa: E402
                           time_text)
from cluster import Cluster, wait_until  # noqa: E402

PASSWORD = "a password"


def keys(table):
    return keys_client(node, table, username="root", password=PASSWORD)


def holds():
    rows = sql(node, "SELECT coalesce(table_name, name), state FROM cairn.holds", user="root", password=PASSWORD)
    return dict(rows)


# A table's size is that on disk, so its rows must be flushed.
with Cluster(sys.argv[1], 1, ["--hold-limit", "1MiB", "--engine-flush-interval", "500ms"]) as cluster:
    node, place = cluster.nodes[0], cluster.directory / "backups"
    cairn(node, "user", "create", "root", "--role", "admin", "--password-stdin", stdin=PASSWORD)
    ENVIRONMENT.update(CAIRN_USER="root", CAIRN_PASSWORD=PASSWORD)
    for name in "small", "large":
        cairn(node, "table", "create", name, "--partitions", "1")
    for number in range(40):
        keys("large").set(f"key{number}", os.urandom(60_000))
    with Archiver(node, place) as archiver:
        archiver.wait_for(time.time())
    keys("small").set("k", "last")
    before = next_second()
    for name in "small", "large":
        cairn(node, "table", "drop", name, "--yes", "--force")
    assert {"small", "large"} <= set(holds())
    wait_until(lambda: "large" not in holds(), "the large table is given up")
    wait_until(lambda: b"HoldGrowing" in request(node, "GET", "/api/alerts", login=f"root:{PASSWORD}")[1], "it alerts")
    assert "hold.table_given_up table=large" in node.log.read_text()
    assert holds()["archive"] == holds()["small"] == "active"
    with Archiver(node, place) as archiver:
        archiver.wait_for(time.time())
    restore = ["backup", "restore", "--from", place, "--at", time_text(before), "--table"]
    refused("table 'large' was not archived", node, *restore, "large")
    cairn(node, *restore, "small")
    assert keys("small").get("k") == b"last"
