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


def stall(node):
    connection = socket.create_connection((node.host, node.port))
    threading.Thread(target=send_all_but_a_byte, args=(connection,), daemon=True).start()
    return connection


with Cluster(sys.argv[1], options=["--value-max", "4MiB", "--client-memory", "20MiB"]) as cluster:
    node, = cluster.nodes
    assert request(node, "PUT", "/files")[0] == request(node, "PUT", "/files/a", FILE)[0] == 200
    first = stall(node)
    wait_until(lambda: node.metric("cairn_client_memory_bytes") >= BODY_BYTES, "a request holds its body")
    second = stall(node)
    wait_until(lambda: node.metric("cairn_client_memory_bytes") >= 10 * MIB, "the second request has arrived")
    assert request(node, "GET", "/files/a")[2] == FILE
    held = node.metric("cairn_client_memory_bytes")
    assert BODY_BYTES <= held < 2 * BODY_BYTES, f"the second request should still wait, but clients hold {held} bytes"
