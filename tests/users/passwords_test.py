"""VALID UNTIL ends a password in every protocol; SCRAM binds its channel, and has SHA-512 for Kafka."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import json
import os
import select
import socket
import ssl
import struct
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cassandra.auth
import cassandra.cluster
import psycopg2
import pymongo
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from secure_cluster import CAIRN, Client, Redis, password_of, run

AUTHORITY = "certs/ca.crt"


def has(part, text):
    assert part in text, f"{text[:600]!r} lacks {part!r}"


def kcat(client, mechanism):
    """It would try again until its time is up, so it is ended at its first word on the login."""
    command = ["kcat", "-L", "-m", PATIENCE_SECONDS, "-b", client.node.address, "-Xsecurity.protocol=SASL_SSL",
               f"-Xssl.ca.location={AUTHORITY}", f"-Xsasl.mechanism={mechanism}", f"-Xsasl.username={client.user}",
               f"-Xsasl.password={client.password}"]
    with subprocess.Popen(map(str, command), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        line = next(line for line in process.stdout if "Metadata for" in line or "authentication" in line)
        process.kill()
    return "admitted" if "Metadata for" in line else line


def mongo(client):
    with client.mongo() as driver:
        try:
            return "admitted" if driver.admin.command("connectionStatus")["authInfo"]["authenticatedUsers"] else ""
        except pymongo.errors.OperationFailure as error:
            return str(error)


def cql(client):
    provider = cassandra.auth.PlainTextAuthProvider(client.user, client.password)
    with cassandra.cluster.Cluster([client.node.host], client.node.port, protocol_version=4, ssl_context=client.tls,
                                   ssl_options={"server_hostname": client.node.host}, auth_provider=provider,
                                   connect_timeout=PATIENCE_SECONDS, schema_metadata_enabled=False,
                                   control_connection_timeout=PATIENCE_SECONDS) as driver:
        try:
            driver.connect()
            return "admitted"
        except cassandra.cluster.NoHostAvailable as error:
            return str(error)


def http(client):
    status, body = client.http("GET", "/api/users/self")
    return "admitted" if status == 200 else body.decode()


# Each login, and what it is told about an expired password.
LOGINS = [(lambda client: client.psql("SELECT 'admitted'"), "has expired"), (http, "has expired"),
          (lambda client: Redis(client.connect()).call("AUTH", client.user, client.password).replace("OK", "admitted"),
           "WRONGPASS"), (mongo, "Authentication failed"), (cql, "has expired"),
          *((lambda client, name=name: kcat(client, name), "has expired")
            for name in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"))]


def log_in_everywhere(client):
    with ThreadPoolExecutor(len(LOGINS)) as pool:
        return list(pool.map(lambda login: login[0](client), LOGINS))


def check_expiry(node, root):
    root.psql(f"CREATE USER app PASSWORD '{password_of('app')}' VALID UNTIL '2999-01-01 12:00+02'",
              "GRANT CONNECT ON DATABASE cairn TO app")
    app = Client(node, "app", AUTHORITY).wait_known()
    assert [answer.strip() for answer in log_in_everywhere(app)] == ["admitted"] * len(LOGINS)
    for view, name, column in [("pg_roles", "rolname", "rolvaliduntil"), ("pg_authid", "rolname", "rolvaliduntil"),
                               ("pg_user", "usename", "valuntil"), ("pg_shadow", "usename", "valuntil")]:
        assert root.psql(f"SELECT {column} FROM {view} WHERE {name} = 'app'") == "2999-01-01 10:00:00+00\n"
    has("password valid until 2999-01-01 10:00:00 UTC", root.cairn("user", "list"))
    has("42501", app.psql("ALTER ROLE app VALID UNTIL 'infinity'"))
    has("22007", root.psql("ALTER ROLE app VALID UNTIL 'soon'"))
    has("whose password does not expire", root.psql("ALTER ROLE root VALID UNTIL '2999-01-01'"))

    # The time passes without a change of the user, after the node has remembered that the password is right.
    key, connected = root.manage("key", name="app"), app.redis()
    root.psql(time.strftime("ALTER ROLE app VALID UNTIL '%F %TZ'", time.gmtime(time.time() + 2)))
    wait_until(lambda: "has expired" in http(app), "the password has expired")
    for answer, (_, refusal) in zip(log_in_everywhere(app), LOGINS):
        has(refusal, answer)
    assert connected.call("ACL", "WHOAMI") == "app"
    by_key = Client(node, None, AUTHORITY).http("GET", "/api/users/self",
                                                headers={"Authorization": f"Bearer {key['token']}"})
    assert json.loads(by_key[1])["valid_until_ms"] < time.time() * 1000, by_key

    root.psql(f"CREATE USER late PASSWORD '{password_of('late')}' VALID UNTIL '-infinity'")
    root.manage("password", name="late", password="another one")
    late = Client(node, "late", AUTHORITY, "another one")
    wait_until(lambda: "has expired" in http(late), "a new password has the same end")
    assert "expired" not in Client(node, "late", AUTHORITY, "wrong").psql("SELECT")
    root.psql("ALTER ROLE late VALID UNTIL 'infinity'", "GRANT CONNECT ON DATABASE cairn TO late")
    wait_until(lambda: late.psql("ALTER ROLE late PASSWORD 'another one' VALID UNTIL 'infinity'") == "ALTER ROLE\n",
               "the password works again, and its user may repeat what holds")


def check_sha512(node, root):
    with psycopg2.connect(host=node.host, port=node.port, user="root", password=root.password, dbname="cairn") as sql:
        verifier = psycopg2.extensions.encrypt_password("hashed", "old", sql, "scram-sha-256")
    root.psql(f"CREATE USER old PASSWORD '{verifier}'")
    old = Client(node, "old", AUTHORITY, "hashed").wait_known()
    assert kcat(old, "SCRAM-SHA-256") == "admitted"
    wait_until(lambda: "is wrong" in kcat(old, "SCRAM-SHA-512") and "no keys for SCRAM-SHA-512" in node.log.read_text(),
               "the log says why a verifier is not enough")
    root.manage("password", name="old", password="hashed²")  # which SASLprep would change
    wait_until(lambda: kcat(Client(node, "old", AUTHORITY, "hashed²"), "SCRAM-SHA-512") == "admitted", "it is set")
    has("is wrong", kcat(old, "SCRAM-SHA-512"))


def scram_answer(client, mechanism, header, channel=b""):
    """The node's answer to the first message, if that is an error, or else to a last one with a wrong proof."""
    plain = socket.create_connection((client.node.host, client.node.port), PATIENCE_SECONDS)
    plain.sendall(struct.pack(">II", 8, 80877103))
    assert plain.recv(1) == b"S"
    with client.tls.wrap_socket(plain, server_hostname=client.node.host) as connection:
        def ask(kind, body):
            connection.sendall(kind + struct.pack(">I", 4 + len(body)) + body)
            return connection.recv(4096).decode(errors="replace")
        has("SCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0", ask(b"", b"\0\3\0\0user\0root\0database\0cairn\0\0"))
        first = header + b"n=,r=nonce"
        answer = ask(b"p", mechanism + b"\0" + struct.pack(">I", len(first)) + first)
        if answer.startswith("E"):
            return answer
        nonce = answer[answer.index("r="):].split(",")[0].encode()
        return ask(b"p", b"c=%s,%s,p=%s" % (base64.b64encode(header + channel), nonce, base64.b64encode(bytes(32))))


