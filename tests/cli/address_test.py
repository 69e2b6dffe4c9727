#!/usr/bin/python3
"""A command reaches the node that the user named, and a PostgreSQL client of a newer protocol is offered 3.0."""
# SPDX-License-Identifier: Apache-2.0
import os
import socket
import struct
import subprocess
import sys

from cluster import PATIENCE_SECONDS, Cluster, free_port


def cairn(*words, address):
    done = subprocess.run([cluster.binary, *words], env=os.environ | {"CAIRN_ADDRESS": address}, capture_output=True,
                          text=True, timeout=PATIENCE_SECONDS)
    return (done.stdout + done.stderr).strip()


with Cluster(sys.argv[1]) as cluster:
    node, nowhere = cluster.nodes[0], f"127.0.0.1:{free_port()}"
    for minor in (1, 2, 3, 9999):
        with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as client:
            body = struct.pack(">HH", 3, minor) + b"user\0cairn\0\0"
            client.sendall(struct.pack(">I", len(body) + 4) + body)
            assert client.makefile("rb").read(13) == b"v" + struct.pack(">III", 12, 3 << 16, 0), minor

    assert cairn("query", "SET", "k", "v", "--address", node.address, address=nowhere) == "OK"
    assert cairn("query", "GET", "k", f"--address={node.address}", "--raw", address=nowhere) == "v"
    assert cairn("query", "--raw", "--address", node.address, "ECHO", "--address", address=nowhere) == "--address"
    assert cairn("query", "--raw", "--", "ECHO", "--address", address=node.address) == "--address"
    assert node.address in cairn("status", address=node.address)
    assert "42" in cairn("sql", "SELECT 6 * 7", address=node.address)
    assert cairn("query", "--raw", "GET", "k", address=f"{nowhere}, {node.address}") == "v"
    assert "42" in cairn("sql", "SELECT 6 * 7", "--address", f"{node.address},{nowhere}", address=nowhere)
    assert f"no node answers at {nowhere}" in cairn("status", address=f"{nowhere},{nowhere}")
    assert "'' is not an address" in cairn("status", address=f"{node.address},")
    assert "CAIRN_ADDRESS: 'x' is not an address" in cairn("status", address="x")
