#!/usr/bin/python3
"""Large requests that fill a node's memory for clients, as those of a restore do, leave room for a download."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import socket
import sys
import threading

from cluster import Cluster, wait_until
from file_clients import MIB, content, request

FILE, BODY_BYTES = content(2 * MIB), 9 * MIB
HEAD = ("POST /api/backup/import HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/octet-stream\r\n"
        f"Content-Length: {BODY_BYTES + 1}\r\n\r\n").encode()


def send_all_but_a_byte(connection):
    with contextlib.suppress(OSError):
        connection.sendall(HEAD + bytes(BODY_BYTES))


with Cluster(sys.argv[1], options=["--value-max", "4MiB", "--client-memory", "48MiB"]) as cluster:
    node, = cluster.nodes
    assert request(node, "PUT", "/files")[0] == request(node, "PUT", "/files/a", FILE)[0] == 200
    stalled = [socket.create_connection((node.host, node.port)) for _ in range(4)]
    for connection in stalled:
        threading.Thread(target=send_all_but_a_byte, args=(connection,), daemon=True).start()
    wait_until(lambda: node.metric("cairn_client_memory_bytes") >= 2 * BODY_BYTES, "two requests hold their bodies")
    assert request(node, "GET", "/files/a")[2] == FILE
    assert 2 * BODY_BYTES <= node.metric("cairn_client_memory_bytes") < 24 * MIB, "the others still wait for their turn"
