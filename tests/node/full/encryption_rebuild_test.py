#!/usr/bin/python3
"""A plain cluster becomes an encrypted one, node by node. Then logs are recycled under kills, and a node whose files
have lost their encryption headers gets its rows from the others."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess
import sys

import redis
from cluster import PATIENCE_SECONDS, PATIENT, Cluster, wait_until

MARKER = os.urandom(12).hex().encode()
VALUES = {f"key{number}": MARKER + os.urandom(200) for number in range(2000)}
FILE = MARKER.decode() * 50_000


def cairn(node, *words):
    return subprocess.run([node.binary, *words, "--address", node.address], stdout=subprocess.DEVNULL,
                          timeout=PATIENCE_SECONDS).returncode


def assert_whole(cluster, nodes):
    cluster.wait_healthy()
    for node in nodes:
        assert redis.Redis(node.host, node.port).mget(VALUES) == list(VALUES.values())
        wait_until(lambda: node.http("GET", "/bucket/file") == (200, FILE.encode()), "the file is read")


OPTIONS = [*PATIENT, "--log-segment", "1MiB", "--log-max", "64MiB", "--engine-write-buffer", "1MiB"]
with Cluster(sys.argv[1], nodes=3, options=OPTIONS) as cluster:
    old_nodes, new_nodes = list(cluster.nodes), []
    redis.Redis(port=cluster.port).mset(VALUES)
    old_nodes[0].http("PUT", "/bucket")
    wait_until(lambda: old_nodes[0].http("PUT", "/bucket/file", FILE)[0] == 200, "the file is stored")
    for number, old in reversed(list(enumerate(old_nodes, 1))):
        new = cluster.new_node()
        key = new.directory.with_suffix(".key")
        key.write_text(os.urandom(32).hex())
        new.options += ["--encryption-key-file", str(key)]
        new.start()
        new.wait_ready()
        new_nodes.append(new)
        cluster.wait_healthy()
        wait_until(lambda: cairn(new, "node", "decommission", str(number)) == 0, "the old node is decommissioned")
        old.wait_for_end()
    assert_whole(cluster, new_nodes)

    for node in new_nodes:  # 40 MB each time, in small batches and in large ones
        for count, size in (4000, 5000), (100, 200_000):
            assert cairn(node, "bench", "--requests", str(count), "--value-size", str(size), "--clients", "4",
                         "--read-percent", "0", "--duration", "150s", "--quiet") == 0
        node.kill()
        node.start()
        node.wait_ready()
        assert_whole(cluster, new_nodes)

    victim = new_nodes[0]
    victim.stop()
    assert not any(MARKER in path.read_bytes() for path in victim.directory.rglob("*") if path.is_file())
    segments = sorted(victim.directory.glob("store-0/log/*.seg"))
    assert segments[0].name != "0000000000000001.seg", "the log has not gone round"
    for path in [*segments[-3:], min(victim.directory.glob("store-0/engine/*.sst"))]:
        with path.open("r+b") as file:
            file.write(bytes(4096))
    victim.start()
    victim.wait_ready()
    assert_whole(cluster, new_nodes)
    assert "log.damage" in victim.log.read_text()
