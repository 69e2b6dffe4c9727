#!/usr/bin/python3
"""The cluster makes, archives, verifies and removes its own backups, also after the node that did so has died."""
# SPDX-License-Identifier: Apache-2.0
import json
import secrets
import sys
import time

from backup_client import cairn, keys_client, next_second, refused, sql, time_text
from cluster import Cluster, wait_until
from schedule_client import alerts, restorable, runner, state, wait_archived

SET = ["backup", "schedule", "set"]


def backups_in(place):
    return sorted(path.name for path in place.glob("manifests/*Z"))


def bad_schedules_are_refused():
    to = [*SET, "--every", "1h", "--to"]
    for words in (SET, [*SET, "--to", place], [*to, place, "--retain", "0s"], [*to, place, "--keep", "2"],
                  [*to, "s3://bucket"], [*to, "ftp://host/path"], [*to, "/" + "x" * 300], [*to, "/new\nline"],
                  [*to, "s3://bucket", "--s3-endpoint", "http://name:secret@127.0.0.1"],
                  ["backup", "schedule", "remove", "--archive"]):
        cairn(first, *words, code=2)
    refused("--backup-places does not allow", first, *to, cluster.directory / "elsewhere")
    (allowed / "linked").mkdir()
    (allowed / "linked" / "changes").symlink_to(cluster.directory)
    refused("--backup-places does not allow", first, *to, allowed / "linked")
    (allowed / "file").touch()
    refused("is not a directory", first, *to, allowed / "file")
    refused("No such file", first, *to, place, "--key-file", allowed / "missing")
    refused("64 hexadecimal digits", first, *to, place, "--key-file", first.log)
    assert "no schedule" in cairn(first, "backup", "schedule", "show") and not place.exists()


def commands_feed_the_record():
    assert sql(first, "SELECT archived_count, last_archived_wal, stats_reset = pg_postmaster_start_time() "
                      "FROM pg_stat_archiver") == [(0, None, True)]
    cairn(first, "backup", "create", "--to", place, "--key-file", key)
    assert "can restore 1 backup" in cairn(first, "status") and first.metric("cairn_backup_age_seconds") >= 0
    refused("give its key", first, *SET, "--to", place, "--every", "1h")


def retention_spares_the_verified_backup():
    oldest, = backups_in(place)
    schedule = [*SET, "--to", place, "--every", "1s", "--retain", "1s", "--archive", "--key-file", key]
    said = cairn(first, *schedule)
    assert "2 of 3 nodes can run it" in said and f"{outsider.address} can't run the schedule" in said, said
    set_ms = state(first)["schedule"]["set_ms"]
    cairn(second, *schedule)
    assert state(second)["schedule"]["set_ms"] == set_ms, "the same schedule again must change nothing"
    verified_ms = wait_until(lambda: restorable(first)["verified_backup_ms"], "a backup is verified")
    wait_until(lambda: restorable(first)["newest_backup_ms"] > verified_ms + 4000, "its retention is over")
    window = restorable(first)
    assert window["oldest_backup_ms"] == verified_ms and window["backups"] <= 4, window
    wait_until(lambda: oldest not in backups_in(place), "the oldest backup is removed")
    verified = time.strftime("%Y%m%dT%H%M%S", time.gmtime(verified_ms // 1000)) + f".{verified_ms % 1000:03}Z"
    assert backups_in(place)[0] == verified
    said = cairn(first, "backup", "create", "--to", place, "--key-file", key, "--keep", "1")
    assert f"{verified} stays" in said and backups_in(place)[0] == verified, said
    refused("schedule archives", outsider, "backup", "archive", "--to", allowed / "other")
    refused("schedule archives", outsider, "backup", "end-archive")


def another_node_takes_over():
    """The archive has no break, and the first second that the cluster names can be restored."""
    cairn(first, *SET, "--to", place, "--every", "1h", "--archive", "--key-file", key)
    dead = runner(cluster.nodes)
    dead.kill()
    wait_until(lambda: outsider.status()["health"]["leaderless"] == 0, "all partitions have leaders")
    keys_client(outsider, "notes").set("late", "yes")
    late = next_second()
    wait_archived(outsider, late)
    assert runner(cluster.nodes) not in (dead, outsider)
    span, = restorable(outsider)["spans"]
    for name, moment, value in (("first", span["from_ms"] // 1000, None), ("last", late, b"yes")):
        cairn(outsider, "backup", "restore", "--from", place, "--key-file", key, "--at", time_text(moment),
              "--table", "notes", "--as", name)
        assert keys_client(outsider, name).mget("early", "late") == [b"yes", value]
    (count, wal, archived), = sql(outsider, "SELECT archived_count, last_archived_wal, last_archived_time "
                                            "FROM pg_stat_archiver")
    assert count > 0 and archived.timestamp() >= late and wal == time_text(archived.timestamp())
    assert outsider.metric("cairn_restorable_until_timestamp_seconds") >= late
    cairn(outsider, "table", "create", "quick", "--replication", "primary:async")
    status = cairn(outsider, "status")
    assert f"any second from {time_text(span['from_ms'] // 1000)}" in status and "quick\n" in status
    wait_until(lambda: "from a backup: quick\n" in cairn(outsider, "status"), "the schedule has backed the table up")
    shown = cairn(outsider, "backup", "schedule", "show", "--json")
    assert json.loads(shown)["schedule"]["key_file"] == str(key) and key.read_text() not in shown


def removing_it_ends_the_archive():
    assert "removed" in cairn(outsider, "backup", "schedule", "remove")
    assert "no schedule" in cairn(outsider, "backup", "schedule", "remove")
    assert sql(outsider, "SELECT name FROM cairn.holds WHERE name = 'archive'") == []
    assert restorable(outsider)["spans"] and alerts(outsider) == set()


def damage_raises_an_alert():
    for block in place.glob("blocks/[0-9a-f]*"):
        block.write_bytes(block.read_bytes()[:-1])
    refused("is damaged", outsider, "backup", "verify", "--from", place, "--key-file", key)
    wait_until(lambda: alerts(outsider) == {"BackupDamaged"}, "the damage raises its alert")
    assert "a verification has found damage" in cairn(outsider, "status")
    assert restorable(outsider)["verified_backup_ms"] == 0 and outsider.metric("cairn_backup_damaged") == 1


with Cluster(sys.argv[1], 0) as cluster:
    allowed, key = cluster.directory / "allowed", cluster.directory / "key"
    place = allowed / "shop"
    allowed.mkdir()
    key.write_text(secrets.token_hex(32))
    first, second, outsider = (cluster.new_node() for _ in range(3))
    for node in cluster.nodes:
        node.options += ["--backup-places", str(allowed)] if node is not outsider else []
        node.start()
        node.wait_ready()
    cluster.wait_healthy()
    cairn(first, "table", "create", "notes")
    keys_client(first, "notes").set("early", "yes")
    bad_schedules_are_refused()
    commands_feed_the_record()
    retention_spares_the_verified_backup()
    another_node_takes_over()
    removing_it_ends_the_archive()
    damage_raises_an_alert()
