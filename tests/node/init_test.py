#!/usr/bin/python3
"""A cluster survives the loss of its founder as soon as `cairn init` has returned, unless told not to wait."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys

from cluster import PATIENCE_SECONDS, Cluster, Node, by_tier, free_port, wait_until


def cairn(node, *words, **variables):
    return subprocess.run([node.binary, *words, "--address", node.address], capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS, env=os.environ | variables)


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

# A listed node answers that it is empty, but can join only after the command. One that is not listed needs no option.
for is_listed, flags in [(True, ["--found-only"]), (False, [])]:
    with Cluster(sys.argv[1], nodes=0) as cluster:
        first, second, third, nobody = (f"127.0.0.1:{free_port()}" for _ in range(4))
        listed = ",".join([first, second, third] if is_listed else [first, second])
        for number, (address, join) in enumerate([(first, listed), (second, listed), (third, nobody)]):
            cluster.nodes.append(Node(cluster.binary, cluster.directory / f"node-{number}", ["--join", join], address))
            cluster.nodes[-1].start()
        founder, _, late = cluster.nodes
        done = cairn(founder, "init", CAIRN_FOUND_ONLY="yes")
        assert done.returncode == 2 and "--found-only" in done.stderr, done
        done = cairn(founder, "init", "--wait", "60s", *flags)
        assert done.returncode == 0 and ("join by themselves" in done.stdout) == is_listed, done
        assert "OK" in cairn(founder, "query", "SET", "key", "early").stdout
        late.kill()
        late.options = ["--join", listed]
        late.start()
        wait_until(lambda: "early" in cairn(late, "query", "GET", "key").stdout, "the late node has joined")
