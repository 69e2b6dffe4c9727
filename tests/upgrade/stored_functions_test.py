#!/usr/bin/python3
"""Below cluster version 6, a query may use *=, ts_rewrite and ts_stat, but no stored definition may."""
# SPDX-License-Identifier: Apache-2.0
import sys
import tarfile

from fixture import FIXTURES, OPTIONS, key_options
from cluster import Cluster, Node, wait_until
from statements import connect, fails
from steps import must_run

QUERIES = ["SELECT a *= a AS same FROM (SELECT 1) a", "SELECT a *<> a AS differs FROM (SELECT 1) a",
           "SELECT record_image_eq(a, a) FROM (SELECT 1) a", "SELECT ts_rewrite('a', 'a', 'b')",
           "SELECT word FROM ts_stat('SELECT NULL::tsvector')"]

with Cluster(sys.argv[1], 0, OPTIONS) as cluster:
    with tarfile.open(FIXTURES / "version-5.tar.xz") as archive:
        archive.extractall(cluster.directory)
    options = key_options(cluster)
    node = Node(cluster.binary, cluster.directory / "restored", cluster.options + options + ["--hold-upgrade"])
    cluster.nodes.append(node)
    must_run(node, f"cairn restore --from {min(cluster.directory.glob('*/checkpoints/*'))} --data {node.directory} "
                   + " ".join(["--without-large-files", *options]))
    node.start()
    node.wait_ready()
    session = connect(node.port)
    for query in QUERIES:
        assert fails(session, query) is None, query
        assert fails(session, f"CREATE VIEW too_early AS {query}") == "0A000", query
    must_run(node, f"cairn upgrade finish --address {node.address}")
    wait_until(lambda: node.status()["cluster_version"] >= 6, "the cluster version has risen")
    for number, query in enumerate(QUERIES):
        assert fails(session, f"CREATE VIEW in_time_{number} AS {query}") is None, query
