#!/usr/bin/python3
"""TLS on the one port: real clients, nodes that prove who they are, renewal, and certificates that must be refused."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import os
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import time
from pathlib import Path

from cluster import PATIENCE_SECONDS, Cluster, Node, free_port, wait_until
from secure_cluster import CAIRN, expect, run


def issue(name, subject, days):
    """A directory with a certificate of the cluster's authority that `cairn cert` would not make."""
    os.mkdir(name)
    shutil.copy("certs/ca.crt", name)
    request = subprocess.check_output(["openssl", "req", "-new", "-newkey", "ed25519", "-nodes", "-subj", subject,
                                       "-keyout", f"{name}/tls.key"], text=True, stderr=subprocess.DEVNULL)
    run("openssl", "x509", "-req", "-CA", "certs/ca.crt", "-CAkey", "certs/ca.key", "-days", days,
        "-out", f"{name}/tls.crt", stdin=request)


def issue_for_later(directory, seconds):
    """Renews a node's certificate with one that is valid only after that time. Only `openssl ca` can set a start."""
    Path("index.txt").touch()
    Path("ca.conf").write_text("[ca]\ndefault_ca = own\n[own]\ndatabase = index.txt\nnew_certs_dir = .\npolicy = any\n"
                               "rand_serial = yes\ndefault_md = default\ncopy_extensions = copy\n[any]\n")
    run("openssl", "req", "-new", "-key", f"{directory}/tls.key", "-subj", "/OU=cairn-node/CN=node",
        "-out", "later.csr", "-addext", "subjectAltName = IP:127.0.0.1, DNS:localhost")
    start = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + seconds))
    run("openssl", "ca", "-batch", "-notext", "-preserveDN", "-config", "ca.conf", "-cert", "certs/ca.crt", "-keyfile",
        "certs/ca.key", "-startdate", start, "-days", 1, "-in", "later.csr", "-out", "later.crt")
    os.replace("later.crt", f"{directory}/tls.crt")


def connect(node, identity=None, **options):
    context = ssl.create_default_context(cafile="certs/ca.crt")
    if identity:
        context.load_cert_chain(f"{identity}/tls.crt", f"{identity}/tls.key")
    plain = socket.create_connection((node.host, node.port), PATIENCE_SECONDS)
    return context.wrap_socket(plain, server_hostname="localhost", **options)


def begin_handshake(node):
    """Sends the hello, and no more. If the node's answer comes at once, it tries again."""
    while True:
        connection = connect(node, do_handshake_on_connect=False)
        connection.setblocking(False)
        try:
            connection.do_handshake()
        except ssl.SSLWantReadError:
            connection.settimeout(PATIENCE_SECONDS)
            return connection
        connection.close()


def serial(node):
    with connect(node) as connection:
        return connection.getpeercert()["serialNumber"]


def clients_are_served(cluster):
    first, second, third = cluster.nodes
    redis = ["redis-cli", "--tls", "--cacert", "certs/ca.crt", "-p"]
    large = os.urandom(1_500_000).hex()
    expect("OK", *redis, first.port, "-x", "SET", "large", stdin=large)
    assert run(*redis, second.port, "GET", "large") == large + "\n"
    expect('"ok"', "curl", "-sS", "--noproxy", "*", "--cacert", "certs/ca.crt", f"https://{third.address}/health")
    expect("3000000", CAIRN, "query", "--tls", "certs", "--address", third.address, "STRLEN", "large")
    expect(third.address, CAIRN, "node", "list", "--tls", "certs", "--address", first.address)


def a_statement_is_cancelled(node):
    """libpq sends its cancel request without TLS."""
    target = f"host=127.0.0.1 port={node.port} dbname=cairn sslmode=verify-full sslrootcert=certs/ca.crt"
    with subprocess.Popen(["psql", "-X", target, "-c", r"\warn connected", "-c", "SELECT pg_sleep(1000)"],
                          stderr=subprocess.PIPE, text=True) as client:
        assert client.stderr.readline() == "connected\n"
        try:
            wait_until(lambda: client.send_signal(signal.SIGINT) or client.poll() is not None, "psql has ended")
        finally:
            client.kill()


