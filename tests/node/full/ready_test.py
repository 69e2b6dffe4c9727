#!/usr/bin/python3
"""What a supervisor asks: cairn init --if-needed, cairn node ready, /health?leaving=fail and decommission --wait."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

from cluster import PATIENCE_SECONDS, Cluster, wait_until


def cairn(node, *words):
    return subprocess.run([node.binary, *map(str, words), "--address", node.address], capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)


def succeed(node, *words):
    wait_until(lambda: cairn(node, *words).returncode == 0, f"{words} succeeds")


with Cluster(sys.argv[1], nodes=2, options=["--partitions", "2", "--move-spread", "0s"]) as cluster:
    first, second = cluster.nodes
    assert [cairn(first, "init", *flags).returncode for flags in ([], ["--if-needed"])] == [1, 0]
    assert cairn(first, "node", "list", "--wait").returncode == 2
    assert first.http("GET", "/health?leaving=yes")[0] == 400

    # While moves are paused, a new node serves but gets no replicas.
    succeed(first, "moves", "pause")
    third = cluster.new_node()
    third.start()
    third.wait_ready()
    refused = cairn(third, "node", "ready")
    assert refused.returncode == 1, refused
    succeed(first, "moves", "resume")
    succeed(third, "node", "ready")

    for mode in ("primary:sync", "primary:async", "multi"):
        succeed(first, "table", "create", mode.split(":")[-1], "--replication", mode, "--partitions", 1)
    second.kill()
    assert cairn(second, "node", "ready").returncode == 1
    succeed(third, "node", "ready")
    second.start()
    succeed(second, "node", "ready")

    fourth = cluster.new_node()
    fourth.start()
    succeed(fourth, "node", "ready")
    number = third.status()["node"]
    wait_until(lambda: third.http("GET", "/health?leaving=fail")[0] == 200, "a member that stays is healthy")
    succeed(first, "node", "drain", number, "--no-wait")
    wait_until(lambda: b"drained" in third.http("GET", "/health?leaving=fail")[1], "a drained member is not")
    succeed(first, "node", "decommission", number, "--wait")
    assert [node["copies"] for node in first.status()["nodes"] if node["id"] == number] == [0]
    third.wait_for_end()