def relay_once(listener, client, certificate):
    """A proxy that ends a PostgreSQL client's TLS, and has its own to the node."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{certificate}/tls.crt", f"{certificate}/tls.key")
    front, back = listener.accept()[0], socket.create_connection((client.node.host, client.node.port))
    back.sendall(front.recv(8))
    front.sendall(back.recv(1))
    with context.wrap_socket(front, server_side=True) as front, contextlib.suppress(OSError), \
            client.tls.wrap_socket(back, server_hostname=client.node.host) as back:
        while data := (ready := select.select([front, back], [], [])[0][0]).recv(1 << 16):
            (back if ready is front else front).sendall(data)


def check_proxies(node, root):
    def log_in(port, binding, password=root.password):
        target = f"host={node.host} port={port} user=root dbname=cairn sslmode=require channel_binding={binding}"
        return run("psql", "-XAtwc", "SELECT 1", target, PGPASSWORD=password)

    def through(proxy, *login):
        with socket.create_server((node.host, 0)) as listener, ThreadPoolExecutor() as threads:
            relay = threads.submit(relay_once, listener, root, f"certs/{proxy}")
            answer = log_in(listener.getsockname()[1], *login)
            relay.result()
        return answer

    run(CAIRN, "cert", "old", "renewed", "unlisted")
    listed = Path("certs/node/proxies.crt")
    has("proxies.crt", through("old", "prefer"))
    listed.write_text("no certificate")
    wait_until(lambda: "proxies.crt holds no" in node.log.read_text(), "the log names the bad file")
    listed.write_text(Path("certs/old/tls.crt").read_text() + Path("certs/renewed/tls.crt").read_text())
    wait_until(lambda: through("renewed", "prefer") == "1\n", "the node knows its proxies")
    assert through("old", "require") == log_in(node.port, "require") == "1\n"
    has("authentication failed", through("old", "prefer", "wrong"))
    has("channel binding check failed", through("unlisted", "prefer"))
    listed.unlink()
    wait_until(lambda: "channel binding check failed" in through("old", "prefer"), "the node has forgotten them")


def check_channel_binding(node, root):
    target = f"host={node.host} port={node.port} user=root dbname=cairn sslmode=require channel_binding="
    for mode in ("require", "disable"):
        assert run("psql", "-XAtwc", "SELECT 1", target + mode, PGPASSWORD=root.password) == "1\n"
    has("authentication failed", run("psql", "-XAtwc", "SELECT 1", target + "require", PGPASSWORD="wrong"))
    bound, unbound, header = b"SCRAM-SHA-256-PLUS", b"SCRAM-SHA-256", b"p=tls-server-end-point,,"
    has("channel binding check failed", scram_answer(root, bound, header, bytes(32)))  # another certificate
    has("channel binding check failed", scram_answer(root, unbound, b"y,,"))  # the client has seen no offer
    for mechanism, wrong in [(bound, b"n,,"), (bound, b"p=tls-unique,,"), (unbound, header)]:
        has("malformed", scram_answer(root, mechanism, wrong))
    node.stop()
    node.options.append("--no-channel-binding")
    node.start()
    wait_until(lambda: root.psql("SELECT 1") == "1\n", "the node is back")
    has("channel binding is required", run("psql", "-XAtwc", "", target + "require", PGPASSWORD=root.password))


with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    run(CAIRN, "cert", "node")
    with Cluster(CAIRN, options=["--tls", "certs/node"]) as cluster:
        only, = cluster.nodes
        run(CAIRN, "user", "create", "root", "--role", "admin", "--password-stdin", "--address", only.address,
            "--tls", "certs/node", stdin=password_of("root"))
        administrator = Client(only, "root", AUTHORITY).wait_known()
        for check in (check_expiry, check_sha512, check_proxies, check_channel_binding):
            check(only, administrator)
