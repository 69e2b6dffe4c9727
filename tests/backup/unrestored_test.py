#!/usr/bin/python3
"""A restore names the schedule, the webhook and the slots that it does not bring, and so does the status afterwards."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import sys

from backup_client import ENVIRONMENT, cairn, command, next_second, request, sql
from cluster import Cluster, wait_until
from mock_aws import Service
from projects import create_project
from schedule_client import state, wait_archived

ALL = {"the schedule of backups", "the webhook for alerts", "the replication slot 'feed'",
       "the replication slot 'unwanted'", "the replication slot 'own' of project 1"}


def start(cluster):
    node = cluster.new_node()
    node.options += ["--backup-places", str(cluster.directory)]
    node.start()
    node.wait_ready()
    return node


def create_slot(node, name, **login):
    sql(node, f"SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')", **login)


def retentions(node):
    query = "SELECT name, retention FROM cairn.holds WHERE name LIKE 'retention.%' ORDER BY 1"
    return sql(node, query), sql(node, query, user=shop.user, password=shop.password)


def set_schedule(node, place):
    cairn(node, "backup", "schedule", "set", "--to", place, "--every", "1h", "--archive")


def named_by_restore(node, *options):
    said = cairn(node, "backup", "restore", "--from", place, *options)
    assert "cluster settings" not in said, said
    return {line.split("not restored: ")[1].split(":")[0] for line in said.splitlines() if "not restored: " in line}


def reminders(node):
    return {text.split(":")[0] for text in state(node).get("unrestored", [])}


def wait_for_reminders(node, expected):
    wait_until(lambda: reminders(node) == expected, f"the status names {expected}")


def reminders_last_until_dealt_with(node, directory):
    assert named_by_restore(node, min(path.name for path in (place / "manifests").iterdir())) == ALL
    wait_for_reminders(node, ALL)
    assert retentions(node) == kept
    node.stop()
    node.start()
    node.wait_ready()
    wait_for_reminders(node, ALL)
    wait_until(lambda: subprocess.run(command(node, "status", "--check"), env=ENVIRONMENT,
                                      capture_output=True).returncode == 0, "a drill's check passes")
    status = cairn(node, "status")
    assert all(f"  - {item}: " in status for item in ALL) and "Healthy." in status, status

    create_slot(node, "feed")
    cairn(node, "alerts", "webhook", webhook.url)
    set_schedule(node, directory / "new")
    left = {"the replication slot 'unwanted'", "the replication slot 'own' of project 1"}
    wait_for_reminders(node, left)
    wait_archived(node, next_second())
    sql(node, "SELECT pg_drop_replication_slot('feed')")
    cairn(node, "backup", "schedule", "remove")
    wait_until(lambda: "schedule" not in state(node), "the schedule is gone")
    assert reminders(node) == left, "what is removed on purpose is not missing"
    cairn(node, "backup", "dismiss")
    wait_for_reminders(node, set())
    assert "Not restored" not in cairn(node, "status")


def a_second_of_the_archive_names_only_what_is_missing(node):
    cairn(node, "alerts", "webhook", webhook.url)
    missing = ALL - {"the webhook for alerts"} | {"the replication slot 'late'"}
    assert named_by_restore(node, "--at", "latest") == missing
    wait_for_reminders(node, missing)
    assert retentions(node) == kept
    shown = request(node, "POST", "/api/console/backups", "{}", headers={"Content-Type": "application/json"})[1]
    assert json.loads(shown)["unrestored"] == state(node)["unrestored"]
    for content_type, is_taken in ("text/plain", False), ("application/octet-stream", True):  # a form, and the console
        status, _ = request(node, "POST", "/api/backup/dismiss", bytes(16), headers={"Content-Type": content_type})
        assert (status == 200) == is_taken, status
    wait_for_reminders(node, set())


webhook = Service(lambda request: (200, b""))
with Cluster(sys.argv[1], 0) as source:
    old, place = start(source), source.directory / "place"
    shop = create_project(old, "shop")
    sql(old, "SELECT cairn.set_retention('2 days'), cairn.set_collection_retention('3 days')")
    sql(old, "SELECT cairn.set_retention('4 days')", user=shop.user, password=shop.password)
    kept = retentions(old)
    assert [[length.days for _, length in seen] for seen in kept] == [[2, 4, 3], [4]], kept
    create_slot(old, "feed")
    create_slot(old, "unwanted")
    create_slot(old, "own", user=shop.user, password=shop.password)
    cairn(old, "alerts", "webhook", webhook.url)
    set_schedule(old, place)
    wait_archived(old, next_second())
    create_slot(old, "late")
    wait_archived(old, next_second())
    assert not named_by_restore(old, "--table", "default", "--as", "copy", "--via", "client") and not reminders(old)
    old.stop()
    with Cluster(sys.argv[1], 0) as target:
        reminders_last_until_dealt_with(start(target), target.directory)
    with Cluster(sys.argv[1], 1) as target:
        a_second_of_the_archive_names_only_what_is_missing(target.nodes[0])
