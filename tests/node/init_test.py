#!/usr/bin/python3
"""A cluster survives the loss of its founder as soon as `cairn init` has returned."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

from cluster import PATIENCE_SECONDS, Cluster, Node, by_tier, free_port, wait_until


def cairn(node, *words):
    return subprocess.run([node.binary, *words, "--address", node.address], capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)


for count in by_tier([3], [3, 5]):
    with Cluster(sys.argv[1], nodes=0) as cluster:
        addresses = [f"127.0.0.1:{free_port()}" for _ in range(count)]
        for number, address in enumerate(addresses):
            options = ["--join", ",".join(addresses)]
            cluster.nodes.append(Node(cluster.binary, cluster.directory / f"node-{number}", options, address))
            cluster.nodes[-1].start()
        founder, other = cluster.nodes[:2]
        done = cairn(founder, "init", "--wait", "60s")
        founder.kill()
        assert done.returncode == 0, done
        assert len(other.status()["nodes"]) > 1, "it has not joined"
        wait_until(lambda: cairn(other, "table", "create", "after").returncode == 0
                   or "after" in cairn(other, "table", "list").stdout, "the catalog takes a change")
        keys = [word for number in range(100) for word in (f"key{number}", "value")]
        wait_until(lambda: "OK" in cairn(other, "query", "MSET", *keys).stdout, "the partitions take writes")
