#!/usr/bin/python3
"""What the HAProxy file does with a node that stops in order or is alone; and clients' real addresses."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, the checks of HAProxy need a quiet machine
import socket
import ssl
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("reach", "lib")]
from cluster import wait_until  # noqa: E402
from deployment import deploy  # noqa: E402
from writers import connect_sql  # noqa: E402


def node_of(connection):
    return connection.get_backend_pid() >> 24


def wait_logged(text):
    wait_until(lambda: text in (to.cluster.directory / "haproxy.log").read_text(), f"HAProxy says '{text}'")


def ask_redis(port, command):
    plain = socket.create_connection(("127.0.0.1", port), source_address=("127.0.0.9", 0))
    with ssl.create_default_context(cafile=to.authority).wrap_socket(plain, server_hostname="localhost") as client:
        client.sendall(f"AUTH {to.login.user} {to.login.password}\r\n{command}\r\nQUIT\r\n".encode())
        return client.makefile().read()


# The grace outlasts the test's transaction.
with deploy(sys.argv[1], is_balanced=True, options=["--stop-grace", "120s"]) as to:
    first, second, third = to.cluster.nodes
    assert " addr=127.0.0.9:" in ask_redis(to.ports[0], "CLIENT INFO")
    cursor = wait_until(lambda: node_of(each := connect_sql(to)) == 3 and each, "a session is on node 3").cursor()
    cursor.execute("CREATE TABLE kept (n int)")
    cursor.execute("BEGIN; INSERT INTO kept VALUES (1)")
    third.process.terminate()
    wait_logged("cairn/db3 is stopping")
    assert {node_of(each) for each in [connect_sql(to) for _ in range(6)]} == {1, 2}
    assert "PONG" in ask_redis(to.node_ports[2], "PING")
    cursor.execute("COMMIT")
    assert third.wait_for_end() == 0
    assert first.http("GET", "/health?leaving=drain")[0] == 200
    second.kill()
    wait_logged("cairn/db1 is DOWN, reason: Layer7 wrong status, code: 503")
