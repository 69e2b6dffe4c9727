"""A data directory or a checkpoint that a newer RocksDB has written is refused, and nothing is changed.

    newer_rocksdb_test.py CAIRN          the version in the files is edited
    newer_rocksdb_test.py CAIRN NEWER    the binary NEWER writes them, encrypted
"""
# SPDX-License-Identifier: Apache-2.0
import os
import re
import subprocess
import sys
from pathlib import Path

from cluster import Cluster


def contents(directory):
    """Without the lock, which names the last process that held it."""
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file() and path.name.lower() != "lock"}


def main(binary, newer=None):
    with Cluster(newer or binary, nodes=0) as cluster:
        key = cluster.directory / "key"
        key.touch(0o600)
        key.write_text(os.urandom(32).hex())
        cluster.options = ["--encryption-key-file", str(key)] if newer else []
        node = cluster.new_node()
        node.start()
        node.wait_ready()
        subprocess.run([node.binary, "checkpoint", "--address", node.address], check=True)
        node.stop()
        for path in [] if newer else node.directory.rglob("OPTIONS-*"):
            path.write_text(re.sub(r"rocksdb_version=.*", "rocksdb_version=99.1.0", path.read_text()))
        before = contents(node.directory)

        node.binary = Path(binary).resolve()
        node.start()
        assert node.wait_for_end() == 1 and "was written by RocksDB" in node.log.read_text()
        checkpoint, = (node.directory / "checkpoints").iterdir()
        target = cluster.directory / "restored"
        restore = subprocess.run([binary, "restore", "--from", checkpoint, "--data", target, *cluster.options],
                                 capture_output=True, text=True)
        assert restore.returncode == 1 and "was written by RocksDB" in restore.stderr, restore
        assert contents(node.directory) == before and not target.exists()


main(*sys.argv[1:])
