#!/usr/bin/python3
"""Backups and restores survive a killed node, and their own interruption. A full disk leaves earlier backups whole."""
# SPDX-License-Identifier: Apache-2.0
import json
import random
import resource
import signal
import subprocess
import sys
from pathlib import Path

from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from backup_client import (Bank, cairn, check_bank, command, keys_client, put_file, refused,  # noqa: E402
                           request, restored_keys, sql)

VALUES = {f"value:{number}": random.Random(number).randbytes(20_000) for number in range(1000)}
FILE = random.Random(0).randbytes(9_000_000)


def retentions(node):
    return {replica["retention_ms"] for replica in node.status()["replicas"] if replica["table"] == 1}


def limit_file_size():
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    resource.setrlimit(resource.RLIMIT_FSIZE, (10_000, 10_000))


with Cluster(sys.argv[1], 3) as source:
    first, second, third = source.nodes
    place = source.directory / "backups"
    for key, value in VALUES.items():
        keys_client(first).set(key, value)
    cairn(first, "bucket", "create", "files")
    put_file(first, "/files/large", FILE)
    sql(first, "CREATE DATABASE spread")
    sql(first, "CREATE TABLE customer (id int PRIMARY KEY) WITH (partitioning = 'hash', partitions = 4)",
        "CREATE TABLE purchase (customer int PRIMARY KEY) WITH (key = 'customer', colocate_with = 'customer')",
        "INSERT INTO customer SELECT generate_series(1, 100)", "INSERT INTO purchase SELECT generate_series(1, 50)",
        database="spread")
    cairn(first, "table", "create", "agreed", "--replication", "multi", "--conflicts", "paxos", "--partitions", "2")
    keys_client(first, "agreed").hset("register", "field", "value")

    with Bank(second):
        killed = subprocess.Popen(command(first, "backup", "create", "--to", place, "--rate", "100KiB"))
        wait_until(lambda: retentions(first) != {0}, "the backup holds history")
        killed.kill()
        killed.wait()
        wait_until(lambda: retentions(first) == {0}, "the abandoned hold lapses")
        refused("holds no finished backup", first, "backup", "verify", "--from", place)

        backup = subprocess.Popen(command(third, "backup", "create", "--to", place, "--rate", "2MiB", "--full"))
        wait_until(lambda: retentions(first) != {0} and len(list(place.glob("blocks/*"))) > 20,
                   "the backup is under way")
        third.kill()
        assert request(first, "DELETE", "/files/large")[0] == 204
        third.start()
        source.wait_healthy()
        assert backup.wait() == 0

    full = subprocess.run(command(first, "backup", "create", "--to", place, "--full", "--keep", "1"),
                          capture_output=True, text=True, preexec_fn=limit_file_size)
    assert full.returncode == 1 and "no backup was made" in full.stderr, full
    assert not list(place.glob("*/*.new")) and "is whole" in cairn(first, "backup", "verify", "--from", place)

    cairn(first, "table", "create", "doomed")
    with subprocess.Popen(command(first, "backup", "create", "--to", source.directory / "again", "--rate", "4MiB"),
                          stderr=subprocess.PIPE, text=True) as backup:
        wait_until(lambda: list(source.directory.glob("again/blocks/*")), "the backup is under way")
        backup.send_signal(signal.SIGSTOP)
        cairn(first, "table", "drop", "doomed", "--yes")
        backup.send_signal(signal.SIGCONT)
        assert "beginning again" not in backup.communicate()[1] and backup.returncode == 0

    scheduled = source.directory / "scheduled"
    schedule = subprocess.Popen(command(first, "backup", "schedule", "--to", scheduled, "--every", "2s", "--keep", "2"),
                                stdout=subprocess.PIPE, text=True)
    names = [schedule.stdout.readline().split(":")[0] for _ in range(3)]
    schedule.kill()
    schedule.wait()
    assert names[0] not in [path.name for path in scheduled.glob("manifests/*")] and len(set(names)) == 3, names
    wait_until(lambda: "BackupOverdue" in str(json.loads(request(first, "GET", "/api/alerts")[1])),
               "the schedule is missed")
    for node in source.nodes:
        node.kill()

    with Cluster(sys.argv[1], 1) as small:
        refused("needs 3 nodes for its quorums", small.nodes[0], "backup", "restore", "--from", place)

    with Cluster(sys.argv[1], 5) as target:
        node = target.nodes[0]
        interrupted = subprocess.Popen(command(node, "backup", "restore", "--from", place, "--rate", "2MiB"))
        wait_until(lambda: restored_keys(node) > 20, "the restore is under way")
        interrupted.kill()
        interrupted.wait()
        refused("add --resume", node, "backup", "restore", "--from", place)
        cairn(node, "backup", "restore", "--from", place, "--resume")
        check_bank(node)
        assert keys_client(node).mget(VALUES) == list(VALUES.values())
        assert keys_client(node, "agreed").hgetall("register") == {b"field": b"value"}
        assert keys_client(node, "agreed").hset("register", "other", 1) == 1
        assert request(node, "GET", "/files/large") == (200, FILE)
        cairn(node, "backup", "restore", "--from", place, "--database", "spread", "--as", "again")
        for database in ("spread", "again"):
            assert sql(node, "INSERT INTO purchase VALUES (51)",
                       "SELECT count(*) FROM customer JOIN purchase ON id = customer", database=database) == [(51, )]
