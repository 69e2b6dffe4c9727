#!/usr/bin/python3
"""A node that has been away builds its files of segments from its own rows, once it has them."""
# SPDX-License-Identifier: Apache-2.0
# test-distributed: no, it has three nodes of its own
import contextlib
import sys

from cluster import Cluster, wait_until
from oracle import ask, connect

ROWS, ROW_BYTES = 600000, 64  # several pieces


def main():
    # Not aged: its partitions would be too small for files.
    with Cluster(sys.argv[1], 3, ["--shards", "1"], aged=False) as cluster:
        with contextlib.closing(connect(cluster.port)) as connection:
            for statement in ("CREATE TABLE sales (id int PRIMARY KEY, a text, b text)",
                              f"INSERT INTO sales SELECT g, md5(g || 'a'), md5(g || 'b') "
                              f"FROM generate_series(1, {ROWS}) g", "ANALYZE"):
                assert ask(connection, statement).sqlstate is None
        wait_until(lambda: all("columns.prepared" in node.log.read_text() for node in cluster.nodes),
                   "the nodes have made their files")
        for node in [node for node in cluster.nodes if list(node.directory.glob("columns/*/*"))][-2:]:
            node.stop()
            for path in node.directory.glob("columns/*/*"):
                path.unlink()
            prepared = node.log.read_text().count("columns.prepared")
            node.start()
            wait_until(lambda: node.log.read_text().count("columns.prepared") > prepared, "it has made them again")
            built = sum(path.stat().st_size for path in node.directory.glob("columns/*/*"))
            received = node.metric("cairn_peer_received_bytes_total")
            print(f"built {built >> 10} KiB of files, and received {received / 1024:.0f} KiB")
            assert built > ROWS * ROW_BYTES / 20 and received < built / 4


if __name__ == "__main__":
    main()
