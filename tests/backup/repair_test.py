#!/usr/bin/python3
"""The blocks that `verify` finds damaged are written again by the next backup, which mends the older backups too."""
# SPDX-License-Identifier: Apache-2.0
import random
import secrets
import sys

from backup_client import cairn, keys_client, put_file, refused
from cluster import Cluster
from mock_aws import Identities, Store, error

VALUES = {f"{{a}}{number}": random.Random(number).randbytes(200_000) for number in range(12)}


def flipped(content):
    return content[:1000] + bytes([content[1000] ^ 1]) + content[1001:]


def in_a_directory(place, *options):
    """Damages all large blocks, which are those of the keys and of the file."""
    create, verify = ["backup", "create", "--to", place, *options], ["backup", "verify", "--from", place, *options]
    first = cairn(node, *create).split(":")[0]
    large = {path: path.read_bytes() for path in place.glob("blocks/*") if path.stat().st_size > 100_000}
    assert len(large) > 5
    for path, content in large.items():
        path.write_bytes(flipped(content))
    refused(f"Damaged or missing blocks: {len(large)}.", node, *verify)

    # A report of a block that is whole by now destroys nothing.
    whole, content = large.popitem()
    whole.write_bytes(content)
    written = whole.stat().st_mtime_ns
    assert f"{len(large)} damaged blocks were removed" in cairn(node, *create)
    assert whole.stat().st_mtime_ns == written and not list(place.glob("blocks/damaged*"))
    assert "is whole" in cairn(node, *verify) and "is whole" in cairn(node, *verify, first)


def in_the_index(place):
    """Damages the nodes of the index, and the small blocks that they hide."""
    for path in place.glob("blocks/*"):
        if path.stat().st_size < 100_000:
            path.write_bytes(path.read_bytes()[:-1])
    refused("Make a backup now", node, "backup", "verify", "--from", place)
    assert "every block is written again" in cairn(node, "backup", "create", "--to", place)
    assert "is whole" in cairn(node, "backup", "verify", "--from", place) and not list(place.glob("blocks/damaged*"))


def with_keys_that_may_not_do_everything():
    create, verify = ["backup", "create", "--to", "s3://vault"], ["backup", "verify", "--from", "s3://vault"]
    s3 = store.variables | aws.issue("test").variables()

    def allow(*methods):
        store.interfere = lambda request: None if request.command in methods else error(403, "AccessDenied")

    cairn(node, *create, **s3)
    largest = max(store.objects, key=lambda name: len(store.objects[name]))
    store.objects[largest] = flipped(store.objects[largest])
    allow("GET")
    refused("Make a backup with --full", node, *verify, **s3)
    allow("GET", "HEAD", "PUT")
    refused("Make a backup now", node, *verify, **s3)
    assert "every block is written again" in cairn(node, *create, **s3)
    assert "is whole" in cairn(node, *verify, **s3)
    assert "every block" not in cairn(node, *create, **s3)


cluster = Cluster(sys.argv[1], 1)
cluster.options += ["--backup-places", str(cluster.directory / "by-nodes")]
with cluster:
    node, key = cluster.nodes[0], cluster.directory / "key"
    key.write_text(secrets.token_hex(32))
    aws = Identities(cluster.directory)
    store = Store(aws)
    keys_client(node).mset(VALUES)
    cairn(node, "bucket", "create", "files")
    put_file(node, "/files/large", random.Random(0).randbytes(300_000))
    in_a_directory(cluster.directory / "by-client")
    in_a_directory(cluster.directory / "by-nodes", "--key-file", key)
    in_the_index(cluster.directory / "by-client")
    with_keys_that_may_not_do_everything()
