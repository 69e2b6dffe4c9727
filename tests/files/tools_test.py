#!/usr/bin/python3
"""rclone, s3cmd, fsspec and the JavaScript SDK against three nodes."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
# test-cluster: default
import os
import shutil
import subprocess
import sys
from pathlib import Path

import fsspec
from shared_cluster import shared_cluster
from file_clients import MIB, cairn, content, s3_client

ROOT = Path(__file__).parent.parent.parent


def run(*command):
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True)
    assert result.returncode == 0, result
    return result.stdout + result.stderr


def with_rclone(node, directory):
    tree = shutil.copytree(ROOT / "docs", directory / "tree")
    (tree / "large ü+%.bin").write_bytes(content(11 * MIB))
    os.environ.update(RCLONE_CONFIG=str(directory / "rclone.conf"), RCLONE_CONFIG_R_TYPE="s3",
                      RCLONE_CONFIG_R_PROVIDER="Other", RCLONE_CONFIG_R_ENV_AUTH="true",
                      RCLONE_CONFIG_R_ENDPOINT=f"http://{node.address}", RCLONE_S3_UPLOAD_CUTOFF="6M")
    run("rclone", "sync", tree, "r:synced")
    (tree / "large ü+%.bin").rename(tree / "renamed.bin")
    os.utime(next(tree.rglob("*.md")), (1e9, 1e9))
    run("rclone", "sync", "--track-renames", tree, "r:synced")
    assert "0 differences found" in run("rclone", "check", tree, "r:synced")
    assert "0 differences found" in run("rclone", "check", "--download", tree, "r:synced")
    run("rclone", "purge", "r:synced")


def with_s3cmd(node, directory):
    s3cmd = ["s3cmd", "--config", os.devnull, f"--host={node.address}", f"--host-bucket={node.address}", "--no-ssl",
             "--access_key=test", "--secret_key=test-secret", "--multipart-chunk-size-mb=5"]
    (directory / "up").write_bytes(content(6 * MIB))
    run(*s3cmd, "mb", "s3://command")
    run(*s3cmd, "put", directory / "up", "s3://command/dir/a b")
    run(*s3cmd, "mv", "s3://command/dir/a b", "s3://command/dir/moved")
    assert f"File size: {6 * MIB}" in run(*s3cmd, "info", "s3://command/dir/moved")
    assert "DIR  s3://command/dir/" in run(*s3cmd, "ls", "s3://command")
    run(*s3cmd, "--signature-v2", "get", "s3://command/dir/moved", directory / "down")
    assert (directory / "down").read_bytes() == content(6 * MIB)
    run(*s3cmd, "rb", "--recursive", "s3://command")


def with_fsspec(node):
    files = fsspec.filesystem("webhdfs", host="127.0.0.1", port=node.port, user="test")
    files.mkdir("/spec/dir")
    with files.open("/spec/dir/file", "wb", block_size=5 * MIB) as file:
        file.write(content(6 * MIB))
        file.write(b"end")
    files.mv("/spec/dir", "/spec/moved")
    with files.open("/spec/moved/file") as file:
        file.seek(6 * MIB - 2)
        assert file.read() == content(6 * MIB)[-2:] + b"end"
    assert files.ls("/spec/moved") == ["/spec/moved/file"]
    assert s3_client(node).get_object(Bucket="spec", Key="moved/file")["Body"].read() == content(6 * MIB) + b"end"
    files.rm("/spec", recursive=True)


with shared_cluster(sys.argv[1]) as cluster:
    with_rclone(cluster.nodes[0], cluster.directory)
    with_s3cmd(cluster.nodes[1], cluster.directory)
    with_fsspec(cluster.nodes[2])
    run("node", Path(__file__).with_name("sdk.mjs"), f"http://{cluster.nodes[0].address}")
    assert len(cairn(cluster.nodes[0], "bucket", "list").splitlines()) == 1, "every tool has removed its bucket"
