#!/usr/bin/python3
"""Backups can't stop unnoticed: a dead archiver, a place that is gone and damage each raise an alert, which resolves.

The ages are by the cluster's own clock, so a slow machine does not matter. The cases run side by side.
"""
# SPDX-License-Identifier: Apache-2.0
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from backup_client import Archiver, cairn, keys_client, sql  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from schedule_client import alerts, firing_since, restorable, state, wait_archived  # noqa: E402


def wait_healthy(node):
    wait_until(lambda: not alerts(node) and "Healthy." in cairn(node, "status"), "all is well")


def a_killed_archiver(node, place):
    with Archiver(node, place):
        wait_archived(node, time.time())
        wait_healthy(node)
    killed = time.time()
    wait_until(lambda: alerts(node) == {"ArchiveLagging"}, "the dead archiver raises its alert")
    assert firing_since(node)["ArchiveLagging"] < killed + 120
    assert "the archiver has stopped" in cairn(node, "status") and node.metric("cairn_archive_lag_seconds") > 60
    assert restorable(node)["until_ms"] < 1000 * killed
    with Archiver(node, place):
        wait_healthy(node)
    assert len(restorable(node)["spans"]) == 1


def a_place_that_is_not_mounted(node, place):
    cairn(node, "backup", "schedule", "set", "--to", place, "--every", "2s", "--archive")
    wait_archived(node, time.time())
    node.stop()
    away = place.rename(place.with_name("away"))
    node.start()
    node.wait_ready()
    wait_until(lambda: alerts(node) == {"ArchiveLagging", "BackupFailing", "BackupOverdue"}, "all three fire")
    assert "not mounted" in cairn(node, "backup", "schedule", "show") and not place.exists()
    assert sql(node, "SELECT failed_count > 0, last_failed_time > last_archived_time FROM pg_stat_archiver") == [
        (True, True)]
    away.rename(place)
    wait_healthy(node)
    assert len(restorable(node)["spans"]) == 1


def a_place_that_vanishes_for_a_moment(node, place):
    """The archiver waits for it, and writes nothing where it was."""
    cairn(node, "settings", "set", "replace-after", "45m")
    cairn(node, "backup", "schedule", "set", "--to", place, "--every", "24h", "--archive")
    wait_archived(node, time.time())
    away = place.rename(place.with_name("away"))
    keys_client(node).set("meanwhile", "yes")
    wait_until(lambda: sql(node, "SELECT failed_count > 0 FROM pg_stat_archiver") == [(True,)], "the archiver notices")
    assert not place.exists()
    away.rename(place)
    wait_archived(node, time.time() + 1)
    assert len(restorable(node)["spans"]) == 1
    with Cluster(sys.argv[1], 1) as restored:
        target, = restored.nodes
        cairn(target, "backup", "restore", "--from", place, "--at", "latest")
        assert keys_client(target).get("meanwhile") == b"yes"
        wait_until(lambda: "45m" in cairn(target, "settings"), "the archive has brought the cluster's settings")


def a_damaged_block(node, place):
    keys_client(node).set("key", "value")
    cairn(node, "backup", "schedule", "set", "--to", place, "--every", "24h", "--verify-every", "2s")
    first_ms = wait_until(lambda: restorable(node).get("verified_backup_ms"), "a backup is verified")
    for block in list(place.glob("blocks/[0-9a-f]*")):
        block.write_bytes(b"rotten")
    wait_until(lambda: alerts(node) == {"BackupDamaged"}, "the damage raises its alert")
    wait_healthy(node)
    assert restorable(node)["verified_backup_ms"] > first_ms and restorable(node)["backups"] == 2, state(node)
    assert "is whole" in cairn(node, "backup", "verify", "--from", place)


def start(cluster):
    cluster.options = ["--backup-places", str(cluster.directory)]
    alone = cluster.new_node()
    alone.start()
    alone.wait_ready()
    return alone, cluster.directory / "backups"


with Cluster(sys.argv[1], 0) as one, Cluster(sys.argv[1], 0) as two, Cluster(sys.argv[1], 0) as three, \
        Cluster(sys.argv[1], 0) as four, ThreadPoolExecutor() as pool:
    results = [pool.submit(case, *start(cluster)) for cluster, case in
               ((one, a_killed_archiver), (two, a_place_that_is_not_mounted), (three, a_damaged_block))]
    a_place_that_vanishes_for_a_moment(*start(four))  # only the main thread can open its second cluster
    for result in results:
        result.result()
