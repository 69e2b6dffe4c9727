#!/usr/bin/python3
"""A store answers requests with the status 200, and reports their failure in the body."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import sys

from backup_client import cairn, keys_client, refused
from cluster import Cluster
from mock_aws import Identities, Store, error

INTERNAL = error(200, "InternalError")[1]
BODIES = itertools.cycle([INTERNAL, b' \n<?xml version="1.0"?>\n  ' + error(200, "SlowDown")[1], INTERNAL[:20],
                          b"<!DOCTYPE html><html>Try later</html>"])
CREATE = ["backup", "create", "--to", "s3://vault", "--keep", "1"]
failed = set()


def fail_once(request):
    if request.command == "HEAD" or (request.command, request.path) in failed:
        return None
    failed.add((request.command, request.path))
    return 200, next(BODIES)


with Cluster(sys.argv[1], 1) as cluster:
    node = cluster.nodes[0]
    identities = Identities(cluster.directory)
    store = Store(identities)
    variables = {**store.variables, **identities.issue("test").variables(), "AWS_EC2_METADATA_DISABLED": "true"}
    cairn(node, "table", "create", "other")
    store.interfere = fail_once
    for value in "old", "new":
        for table in "default", "other":  # so that a batch of blocks is removed
            keys_client(node, table).set(table, value)
        cairn(node, *CREATE, **variables)
    assert "is whole" in cairn(node, "backup", "verify", "--from", "s3://vault", **variables)
    assert {method for method, _ in failed} == {"GET", "PUT", "POST", "DELETE"}, failed
    assert len(store.names("vault/manifests/")) == 1

    store.interfere = lambda request: error(200, "AccessDenied") if request.command == "PUT" else None
    refused("AccessDenied", node, *CREATE, **variables)
    cut_short = 200, b"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"
    store.interfere = lambda request: cut_short if "list-type" in request.path else None
    refused("a listing is incomplete", node, *CREATE, **variables)
