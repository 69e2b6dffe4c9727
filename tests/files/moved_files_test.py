#!/usr/bin/python3
"""A file that waits for the replicas of its new bucket counts as degraded, and its backup restores all of them."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster
from file_clients import MIB, cairn, content, request, wait_for_chunks

DATA = content(9 * MIB)  # three chunks

with Cluster(sys.argv[1], 2) as source, Cluster(sys.argv[1], 2) as target:
    old, new, place = source.nodes[0], target.nodes[0], source.directory / "backups"
    cairn(old, "bucket", "create", "single", "--replicas", 1)
    cairn(old, "bucket", "create", "pair", "--replicas", 2)
    cairn(old, "fs", "cp", "-", "cairn:/single/f", stdin=DATA)
    cairn(old, "moves", "rate", "1KiB")  # the conversion rests for an hour after its first chunk
    cairn(old, "fs", "mv", "/single/f", "/pair/f")
    wait_for_chunks(old, "two chunks are counted as lacking a replica", degraded=2, fragments=4)
    assert request(old, "GET", "/pair/f")[2] == DATA

    cairn(old, "backup", "create", "--to", place)
    cairn(new, "backup", "restore", "--from", place)
    wait_for_chunks(new, "the restored file has both replicas", chunks=3, fragments=6)
    assert request(new, "GET", "/pair/f")[2] == DATA
    for node in source.nodes:
        node.stop()
