#!/usr/bin/python3
"""`--at latest` gives the newest moment of the backups and the archive. Other restores say if there is a newer one."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import sys
import time

from backup_client import Archiver, cairn, keys_client, refused
from cluster import Cluster

copies = itertools.count()


def restore(*words):
    """Returns the restored value, and what the command printed."""
    table = f"copy{next(copies)}"
    output = cairn(node, "backup", "restore", *words, "--from", place, "--table", "default", "--as", table)
    return keys_client(node, table).get("k").decode(), output


def back_up(value):
    keys_client(node).set("k", value)
    return cairn(node, "backup", "create", "--to", place).split(":")[0]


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
    value, output = restore()
    assert value == "first" and "has a newer moment: its archive reaches" in output, output
    value, output = restore("--at", "latest")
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
    assert "its archive can't be read" in restore()[1]
