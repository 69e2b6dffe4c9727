#!/usr/bin/python3
"""The schedule's key file is overwritten, is removed, and differs between nodes."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import secrets
import sys

from backup_client import cairn, next_second
from cluster import Cluster, wait_until
from schedule_client import restorable, wait_archived

KEY = secrets.token_hex(32)


def wait_for_alerts(*nodes):
    def alerting():
        return {str(alert["labels"]["node"]) for alert in json.loads(first.http("GET", "/api/alerts")[1])
                if alert["labels"]["alertname"] == "BackupKeyLost"}

    wanted = {str(node.status()["node"]) for node in nodes}
    wait_until(lambda: alerting() == wanted, f"the alert fires for the nodes {wanted}")


def set_schedule(name, *options):
    """Each process finds a file of its own under this path."""
    cairn(first, "backup", "schedule", "set", "--to", cluster.directory / "places" / name, "--key-file",
          "/proc/self/cwd/key", *options)


with Cluster(sys.argv[1], 0) as cluster:
    (cluster.directory / "places").mkdir()
    first, second = cluster.new_node(), cluster.new_node()
    files = {node: node.directory.with_suffix(".home") / "key" for node in cluster.nodes}
    for node, key in (first, KEY), (second, secrets.token_hex(32)):
        files[node].parent.mkdir()
        files[node].write_text(key)
        node.options += ["--backup-places", str(cluster.directory / "places")]
        with contextlib.chdir(files[node].parent):
            node.start()
        node.wait_ready()
    set_schedule("old", "--every", "1s", "--verify-every", "1s", "--archive")
    wait_for_alerts(second)
    wait_until(lambda: restorable(first)["verified_backup_ms"], "a backup is verified")

    files[first].write_text(secrets.token_hex(32))
    wait_until(lambda: "backup.failed" in first.log.read_text(), "the next step is refused")
    before = restorable(first)
    wait_for_alerts(first, second)
    wait_archived(first, next_second())
    assert all(restorable(first)[name] == before[name] for name in ("verified_backup_ms", "newest_backup_ms"))
    assert b"Before any node restarts" in first.http("GET", "/api/alerts")[1]
    files[first].write_text(KEY)
    wait_for_alerts(second)

    for file in files.values():
        file.write_text(KEY[::-1])
    set_schedule("new", "--every", "1h")
    wait_for_alerts()
    files[second].unlink()  # while there is no work for an hour
    wait_for_alerts(second)
    for node in second, first:
        node.stop()
