#!/usr/bin/python3
"""What backups and projects have gained after 0.4.0 is neither stored nor sent until the cluster is at version 6."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import sys
import tarfile
from urllib.parse import quote

from backup_features import cairn, check_features, prepare, request, sql
from fixture import FIXTURES, OPTIONS, key_options
from cluster import Cluster, Node, wait_until
from steps import must_run

S3 = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"}


def start_at_version_5(cluster):
    with tarfile.open(FIXTURES / "version-5.tar.xz") as archive:
        archive.extractall(cluster.directory)
    checkpoint = min(cluster.directory.glob("*/checkpoints/*"))
    options = key_options(cluster)
    node = Node(cluster.binary, cluster.directory / "restored",
                cluster.options + options + ["--hold-upgrade", "--backup-places", str(cluster.directory)])
    cluster.nodes.append(node)
    must_run(node, f"cairn restore --from {checkpoint} --data {node.directory} --without-large-files "
                   + " ".join(options))
    node.start()
    node.wait_ready()
    assert node.status()["cluster_version"] == 5
    for bucket in re.findall("<Name>(.*?)</Name>", request(node, "GET", "/", headers=S3)[1].decode()):
        for key in re.findall("<Key>(.*?)</Key>", request(node, "GET", f"/{bucket}")[1].decode()):
            request(node, "DELETE", f"/{bucket}/{quote(key)}")  # a checkpoint lacks large files
    return node


def check_accounts(are_there):
    for limit in "connections", "spill_bytes", "branch_stored_bytes":
        status, body = node.http("POST", "/api/projects/share", json.dumps({"name": "shop", limit: 1 << 30}))
        assert status == 200 if are_there else b"needs cluster version 6" in body, body
    status, body = node.http("GET", "/api/sizes")
    assert status == 200 if are_there else b"needs cluster version 6" in body, body
    assert ("use" in json.loads(node.http("GET", "/api/projects")[1])["projects"][-1]) == are_there
    sql(node, f"CREATE TABLE sized_{are_there} AS SELECT repeat('x', 1000) FROM generate_series(1, 500)")
    assert 400000 < sql(node, f"SELECT pg_table_size('sized_{are_there}')")[0][0] < 600000


def check_mask(are_there):
    mask = cluster.directory / "kept.mask"
    mask.write_text("mask list\nkeys default\nkeep k")
    said = cairn(node, "branch", "create", "listed", "--project", "shop", "--mask", mask, code=0 if are_there else 1)
    assert are_there or "a mask that is a list: not until all nodes are upgraded" in said, said


with Cluster(sys.argv[1], 0, OPTIONS) as cluster:
    node = start_at_version_5(cluster)
    prepare(node)
    check_features(node, cluster.directory / "before", False)
    check_accounts(False)
    check_mask(False)
    cairn(node, "upgrade", "finish")
    wait_until(lambda: node.status()["cluster_version"] >= 6, "the cluster version has risen")
    check_features(node, cluster.directory / "after", True)
    check_accounts(True)
    check_mask(True)