def plain_text_is_refused(node):
    expect("needs TLS", "redis-cli", "-p", node.port, "GET", "large")
    expect("needs TLS", "curl", "-sS", "--noproxy", "*", f"http://{node.address}/status.json")
    expect("needs TLS", "psql", f"host=127.0.0.1 port={node.port} sslmode=disable", "-c", "SELECT 1")
    expect("needs TLS", CAIRN, "status", "--address", node.address)
    expect("certificate was rejected", CAIRN, "status", "--tls", "foreign", "--address", node.address)


def strangers_do_not_join(cluster):
    member = cluster.nodes[0]
    shutil.copytree("foreign/node", "trusting")
    Path("trusting/ca.crt").write_text(Path("foreign/ca.crt").read_text() + Path("certs/ca.crt").read_text())
    for name, options, reason in [("plain", [], "only nodes with its certificate"),
                                  ("foreign", ["--tls", "foreign/node"], "certificate was rejected"),
                                  ("trusting", ["--tls", "trusting"], "unknown ca")]:
        options += ["--join", member.address]
        stranger = Node(cluster.binary, cluster.directory / name, options)
        stranger.start()
        try:
            wait_until(lambda: reason in stranger.log.read_text(), f"the {name} node says '{reason}'")
        finally:
            stranger.kill()
    for identity in (None, "application"):
        with connect(member, identity) as connection:
            connection.sendall(b"CAIRNMSH")
            assert b"only nodes with its certificate" in connection.recv(1000)
    assert len(member.status()["nodes"]) == 3


def bad_files_stop_the_start():
    shutil.copytree("certs/node", "mixed")
    shutil.copy("foreign/node/tls.key", "mixed")
    for directory, reason in [("expired", "certificate has expired"), ("application", "needs OU=cairn-node"),
                              ("mixed", "tls.key is not the key of tls.crt"), ("absent", "ca.crt can't be read")]:
        expect(reason, CAIRN, "serve", "--tls", directory, "--listen", f"127.0.0.1:{free_port()}")
    expect("neither a host name nor an IP address", CAIRN, "cert", "../outside")


def certificates_are_renewed(node):
    before = serial(node)
    with connect(node) as lasting:
        run(CAIRN, "cert", "node")
        wait_until(lambda: serial(node) != before, "the node presents its new certificate")
        lasting.sendall(b"PING\r\n")
        assert lasting.recv(100) == b"+PONG\r\n"
    before = serial(node)
    issue_for_later("certs/node", seconds=5)
    wait_until(lambda: serial(node) != before, "the node presents the certificate that has become valid")
    renewed = serial(node)
    Path("certs/node/tls.crt").write_text("not a certificate")
    wait_until(lambda: "not a usable PEM certificate" in node.log.read_text(), "the node rejects the damaged file")
    assert serial(node) == renewed


def main():
    run(CAIRN, "cert", "node")
    run(CAIRN, "cert", "node", "--dir", "foreign")
    issue("application", "/CN=application", 1)
    issue("expired", "/OU=cairn-node/CN=expired", 0)
    time.sleep(1)  # it was valid in the second of its making
    assert os.stat("certs/ca.key").st_mode & 0o77 == 0 and os.stat("certs/node/tls.key").st_mode & 0o77 == 0
    bad_files_stop_the_start()
    with Cluster(CAIRN, nodes=3, options=["--tls", "certs/node"]) as cluster:
        node = cluster.nodes[0]
        with (begin_handshake(node) as resting,
              socket.create_connection((node.host, node.port), PATIENCE_SECONDS) as unfinished):
            unfinished.sendall(b"\x16\x03\x01\x02\x00\x01")
            clients_are_served(cluster)
            a_statement_is_cancelled(node)
            plain_text_is_refused(node)
            strangers_do_not_join(cluster)
            expect("expired", CAIRN, "status", "--tls", "expired", "--address", node.address)
            certificates_are_renewed(node)
            assert unfinished.recv(100) == b"", "a hello that never ends is closed"
            resting.do_handshake()
            resting.sendall(b"PING\r\n")
            assert resting.recv(100) == b"+PONG\r\n"
        cluster.nodes[2].stop()


with tempfile.TemporaryDirectory() as scratch:
    os.chdir(scratch)
    main()
