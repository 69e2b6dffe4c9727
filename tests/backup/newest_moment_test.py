#!/usr/bin/python3
"""A restore takes the newest moment of the backups and the archive, or says that there is a newer one.
The status fails for a table that neither of them protects."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import sys
import time

from backup_client import Archiver, cairn, keys_client, refused
from cluster import Cluster, wait_until
from schedule_client import restorable, state

copies = itertools.count()


def restore(*words):
    """Returns the restored value, and what the command printed."""
    table = f"copy{next(copies)}"
    output = cairn(node, "backup", "restore", *words, "--from", place, "--table", "default", "--as", table)
    return keys_client(node, table).get("k").decode(), output


def back_up(value):
    keys_client(node).set("k", value)
    return cairn(node, "backup", "create", "--to", place).split(":")[0]


def tables_outside_the_archive(archiver):
    archiver.wait_for(time.time())
    wait_until(lambda: restorable(node)["place"] == str(place) and restorable(node)["spans"], "the archive is recorded")
    cairn(node, "table", "create", "carts", "--replication", "multi", "--replicas", 1, "--partitions", "1")
    keys_client(node, "carts").set("k", "in the backup")
    said = cairn(node, "status", "--check", code=1)
    assert "'carts' is not archived, and no backup has it yet" in said and "not at all: carts" in said, said
    archiver.wait_for(time.time() + 1)
    alone = "backup", "restore", "--from", place, "--table", "carts", "--as", "carts-then"
    refused("'carts' was not archived", node, *alone)

    back_up("before the salting")
    assert state(node)["problems"] == [] and "only from a backup: carts" in cairn(node, "backup", "schedule", "show")
    archiver.wait_for(time.time() + 1)
    refused("'carts' was not archived", node, *alone, "--at", "latest")
    assert "comes from the backup" in cairn(node, *alone)
    assert keys_client(node, "carts-then").get("k") == b"in the backup"

    keys_client(node).set("hot", 7)
    cairn(node, "table", "salt", "default", "hot", "--parts", 2)
    refused("'default' is no longer archived, because one of its keys is salted", node, "status", "--check")
    archiver.wait_for(time.time() + 1)
    refused("'default' was not archived", node, "backup", "restore", "--from", place, "--table", "default", "--as", "x")
    back_up("after the salting")
    archiver.wait_for(time.time() + 1)
    cairn(node, "backup", "restore", "--from", place, "--table", "default", "--as", "salted")
    assert [keys_client(node, "salted").get(key) for key in ("hot", "k")] == [b"7", b"after the salting"]


with Cluster(sys.argv[1], 1) as cluster:
    node, place = cluster.nodes[0], cluster.directory / "backups"
    refused("holds no finished backup", node, "backup", "restore", "--from", place, "--at", "latest")
    first = back_up("first")
    value, output = restore("--at", "latest")
    assert value == "first" and f"of {first}" in output, output

    with Archiver(node, place) as archiver:
        archiver.wait_for(time.time())
        keys_client(node).set("k", "archived")
        archiver.wait_for(time.time())
    value, output = restore(first)
    assert value == "first" and "has a newer moment: its archive reaches" in output, output
    for words in [], ["--at", "latest"]:
        value, output = restore(*words)
        assert value == "archived" and "newer" not in output, output

    beginning = max(place.glob("manifests/*Z")).name
    last = back_up("after the archiver's death")
    for words in ([], ["--at", "latest"], [last, "--at", "latest"]):
        value, output = restore(*words)
        assert value == "after the archiver's death" and f"of {last}" in output and "newer" not in output, output
    for words, expected in ([first], "first"), ([beginning, "--at", "latest"], "archived"):
        value, output = restore(*words)
        assert value == expected and f"has a newer moment: the backup {last}" in output, output

    for segment in place.glob("archive/*"):
        segment.write_text("damaged")
    refused("is damaged", node, "backup", "restore", "--from", place, "--at", "latest")
    refused("name a backup", node, "backup", "restore", "--from", place)
    assert "its archive can't be read" in restore(last)[1]

    cairn(node, "backup", "end-archive")
    place = cluster.directory / "unarchived"
    with Archiver(node, place) as archiver:
        tables_outside_the_archive(archiver)
