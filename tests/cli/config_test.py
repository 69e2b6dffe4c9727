#!/usr/bin/python3
"""A configuration file means what people mean: quotes, `~`, units and line ends."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys

from cluster import Cluster


def run_node(cluster, config):
    """Starts a node with this file and no --data; returns its value-max."""
    node = cluster.nodes[0]
    (cluster.directory / "cairn.conf").write_bytes(config)
    node.process = subprocess.Popen(
        [node.binary, "serve", "--listen", node.address, *node.options, "--config", "cairn.conf"],
        cwd=cluster.directory, env=os.environ | {"HOME": str(cluster.directory / "home")})
    node.wait_ready()
    reply = subprocess.check_output([node.binary, "query", "--address", node.address, "CONFIG", "GET",
                                     "proto-max-bulk-len"], text=True)
    node.stop()
    return int(reply.split()[-1].strip('"'))


with Cluster(sys.argv[1], nodes=0) as cluster:
    cluster.new_node()
    root = cluster.directory
    (root / "home").mkdir()

    assert run_node(cluster, b'# settings\rvalue-max = 64MB\rreplace-after = 7d\rdata = "a #1" # note\r') == 64 << 20
    assert (root / "a #1" / "identity").exists()

    run_node(cluster, b"data = '~/store'\r\n")
    assert (root / "home" / "store" / "identity").exists() and not (root / "~").exists()

    # Directories that an earlier release created under the literal name stay in use.
    for literal in ('"store"', "~/old"):
        (root / literal).mkdir(parents=True)
        run_node(cluster, f"data = {literal}\n".encode())
        assert (root / literal / "identity").exists()
    assert not (root / "store").exists() and not (root / "home" / "old").exists()

    (root / "cairn.conf").write_text('data = "store\n')
    refused = subprocess.run([cluster.binary, "serve", "--listen", cluster.nodes[0].address, "--config", "cairn.conf"],
                             cwd=root, capture_output=True, text=True, timeout=120)
    assert refused.returncode == 2 and "begins with a quote" in refused.stderr, refused

    # A name that no longer exists is refused wherever it stands, before the directory is made.
    (root / "cairn.conf").write_text("value-max = 1MiB\nmongo-whole-subdocuments = yes\n")
    for named, flags, variables in [("'cairn.conf', line 2: mongo-whole-subdocuments", ["--config", "cairn.conf"], {}),
                                    ("--mongo-whole-subdocuments", ["--mongo-whole-subdocuments"], {}),
                                    ("CAIRN_MONGO_WHOLE_SUBDOCUMENTS", [], {"CAIRN_MONGO_WHOLE_SUBDOCUMENTS": "no"}),
                                    ("CAIRN_FOUND_ONLY", [], {"CAIRN_FOUND_ONLY": "yes"})]:
        refused = subprocess.run([cluster.binary, "serve", "--listen", cluster.nodes[0].address, "--data", "unmade",
                                  *flags], cwd=root, capture_output=True, text=True, timeout=120,
                                 env=os.environ | variables)
        assert refused.returncode == 2 and f"{named}: this setting no longer exists: remove it" in refused.stderr
        assert not (root / "unmade").exists()
