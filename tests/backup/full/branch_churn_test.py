#!/usr/bin/python3
"""While branches are created, reset and dropped, every backup succeeds at once, and every second can be restored."""
# SPDX-License-Identifier: Apache-2.0
import os
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import Archiver, cairn, keys_client, next_second, refused, sql, time_text  # noqa: E402
from cluster import WITHOUT_UNDO, Cluster, wait_until  # noqa: E402
from projects import create_branch  # noqa: E402

BACKUPS = 3


def churn():
    while not stopping.is_set():
        trial = create_branch(node, "trial")
        keys_client(node, "carts", username=trial.user, password=trial.password).set("k", "branch")
        cairn(node, "branch", "reset", "trial")
        cairn(node, "branch", "drop", "trial")
        rounds.append(time.time())


# Without undo, a branch's database is dropped at once too.
with Cluster(sys.argv[1], 5, [*WITHOUT_UNDO, "--partitions", "2"]) as cluster:
    node, place = cluster.nodes[4], cluster.directory / "backups"
    stopping, rounds = threading.Event(), []
    sql(node, "CREATE DATABASE shop")
    sql(node, "CREATE TABLE orders AS SELECT generate_series(1, 1000) n", database="shop")
    cairn(node, "table", "create", "carts", "--db", "1")
    keys_client(node, "carts").mset({f"cart{number}": number for number in range(100)})
    for number in range(40):  # so that a backup outlasts several drops
        keys_client(node).set(f"large{number}", os.urandom(50_000))
    thread = threading.Thread(target=churn, daemon=True)
    with Archiver(node, place) as archiver:
        wait_until(archiver.last_second, "the archive has begun")
        first = next_second()
        thread.start()
        for _ in range(BACKUPS):
            said = cairn(cluster.nodes[1], "backup", "create", "--to", place, "--rate", "512KiB", "--parallel", "1")
            assert "beginning again" not in said, said
    # These tables come and go while nobody archives, and are written as soon as they exist.
    wanted = len(rounds) + 6
    wait_until(lambda: len(rounds) >= wanted, "more branches have been dropped")
    stopping.set()
    thread.join()
    with Archiver(node, place) as archiver:
        last = next_second()
        archiver.wait_for(last)
        wait_until(lambda: not sql(node, "SELECT 1 FROM cairn.holds WHERE starts_with(name, '_dropped.')"),
                   "the dropped tables are purged")
    print(f"{len(rounds)} rounds in {last - first} seconds")
    # A whole restore checks for gaps before it finds that the cluster is not empty.
    for second in range(first, last + 1):
        refused("is not empty", node, "backup", "restore", "--from", place, "--at", time_text(second))
    for second in range(first + 1, last, max((last - first) // 4, 1)):
        with Cluster(sys.argv[1], 1) as target:
            copy = target.nodes[0]
            cairn(copy, "backup", "restore", "--from", place, "--at", time_text(second))
            assert keys_client(copy, "carts").dbsize() == 100
            cairn(copy, "branch", "list")
