"""Clients that connect by a public name get the certificate of --public-tls. All others get the cluster's."""
# SPDX-License-Identifier: Apache-2.0
import os
import shutil
import socket
import ssl
import tempfile
from datetime import datetime, timedelta
from pathlib import Path

from cluster import PATIENCE_SECONDS, Cluster, wait_until
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key
from secure_cluster import CAIRN, Client, expect, password_of, run

OWN, PUBLIC = "certs/ca.crt", "root.crt"
LOGIN = {"CAIRN_USER": "root", "CAIRN_PASSWORD": password_of("root")}


def openssl(name, subject, *more, key="ec"):
    key_options = ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"] if key == "ec" else [key]
    run("openssl", "req", "-x509", "-nodes", "-newkey", *key_options, "-keyout", f"{name}.key", "-out", f"{name}.crt",
        "-days", 365, "-subj", subject, *more)


def issue(directory, subject, names="DNS:localhost,DNS:*.db.test", key="ec"):
    """As public authorities do it: by an intermediate one, and for servers only."""
    Path(directory).mkdir(exist_ok=True)
    openssl("leaf", subject, "-CA", "middle.crt", "-CAkey", "middle.key", "-sha384", "-addext",
            f"subjectAltName={names}", "-addext", "extendedKeyUsage=serverAuth", "-addext", "basicConstraints=CA:false",
            key=key)
    shutil.copy("leaf.key", f"{directory}/tls.key")
    Path(directory, "tls.crt").write_text(Path("leaf.crt").read_text() + Path("middle.crt").read_text())


def presented(node, name, version=ssl.TLSVersion.TLSv1_3):
    """The common name of the certificate that the node presents for a server name."""
    context = ssl.create_default_context(cadata=Path(OWN).read_text() + Path(PUBLIC).read_text())
    context.check_hostname, context.maximum_version = False, version
    with context.wrap_socket(socket.create_connection((node.host, node.port), PATIENCE_SECONDS),
                             server_hostname=name) as connection:
        return dict(part for part, in connection.getpeercert()["subject"])["commonName"]


def curl(node, *login):
    return run("curl", "-sS", "--noproxy", "*", "--cacert", PUBLIC, *login, "--resolve",
               f"a.db.test:{node.port}:{node.host}", f"https://a.db.test:{node.port}/api/users/self")


def check_clients(node):
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        assert [presented(node, name, version) for name in ("a.db.test", "localhost", "other.test", None)] == [
            "first", "first", "node", "node"]
    target = f"hostaddr={node.host} port={node.port} user=root dbname=cairn sslmode=verify-full channel_binding=require"
    for host, authority in [("a.db.test", PUBLIC), (node.host, OWN)]:
        assert run("psql", "-XAtwc", "SELECT 1", f"{target} host={host} sslrootcert={authority}",
                   PGPASSWORD=password_of("root")) == "1\n"
    assert '"name":"root"' in curl(node, "--user", f"root:{password_of('root')}")
    # Both certificates name localhost.
    whoami = [CAIRN, "user", "whoami", "--address", f"localhost:{node.port}", "--tls"]
    expect("user root", *whoami, "system", SSL_CERT_FILE=PUBLIC, **LOGIN)
    expect("user root", *whoami, "certs", **LOGIN)
    expect("a node's certificate", *whoami, "certs/node")
    expect("certificate was rejected", *whoami, "system", SSL_CERT_FILE=OWN, **LOGIN)


def check_authority_makes_no_nodes(node):
    openssl("outsider", "/OU=cairn-node/CN=node", "-CA", "root.crt", "-CAkey", "root.key")

    def is_refused():  # the node does not log every failed handshake
        assert curl(node, "--cert", "outsider.crt", "--key", "outsider.key").startswith("curl: (")
        return "certificate was rejected" in node.log.read_text()
    wait_until(is_refused, "the node says why it refused")


def check_renewal(node):
    Path("public/tls.key").write_text("damaged")
    wait_until(lambda: "tls.not_reloaded" in node.log.read_text(), "the damaged key is noticed")
    assert presented(node, "a.db.test") == "first"
    issue("public", "/CN=second")
    wait_until(lambda: presented(node, "a.db.test") == "second", "the new certificate is in use")
    root = Client(node, "root", OWN)
    assert "CertificateExpiring" not in root.cairn("alerts")
    leaf, now = x509.load_pem_x509_certificate(Path("leaf.crt").read_bytes()), datetime.utcnow()
    old = x509.CertificateBuilder(leaf.issuer, leaf.subject, leaf.public_key(), 1, now - timedelta(days=89),
                                  now + timedelta(days=1), list(leaf.extensions))
    signed = old.sign(load_pem_private_key(Path("middle.key").read_bytes(), None), SHA256())
    Path("public/tls.crt").write_bytes(signed.public_bytes(Encoding.PEM))
    wait_until(lambda: "CertificateExpiring" in root.cairn("alerts"), "a certificate near its end raises the alert")


def check_bad_settings():
    serve = [CAIRN, "serve", "--listen", "127.0.0.1:0", "--data", "never", "--public-tls"]
    expect("needs --tls", *serve, "public")
    expect("tls.crt can't be read", *serve, "missing", "--tls", "certs/node")
    issue("bad", "/CN=address", names="IP:127.0.0.1")
    expect("names no host", *serve, "bad", "--tls", "certs/node")
    shutil.copy("public/tls.crt", "bad")
    expect("is not the key", *serve, "bad", "--tls", "certs/node")
    assert not Path("never").exists()


with tempfile.TemporaryDirectory() as work:
    os.chdir(work)
    run(CAIRN, "cert", "node")
    openssl("root", "/CN=root authority")
    openssl("middle", "/CN=middle authority", "-CA", "root.crt", "-CAkey", "root.key")
    issue("public", "/CN=first", key="rsa:2048")
    check_bad_settings()
    with Cluster(CAIRN, nodes=2, options=["--tls", "certs/node", "--public-tls", "public"]) as cluster:
        first, second = cluster.nodes
        run(CAIRN, "user", "create", "root", "--role", "admin", "--password-stdin", "--address", first.address,
            "--tls", "certs/node", stdin=password_of("root"))
        Client(second, "root", OWN).wait_known()
        for check in (check_authority_makes_no_nodes, check_clients, check_renewal):
            check(second)
