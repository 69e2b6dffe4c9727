#!/usr/bin/python3
"""Verification finds what older backups have lost, and the status then claims only what can be restored."""
# SPDX-License-Identifier: Apache-2.0
import random
import sys

from backup_client import cairn, keys_client, next_second, put_file, refused, request, time_text
from cluster import Cluster, wait_until
from schedule_client import alerts, restorable, wait_archived


def create(place, *options, code=0):
    return cairn(node, "backup", "create", "--to", place, *options, code=code).split(":")[0]


def forget(place, name):
    return "backup", "forget", name, "--from", place


def verify(place):
    return "backup", "verify", "--from", place


def blocks(place):
    return set(place.glob("blocks/" + "[0-9a-f]" * 64))


def claim():
    window = restorable(node)
    return window["backups"], window["oldest_backup_ms"], window["newest_backup_ms"]


def the_claim_follows_the_place(place):
    names, times, own_blocks = [], [], []
    for number in range(4):
        before = blocks(place)
        keys_client(node).set("key", random.Random(number).randbytes(50_000))
        names.append(create(place))
        times.append(claim()[2])
        own_blocks.append(max(blocks(place) - before, key=lambda path: path.stat().st_size))
    manifests = [place / "manifests" / name for name in names]
    for path, damaged in (own_blocks[1], None), (own_blocks[1], b"rotten"), (manifests[1], b"rotten"):
        content = path.read_bytes()
        path.write_bytes(damaged) if damaged else path.unlink()
        refused(f"the older backup {names[1]} can't be restored", node, *verify(place))
        assert claim() == (2, times[2], times[3]) and restorable(node)["verified_backup_ms"] == times[3]
        path.write_bytes(content)
        assert "older backup" not in cairn(node, *verify(place))
        assert claim() == (4, times[0], times[3])

    manifests[0].unlink()
    manifests[3].unlink()
    refused(f"{names[3]} can't be restored: its manifest is gone", node, *verify(place))
    assert claim() == (2, times[1], times[2]) and restorable(node)["verified_backup_ms"] == times[2]
    own_blocks[1].unlink()
    refused(names[1], node, *verify(place))
    newest = create(place, code=1)
    assert claim()[:2] == (2, times[2]), "a new backup must not bring the claim back"
    cairn(node, *verify(place), newest)

    refused("is whole, so it stays", node, *forget(place, names[2]))
    for name in names[3], names[0], names[1]:
        refused(f"{name} can't be restored", node, "backup", "create", "--to", place)
        cairn(node, *forget(place, name))
    create(place)
    cairn(node, *verify(place))

    manifests[2].unlink()
    create(place, "--keep", 9, code=1)
    create(place, "--keep", 2)  # retention would have removed the lost one


def blocks_are_read_in_turn(place):
    """Only the older backup has these files, and they are too many for one verification."""
    cairn(node, "bucket", "create", "files")
    paths = [f"/files/{number}" for number in range(150)]
    for path in paths:
        put_file(node, path, random.Random(path).randbytes(70_000))
    create(place)
    for path in paths:
        request(node, "DELETE", path)

    def newest_has_no_files():
        create(place)
        return cairn(node, "backup", "list", "--from", place).split()[-2:] == ["0", "B"]

    wait_until(newest_has_no_files, "the files are freed")
    for manifest in sorted(place.glob("manifests/*"))[1:-1]:
        manifest.unlink()
        cairn(node, *forget(place, manifest.name))
    chunks = {path for path in blocks(place) if path.stat().st_size > 70_000}
    assert len(chunks) == len(paths)
    for path in chunks:
        path.write_bytes(b"rotten")
    found = []
    for _ in range(8):
        refused("can't be restored", node, *verify(place))
        found.append(len(list(place.glob("blocks/damaged-*"))))
    assert 0 < found[0] < len(chunks) == found[-1], found


def the_schedule_claims_fewer_seconds(place):
    keys_client(node).set("key", random.Random("first").randbytes(50_000))
    cairn(node, "backup", "schedule", "set", "--to", place, "--every", "1h", "--verify-every", "1s", "--archive")
    wait_archived(node, next_second())
    first = restorable(node)["spans"][0]["from_ms"] // 1000
    only_first = max(blocks(place), key=lambda path: path.stat().st_size)
    keys_client(node).set("key", "later")
    next_second()
    create(place)
    second_ms = claim()[2]
    wait_until(lambda: restorable(node)["verified_backup_ms"] == second_ms, "the second backup is verified")
    only_first.unlink()
    restore = ["backup", "restore", "--from", place, "--table", "default", "--as", "copy", "--at"]
    refused("is missing", node, *restore, time_text(first))
    wait_until(lambda: "the older backup" in cairn(node, "status"), "the status names the damage")
    wait_until(lambda: alerts(node) == {"BackupDamaged"}, "the damage raises its alert")
    wait_archived(node, next_second())
    span, = restorable(node)["spans"]
    assert span["from_ms"] > second_ms == claim()[1]
    cairn(node, *restore, time_text(span["from_ms"] // 1000))
    assert keys_client(node, "copy").get("key") == b"later"


cluster = Cluster(sys.argv[1], 1)
cluster.options += ["--backup-places", str(cluster.directory / "scheduled")]
with cluster:
    node, = cluster.nodes
    the_claim_follows_the_place(cluster.directory / "by-hand")
    blocks_are_read_in_turn(cluster.directory / "many")
    the_schedule_claims_fewer_seconds(cluster.directory / "scheduled")
