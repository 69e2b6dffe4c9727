#!/usr/bin/python3
"""Keys that may not delete are enough to archive, to go on after a restart, to verify and to restore."""
# SPDX-License-Identifier: Apache-2.0
import sys

from backup_client import Archiver, cairn, keys_client, next_second, time_text
from cluster import Cluster, wait_until
from mock_aws import Identities, Store, error


def refuse_deletes(request):
    if request.command not in ("DELETE", "POST"):
        return None
    refused_paths.append(request.path)
    return error(403, "AccessDenied")


def write_until(condition, what):
    wait_until(lambda: keys.incr("counter") and condition(), what)


def archived_moment(archiver):
    counter, second = keys.get("counter"), next_second()
    archiver.wait_for(second)
    return counter, second


with Cluster(sys.argv[1], 1) as cluster:
    node, aws = cluster.nodes[0], Identities(cluster.directory)
    store, keys = Store(aws), keys_client(node)
    s3 = store.variables | aws.issue("test").variables()
    store.interfere, refused_paths = refuse_deletes, []
    with Archiver(node, "s3://vault", **s3) as first:
        write_until(lambda: store.names("vault/manifests/") and len(store.names("vault/archive/")) >= 3,
                    "a segment has old versions")
        cairn(node, "table", "create", "later")  # which ends the segment
        write_until(lambda: "vault/archive/" in str(refused_paths), "the archiver has tried to remove them")
        moments = [archived_moment(first)]
    keys.incr("counter")
    with Archiver(node, "s3://vault", **s3) as successor:
        moments.append(archived_moment(successor))
    assert "the archive is whole" in cairn(node, "backup", "verify", "--from", "s3://vault", **s3)
    for number, (value, moment) in enumerate(moments):
        cairn(node, "backup", "restore", "--from", "s3://vault", "--at", time_text(moment), "--table", "default",
              "--as", f"then{number}", **s3)
        assert keys_client(node, f"then{number}").get("counter") == value
