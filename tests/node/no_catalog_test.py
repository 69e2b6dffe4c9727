#!/usr/bin/python3
"""A node that can't join its cluster has no catalog. It says so, and never answers that the cluster is empty."""
# SPDX-License-Identifier: Apache-2.0
import socket
import struct
import sys
import tempfile
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import PATIENCE_SECONDS, Node, wait_until  # noqa: E402

COMMANDS = ["GET a", "MSET a 1 b 2", "DBSIZE", "PUBLISH a b", "RANGE - +", "TABLE LIST", "CLUSTER SLOTS",
            "CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER MYID", "CLUSTER COUNTKEYSINSLOT 0", "SENTINEL MASTERS"]
ROUTES = ["/api/tables", "/api/tenants?name=t", "/api/users", "/api/checkpoints", "/api/locks", "/api/key?key=a"]


def answers_ping(client):
    try:
        return client.ping()
    except redis.ConnectionError:
        return False


def answer_to(client, command):
    try:
        return repr(client.execute_command(*command.split()))
    except redis.ResponseError as error:
        return str(error)


def check_transactions(client):
    """A refused command takes its transaction with it."""
    assert "UNAVAILABLE" in [answer_to(client, command) for command in ("MULTI", "INCR a", "EXEC")][-1]
    assert "discarded" in [answer_to(client, command) for command in ("WATCH a", "MULTI", "EXEC")][-1]


def check_kafka(node):
    """A transactional producer gets COORDINATOR_NOT_AVAILABLE, after which it tries again."""
    init_producer_id = struct.pack(">hhihh1si", 22, 0, 0, 0, 1, b"t", 1000)
    with socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as peer:
        peer.sendall(struct.pack(">i", len(init_producer_id)) + init_producer_id)
        assert peer.makefile("rb").read(14)[12:] == struct.pack(">h", 15)


def check(node):
    client = redis.Redis(node.host, node.port, socket_timeout=PATIENCE_SECONDS)
    wait_until(lambda: answers_ping(client), "the node answers PING")
    for command in COMMANDS:
        answer = answer_to(client, command)
        assert answer.startswith("UNAVAILABLE") and "no catalog yet" in answer, (command, answer)
    check_transactions(client)
    check_kafka(node)
    for route in ROUTES:
        status, body = node.http("GET", route)
        assert status == 503 and b"no catalog yet" in body, (route, status, body)
    assert node.http("GET", "/health")[0] == 503
    assert node.http("GET", "/metrics")[0] == 200


with socket.create_server(("127.0.0.1", 0)) as silent, tempfile.TemporaryDirectory() as folder:
    options = ["--join", f"127.0.0.1:{silent.getsockname()[1]}", "--request-timeout", "1s"]
    joining = Node(Path(sys.argv[1]), Path(folder) / "node", options)
    joining.start()
    try:
        check(joining)
        joining.stop()
    finally:
        joining.kill()
