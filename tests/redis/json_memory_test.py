#!/usr/bin/python3
"""Short JSON commands cannot make a node hold any number of large documents."""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as the node's limit is one of resident memory
import json
import re
import sys
from pathlib import Path

from cluster import PATIENT, Cluster, wait_until
from peer import Connection


def readers_wait_for_workers(node):
    """They read the document faster than workers parse it, and three times the node's limit in all."""
    port = node.port
    assert Connection(port)("JSON.SET", "large", "$", json.dumps(["x" * 100] * 80000)) == b"OK"
    readers = [Connection(port) for _ in range(200)]
    for reader in readers:
        reader.send("JSON.ARRLEN", "large")
    refusal = "OVERLOADED not executed: out of memory: the node is near its memory-limit"
    assert {reader.value() for reader in readers} <= {80000, refusal}
    peak_mib = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) // 1024
    print(f"--memory-limit 512MiB: at most {peak_mib} MiB")
    assert peak_mib < 640
    wait_until(lambda: readers[0]("JSON.ARRLEN", "large") == 80000, "the node has memory again")


def later_parts_grow_documents(port):
    cairn = Connection(port)
    growing = [("$", json.dumps([0] * 1000)), ("$[*]", json.dumps("x" * 15000))]
    parts = [word for i in range(9) for part in growing for word in (f"grown{i}", *part)]
    assert "128 MiB" in cairn("JSON.MSET", *parts) and not cairn("EXISTS", "grown0")


with Cluster(sys.argv[1], 1, ["--shards", "2", "--memory-limit", "512MiB", *PATIENT], aged=False) as cluster:
    later_parts_grow_documents(cluster.port)
    readers_wait_for_workers(cluster.nodes[0])
