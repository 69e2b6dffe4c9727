#!/usr/bin/python3
"""While a restore is unfinished, expiry leaves its documents alone, and no other restore takes its place.

A document may arrive before its entry in a unique index. If it were deleted in between, the entry would stay.
"""
# SPDX-License-Identifier: Apache-2.0
import datetime
import subprocess
import sys
from pathlib import Path

import pymongo
from cluster import Cluster, wait_until

sys.path.insert(0, str(Path(__file__).parent.parent))
from backup_client import cairn, command, refused, request, restored_keys  # noqa: E402

TOKENS = [f"{number:0800}" for number in range(60)]


def collections(node):
    """Many, because the order in which documents and indexes are stored differs from one to the next."""
    database = pymongo.MongoClient(node.host, node.port, directConnection=True).shop
    return [database[f"sessions{number}"] for number in range(25)]


def is_under_way(node):
    return b'"_documents"' in request(node, "GET", "/status.json")[1] and restored_keys(node, "_documents") > 100


with Cluster(sys.argv[1], 1) as source, Cluster(sys.argv[1], 1) as target:
    old, new, place = source.nodes[0], target.nodes[0], source.directory / "backups"
    for collection in collections(old):
        collection.create_index("until", expireAfterSeconds=0)
        collection.create_index("token", unique=True)
    until = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=5)
    for collection in collections(old):
        collection.insert_many({"token": token, "until": until} for token in TOKENS)
    cairn(old, "backup", "create", "--to", place)

    restore, restored = ["backup", "restore", "--from", place], collections(new)
    slowly = ["--parallel", 1, "--rate", "150KiB"]  # so that expiry has its turn among the index entries
    with subprocess.Popen(command(new, *restore, *slowly)) as interrupted:
        wait_until(lambda: is_under_way(new), "the restore is under way")
        interrupted.kill()
    refused("a restore into this cluster is unfinished", new, *restore, "--table", "default", "--as", "other")
    refused("is unfinished", new, "backup", "create", "--to", target.directory / "half")
    cairn(new, *restore, *slowly, "--resume")

    for collection in restored:
        wait_until(lambda: collection.count_documents({}) == 0, "the documents expire")
        collection.insert_many({"token": token} for token in TOKENS)
    cairn(new, *restore, "--table", "default", "--as", "other")
