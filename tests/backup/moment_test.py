#!/usr/bin/python3
"""A backup has the keys as they were at its moment, although all are deleted or changed before they are read."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-tier: quick
import random
import signal
import subprocess
import sys

from backup_client import cairn, command, keys_client
from cluster import Cluster, wait_until

TABLES = ("default", "ordered")
BALLAST = random.Random(0).randbytes(3_000_000)
# Some keys have a slot to themselves, and more than fit a page share one.
VALUES = {f"{tag}key:{number}": b"%d" % number for tag in ("", "{shared}") for number in range(1500)}
FIELDS = {b"field %d" % number: b"old" for number in range(100)}

with Cluster(sys.argv[1], 1) as cluster:
    node, place = cluster.nodes[0], cluster.directory / "backups"
    cairn(node, "table", "create", "ordered", "--partitioning", "range")
    keys_client(node).set("ballast{06S}", BALLAST)  # in slot 0, so it is read first
    for table in TABLES:
        keys_client(node, table).mset(VALUES)
        keys_client(node, table).hset("hash", mapping=FIELDS)

    with subprocess.Popen(command(node, "backup", "create", "--to", place, "--parallel", 1, "--rate",
                                  "2MiB")) as backup:
        wait_until(lambda: list(place.glob("blocks/*")), "the backup has its moment")
        backup.send_signal(signal.SIGSTOP)
        try:
            for table in TABLES:
                keys = keys_client(node, table)
                keys.delete(*list(VALUES)[:2000])
                keys.mset({"{shared}key:1499": "new", "{shared}later": "new"})
                keys.hset("hash", mapping={"field 1": "new", "later": "new"})
                keys.hdel("hash", "field 2")
        finally:
            backup.send_signal(signal.SIGCONT)
    assert backup.returncode == 0

    for table, others in zip(TABLES, (2, 1)):
        count = len(VALUES) + others
        assert f"restored {count:,} keys" in cairn(node, "backup", "restore", "--from", place, "--table", table, "--as",
                                                   f"{table}-then")
        keys = keys_client(node, f"{table}-then")
        assert (keys.dbsize(), keys.mget(VALUES), keys.hgetall("hash")) == (count, list(VALUES.values()), FIELDS)
