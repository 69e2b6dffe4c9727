#!/usr/bin/python3
"""Backups in S3 use few connections, wait for a busy store, delete in batches, and write no segment twice."""
# SPDX-License-Identifier: Apache-2.0
import collections
import concurrent.futures
import random
import secrets
import sys
import time

from backup_client import Archiver, cairn, keys_client, next_second, refused, time_text
from cluster import Cluster, by_tier, free_port, wait_until
from mock_aws import Identities, Store, error

VALUES = {f"{{a}}{number}": random.Random(number).randbytes(250_000) for number in range(100)}


def new_store():
    store = Store(aws)
    return store, store.variables | aws.issue("test").variables()


def slow_down_is_outlasted():
    """A store that has never answered otherwise, and whose refusals outnumber the attempts that other failures get."""
    store, s3 = new_store()
    store.interfere = lambda request: error(503, "SlowDown") if len(store.refused) < 6 else None
    output = cairn(node, "backup", "list", "--from", "s3://vault", **s3)
    assert "waiting for the store" in output and "holds no backups" in output, output


def a_wrong_endpoint_is_not_waited_for():
    refused("does not answer", node, "backup", "list", "--from", "s3://vault", "--s3-endpoint",
            f"http://127.0.0.1:{free_port()}", **aws.issue("test").variables())


def connections_are_used_again():
    for via in ("client", "nodes"):
        shared.service.connections.clear()
        shared.served.clear()
        cairn(node, "backup", "create", "--to", f"s3://vault/{via}", "--via", via, **shared_s3)
        assert len(shared.service.connections) * 3 < len(shared.served), (shared.service.connections, shared.methods())


def prune_needless_blocks(count):
    needless = {f"vault/client/blocks/{secrets.token_hex(32)}": b"" for _ in range(count)}
    shared.objects |= needless
    shared.served.clear()
    output = cairn(node, "backup", "create", "--to", "s3://vault/client", "--via", "client", "--keep", "1", **shared_s3)
    assert not needless.keys() & shared.objects.keys() and "not removed" not in output, output
    return shared.methods()


def deletions_go_in_batches():
    methods = prune_needless_blocks(2100)
    # One more request is for the older backup's manifest, and one for its memos: a batch, if it has saved them twice.
    assert (methods["POST"], methods["DELETE"]) in ((3, 2), (4, 1)), methods
    shared.undeletable_in_batches = lambda name: name[-1] < "8"
    assert prune_needless_blocks(30)["DELETE"] > 1
    shared.interfere = lambda request: error(501, "NotImplemented") if request.command == "POST" else None
    assert prune_needless_blocks(30)["DELETE"] > 30
    assert "is whole" in cairn(node, "backup", "verify", "--from", "s3://vault/client", **shared_s3)


def the_archive_writes_no_object_twice():
    store, s3 = new_store()

    def writes():
        return [name for method, name, _ in list(store.served) if method == "PUT" and name.startswith("vault/archive/")]

    with Archiver(node, "s3://vault", **s3) as archiver:
        wait_until(lambda: keys_client(node).incr("counter") and store.names("vault/manifests/") and len(writes()) >= 3,
                   "a segment has grown")
        counter, second = keys_client(node).get("counter"), next_second()
        archiver.wait_for(second)
        written, archived = len(writes()), archiver.last_second()
        archiver.wait_for(archived + 9)
        assert len(writes()) - written <= time.time() - archived + 1, "a second costs several writes"
        cairn(node, "table", "create", "later")
        created = time.time()
        wait_until(lambda: keys_client(node, "later").incr("k") and archiver.last_second() > created, "it is archived")
        wait_until(lambda: len(store.names("vault/archive/")) < len(writes()), "old versions are removed")
    assert max(collections.Counter(writes()).values()) == 1, writes()
    assert "the archive is whole" in cairn(node, "backup", "verify", "--from", "s3://vault", **s3)
    cairn(node, "backup", "restore", "--from", "s3://vault", "--at", time_text(second), "--table", "default", "--as",
          "then", **s3)
    assert keys_client(node, "then").get("counter") == counter


cluster = Cluster(sys.argv[1], 1)
aws = Identities(cluster.directory)
shared, shared_s3 = new_store()
cluster.options += ["--backup-places", shared.service.url]
with cluster, concurrent.futures.ThreadPoolExecutor() as pool:
    node = cluster.nodes[0]
    waits = [pool.submit(slow_down_is_outlasted), pool.submit(a_wrong_endpoint_is_not_waited_for)]
    if by_tier(False, True):
        the_archive_writes_no_object_twice()
    keys_client(node).mset(VALUES)
    connections_are_used_again()
    keys_client(node).flushdb()
    cairn(node, "backup", "create", "--to", "s3://vault/client", "--keep", "1", **shared_s3)
    deletions_go_in_batches()
    for wait in waits:
        wait.result()
