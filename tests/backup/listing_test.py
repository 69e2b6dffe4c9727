#!/usr/bin/python3
"""A backup into S3 finds its unchanged blocks by a listing, and still writes those that are missing or damaged."""
# SPDX-License-Identifier: Apache-2.0
import random
import re
import sys

from backup_client import cairn, keys_client, put_file, refused
from cluster import Cluster
from mock_aws import Identities, Store, error

PLACE = "s3://vault/shop"
VERIFY = ["backup", "verify", "--from", PLACE]


def is_block(name):
    return re.fullmatch("vault/shop/blocks/[0-9a-f]{64}", name)


def create(*options):
    """Returns how many blocks it has asked for. With this rate, a partition takes several tasks."""
    store.served.clear()
    cairn(node, "backup", "create", "--to", PLACE, "--keep", "1", "--rate", "64MiB", "--parallel", "16", *options,
          **variables)
    return len({name for method, name, _ in list(store.served) if method == "HEAD" and is_block(name)})


def data_blocks():
    return [name for name in store.names("vault/") if is_block(name) and len(store.objects[name]) > 50_000]


def only_new_blocks_are_asked_for(via):
    assert create("--via", via) == 0
    keys_client(node, "large").set("7", via)
    assert 1 <= create("--via", via) <= 3

    lost, rotten = data_blocks()[::5], data_blocks()[1]
    for name in lost:
        del store.objects[name]
    assert create("--via", via) == len(lost)
    store.objects[rotten] = b"rotten"
    refused("damaged", node, *VERIFY, **variables)
    assert create("--via", via) == 1
    assert "is whole" in cairn(node, *VERIFY, **variables)


def without_a_listing_each_is_asked_for():
    store.interfere = lambda request: error(400, "Odd") if re.search("blocks%2F[0-9a-f]$", request.path) else None
    assert create() >= len(data_blocks())


with Cluster(sys.argv[1], 0) as cluster:
    identities = Identities(cluster.directory)
    store = Store(identities)
    variables = store.variables | identities.issue("test").variables()
    node = cluster.new_node()
    node.options += ["--backup-places", store.service.url]
    node.start()
    node.wait_ready()
    keys_client(node).execute_command("TABLE", "CREATE", "large", "PARTITIONS", 2)
    client = keys_client(node, "large")
    for number in range(400):
        client.set(number, random.Random(number).randbytes(60_000))
    cairn(node, "bucket", "create", "files")
    for number in range(20):
        put_file(node, f"/files/{number}", random.Random(f"file {number}").randbytes(70_000))
    assert create() >= len(data_blocks()) > 80
    only_new_blocks_are_asked_for("client")
    only_new_blocks_are_asked_for("nodes")
    without_a_listing_each_is_asked_for()
