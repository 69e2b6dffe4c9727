#!/usr/bin/python3
"""A dropped table stays for a running backup and for the archive, while its clients see the drop at once."""
# SPDX-License-Identifier: Apache-2.0
import os
import signal
import subprocess
import sys
import threading
import time

import redis  # type: ignore[import]
from backup_client import ENVIRONMENT, Archiver, cairn, command, keys_client, next_second, refused, sql, time_text
from cluster import Cluster, wait_until


def kept_tables():
    rows = sql(node, "SELECT table_name FROM cairn.holds WHERE starts_with(name, '_dropped.') ORDER BY 1")
    return [name for name, in rows]


def fails(client, *words):
    try:
        client.execute_command(*words)
    except redis.ResponseError:
        return True
    return False


def restored(place, table, *options):
    name = f"copy-{os.urandom(4).hex()}"
    cairn(node, "backup", "restore", "--from", place, "--table", table, "--as", name, *options)
    return keys_client(node, name)


def drop_under_clients(name):
    """Each node has a client that is bound to the table, and one that waits in it."""
    clients = [keys_client(each, name) for each in cluster.nodes]
    woken = []

    def wait_in(client):
        woken.append(fails(client, "BLPOP", "list", 0))

    waiters = [threading.Thread(target=wait_in, args=[keys_client(each, name)], daemon=True) for each in cluster.nodes]
    for waiter in waiters:
        waiter.start()
    wait_until(lambda: all(client.info()["blocked_clients"] for client in clients), "the clients wait")
    cairn(node, "table", "drop", name, "--yes", "--force")
    wait_until(lambda: woken == [True] * len(waiters), "the waiting clients have an error")
    for client in clients:
        assert all(fails(client, *words) for words in (["GET", "k"], ["SET", "k", "late"], ["DBSIZE"], ["SCAN", 0]))


def check_backup(place):
    cairn(node, "table", "create", "doomed", "--db", "5")
    cairn(node, "table", "create", "multi", "--replication", "multi", "--partitions", "1")
    for name in "doomed", "multi":
        keys_client(node, name).set("k", "old")
    keys_client(node, "doomed").incrby("counter", 7)
    cairn(node, "table", "salt", "doomed", "counter", "--parts", "4")
    for number in range(40):  # the default table comes first, and takes a while
        keys_client(node).set(f"large{number}", os.urandom(50_000))
    words = command(node, "backup", "create", "--to", place, "--rate", "512KiB", "--parallel", "1")
    with subprocess.Popen(words, stderr=subprocess.PIPE, text=True, env=ENVIRONMENT) as backup:
        wait_until(lambda: list(place.glob("blocks/*")), "the backup is under way")
        backup.send_signal(signal.SIGSTOP)
        try:
            drop_under_clients("doomed")
            cairn(node, "table", "drop", "multi", "--yes", "--force")
            assert kept_tables() == ["doomed", "multi"]
            assert "doomed" not in cairn(node, "table", "list")
            cairn(node, "table", "create", "doomed", "--db", "5")
            assert keys_client(node, "doomed").dbsize() == 0
        finally:
            backup.send_signal(signal.SIGCONT)
        said = backup.communicate()[1]
        assert backup.returncode == 0 and "beginning again" not in said, said
    wait_until(lambda: not kept_tables(), "the tables are purged")
    copy = restored(place, "doomed")
    assert (copy.get("k"), copy.get("counter"), restored(place, "multi").get("k")) == (b"old", b"7", b"old")
    for name in [name for name, in sql(node, "SELECT name FROM cairn.tables WHERE starts_with(name, 'copy-')")]:
        cairn(node, "table", "drop", name, "--yes", "--force")  # the archive does not follow such tables


def write_to_new_table(value):
    cairn(node, "table", "create", "doomed_trial", "--db", "15")
    keys_client(node, "doomed_trial").set("k", value)
    second = next_second()
    cairn(node, "table", "drop", "doomed_trial", "--force", "--yes")
    return second


def check_archive(place):
    """A table is replaced by another with its name and number. The last one comes and goes without an archiver."""
    seconds = {}
    with Archiver(node, place) as archiver:
        wait_until(archiver.last_second, "the archive has begun")
        began = next_second()
        for value in "first", "second":
            seconds[value] = write_to_new_table(value)
    seconds["third"] = write_to_new_table("third")
    after = next_second()
    assert "doomed_trial" in kept_tables()
    with Archiver(node, place) as archiver:
        archiver.wait_for(time.time())
        wait_until(lambda: not kept_tables(), "the tables are purged")
    for value, second in seconds.items():
        assert restored(place, "doomed_trial", "--at", time_text(second)).get("k") == value.encode()
    refused("no key-value table", node, "backup", "restore", "--from", place, "--at", time_text(after),
            "--table", "doomed_trial")
    # A whole restore checks for gaps before it finds that the cluster is not empty.
    for second in range(began, after + 1):
        refused("is not empty", node, "backup", "restore", "--from", place, "--at", time_text(second))
    with Cluster(sys.argv[1], 1) as target:
        cairn(target.nodes[0], "backup", "restore", "--from", place, "--at", time_text(seconds["second"]))
        assert redis.Redis(port=target.port, db=15).get("k") == b"second"


with Cluster(sys.argv[1], 3, ["--partitions", "2"]) as cluster:
    node = cluster.nodes[2]
    check_backup(cluster.directory / "backups")
    check_archive(cluster.directory / "archive")
