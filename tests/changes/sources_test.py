"""Subscriptions to publications that overlap, filter or vanish; the server name that a source is told."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, Cairn follows it
import socket
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from cluster import PATIENCE_SECONDS, Cluster
from postgres import Postgres
from publications import CHECKS, Link
from statements import connect, fails


def server_names(session, host, mode):
    """The source has no certificate, so the handshake ends after the client's first message."""
    names = []
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.sni_callback = lambda _socket, name, _context: names.append(name)
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        address = f"host={host} port={listener.getsockname()[1]} user=cairn sslmode={mode}"
        attempt = pool.submit(fails, session, f"CREATE SUBSCRIPTION s CONNECTION '{address}' PUBLICATION p")
        listener.settimeout(PATIENCE_SECONDS)
        with listener.accept()[0] as peer, suppress(ssl.SSLError):
            peer.recv(8, socket.MSG_WAITALL)
            peer.sendall(b"S")
            context.wrap_socket(peer, server_side=True)
        assert attempt.result() == "08001"
    return names


with Cluster(sys.argv[1]) as cluster, Postgres(["fsync=off", "wal_level=logical"]) as postgres:
    for mode in "prefer", "require", "verify-full":
        assert server_names(connect(cluster.port), "localhost", mode) == ["localhost"], mode
    assert server_names(connect(cluster.port), "127.0.0.1", "require") == [None]
    for check in CHECKS:
        check(Link(postgres.port, cluster.port, check.__name__))
