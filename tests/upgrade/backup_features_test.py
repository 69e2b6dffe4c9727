#!/usr/bin/python3
"""What backups and masks have gained after 0.4.0 is neither stored nor sent until the cluster is at version 6."""
# SPDX-License-Identifier: Apache-2.0
import re
import secrets
import sys
import tarfile
from pathlib import Path
from urllib.parse import quote

from fixture import FIXTURES, OPTIONS, key_options
from cluster import Cluster, Node, wait_until
from projects import create_project
from steps import must_run

sys.path.append(str(Path(__file__).resolve().parents[1] / "backup"))
from backup_client import cairn, keys_client, request, sql  # noqa: E402
from schedule_client import restorable  # noqa: E402

S3 = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"}


def start_at_version_5(cluster):
    with tarfile.open(FIXTURES / "version-5.tar.xz") as archive:
        archive.extractall(cluster.directory)
    checkpoint = min(cluster.directory.glob("*/checkpoints/*"))
    options = key_options(cluster)
    node = Node(cluster.binary, cluster.directory / "restored",
                cluster.options + options + ["--hold-upgrade", "--backup-places", str(cluster.directory)])
    cluster.nodes.append(node)
    must_run(node, f"cairn restore --from {checkpoint} --data {node.directory} {' '.join(options)}")
    node.start()
    node.wait_ready()
    assert node.status()["cluster_version"] == 5
    for bucket in re.findall("<Name>(.*?)</Name>", request(node, "GET", "/", headers=S3)[1].decode()):
        for key in re.findall("<Key>(.*?)</Key>", request(node, "GET", f"/{bucket}")[1].decode()):
            request(node, "DELETE", f"/{bucket}/{quote(key)}")  # a checkpoint lacks large files
    return node


def check_features(place, are_there):
    def needs_version_6(*words):
        said = cairn(node, "backup", *words, code=0 if are_there else 1)
        assert are_there or "needs cluster version 6" in said, said

    for _ in range(2):
        cairn(node, "backup", "create", "--to", place)
    older, newer = sorted(place.glob("manifests/*"))
    assert (b"slot.feed" in newer.read_bytes()) == are_there
    older.write_bytes(b"rotten")
    assert "the older backup" in cairn(node, "backup", "verify", "--from", place)
    assert restorable(node)["backups"] == (1 if are_there else 2)
    needs_version_6("restore", "--from", place, "--project", "shop", "--table", "default", "--as", "copy")
    needs_version_6("create", "--to", f"{place}-sealed", "--key-file", key_file, "--via", "nodes")
    mask = place.with_suffix(".mask")
    mask.write_text("mask list\nkeys default\nkeep k")
    said = cairn(node, "branch", "create", "listed", "--project", "shop", "--mask", mask, code=0 if are_there else 1)
    assert are_there or "a mask that is a list: not until all nodes are upgraded" in said, said


with Cluster(sys.argv[1], 0, OPTIONS) as cluster:
    node = start_at_version_5(cluster)
    shop = create_project(node, "shop")
    keys_client(node, username=shop.user, password=shop.password).set("k", "v")
    sql(node, "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
    key_file = cluster.directory / "backup.key"
    key_file.write_text(f"{secrets.token_hex(32)}\n{secrets.token_hex(32)}\n")
    check_features(cluster.directory / "before", False)
    cairn(node, "upgrade", "finish")
    wait_until(lambda: node.status()["cluster_version"] >= 6, "the cluster version has risen")
    check_features(cluster.directory / "after", True)
