#!/usr/bin/python3
"""The logins of real clients on a secure cluster of three nodes, and users on a cluster without TLS."""
# SPDX-License-Identifier: Apache-2.0
import os
import re
import socket
import tempfile
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import botocore.config
import botocore.exceptions
import botocore.session
from cluster import Cluster, wait_until
from pymongo import errors
from secure_cluster import CAIRN, Client, expect, password_of, run

AUTHORITY = "certs/ca.crt"


def has(text, output):
    assert text in output, f"{text!r} is not in {output!r}"


def create_user(admin, name, *options):
    has("created the user", admin.cairn("user", "create", name, "--password-stdin", *options, stdin=password_of(name)))


def redis_logins(root, app):
    command = ["redis-cli", "--tls", "--cacert", AUTHORITY, "-p", app.node.port]
    expect("NOAUTH", *command, "GET", "k")
    for protocol in ("-2", "-3"):
        expect("app", *command, protocol, "--user", "app", "ACL", "WHOAMI", REDISCLI_AUTH=app.password)
    connection = Client(app.node, None, AUTHORITY).redis()
    has("NOAUTH", connection.call("HELLO", 2))
    has("WRONGPASS", connection.call("HELLO", 2, "AUTH", "app", "wrong"))
    for words in (("HELLO", 2, "AUTH", "app", app.password), ("SET", "k", "v"), ("RESET",), ("GET", "k")):
        connection.send(*words)
    replies = [connection.receive() for _ in range(4)]
    assert replies[0][0] == "server" and replies[1:] == ["OK", "RESET", "-NOAUTH Authentication required."], replies
    has('"v"', app.cairn("query", "GET", "k"))

    assert root.redis().call("SELECT", 1) == "OK"
    connection = app.redis()
    has("NOPERM", connection.call("SELECT", 2))
    wait_until(lambda: connection.call("SELECT", 1) == "OK", "the node knows database 1")
    has("NOPERM", connection.call("GET", "k"))
    has("NOPERM", connection.call("AT", "eventual", "GET", "k"))
    connection.call("SELECT", 0)
    has("NOPERM", connection.call("EVAL", "redis.call('select', 1) return redis.call('get', 'k')", 0))
    has("NOPERM", connection.call("EVAL", "return redis.call('publish', 'c', 'm')", 0))
    replies = [connection.call(*line.split()) for line in ("MULTI", "SET k w", "FLUSHALL", "EXEC", "GET k")]
    assert replies[3].startswith("-EXECABORT") and replies[4] == "v", replies


def sql_logins(root, app):
    root.psql("CREATE TABLE orders (id serial PRIMARY KEY, total int)", "CREATE TABLE salaries (amount int)",
              "CREATE VIEW payroll AS SELECT count(*) FROM salaries", "CREATE ROLE clerks",
              "GRANT SELECT, INSERT ON orders TO clerks", "GRANT SELECT ON payroll TO clerks",
              f"CREATE USER clerk PASSWORD '{password_of('clerk')}' IN ROLE clerks")
    clerk = Client(root.node, "clerk", AUTHORITY)
    assert clerk.psql("INSERT INTO orders (total) VALUES (5)", "TABLE orders", "TABLE payroll",
                      "SELECT current_user") == "INSERT 0 1\n1|5\n0\nclerk\n"
    assert clerk.psql("SELECT SYSTEM_USER") == "scram-sha-256:clerk\n"
    for statement in ("DELETE FROM orders", "TABLE salaries", "SELECT (SELECT max(amount) FROM salaries)",
                      "INSERT INTO orders VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET total = 0",
                      "ALTER ROLE clerk SUPERUSER", "ALTER ROLE root PASSWORD 'x'"):
        has("42501", clerk.psql(statement))
    has("1", clerk.cairn("sql", "SELECT count(*) FROM orders"))
    has("needs a login", Client(root.node, None, AUTHORITY).cairn("sql", "SELECT 1"))
    has("permission denied", app.psql("SELECT 1"))
    has("password authentication failed", Client(root.node, "absent", AUTHORITY).psql("SELECT 1"))
    has("ALTER ROLE", clerk.psql("ALTER ROLE CURRENT_USER PASSWORD 'changed'"))
    has("password authentication failed", clerk.psql("SELECT 1"))
    clerk = Client(root.node, "clerk", AUTHORITY, "changed")
    root.psql("ALTER TABLE orders RENAME TO sales", "REVOKE INSERT ON sales FROM clerks")
    has("1|5", clerk.psql("TABLE sales"))
    has("42501", clerk.psql("INSERT INTO sales DEFAULT VALUES"))
    has("must keep an administrator", root.psql("DROP ROLE root"))
    has("not supported", root.psql("CREATE ROLE maker REPLICATION"))


def mongo_logins(root, app):
    def refusal(client):
        try:
            client.mongo().shop.items.find_one()
        except errors.OperationFailure as error:
            return error.code
        return None

    root.mongo().shop.items.insert_one({"_id": 1})
    assert root.mongo().shop.items.find_one() == {"_id": 1}
    assert refusal(Client(root.node, None, AUTHORITY)) == 13
    assert refusal(Client(root.node, "root", AUTHORITY, "wrong")) == 18
    assert refusal(app) == 13
    has("granted", root.cairn("user", "grant", "app", "read", "--database", "shop"))
    wait_until(lambda: refusal(app) is None, "the grant has reached the second node")


def s3_client(node, key, secret):
    config = botocore.config.Config(signature_version="s3v4", retries={"max_attempts": 0}, proxies={})
    return botocore.session.Session().create_client(
        "s3", "us-east-1", endpoint_url=f"https://{node.address}", verify=AUTHORITY, config=config,
        aws_access_key_id=key, aws_secret_access_key=secret)


def s3_error(call, **arguments):
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    return None


def file_logins(app):
    key, secret, token = (line.split("=")[1] for line in app.cairn("user", "key", "app").split())
    s3 = s3_client(app.node, key, secret)
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="cat", Body=b"meow")
    link = s3.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "cat"})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=app.tls))
    assert opener.open(link).read() == b"meow"
    assert s3_error(s3.create_bucket, Bucket="other") == "AccessDenied"
    assert s3_error(s3_client(app.node, key, "wrong").list_buckets) == "SignatureDoesNotMatch"
    curl = ["curl", "-sS", "--noproxy", "*", "--cacert", AUTHORITY]
    url = f"https://{app.node.address}/webhdfs/v1/photos/cat?op=OPEN"
    expect("meow", *curl, "--oauth2-bearer", token, url)
    expect("meow", *curl, "--anyauth", "--user", f"app:{app.password}", url)
    expect("needs a login", *curl, url)
    has("cat", app.cairn("fs", "ls", "/photos"))
    has("photos", app.cairn("bucket", "list"))
    has("dropped", app.cairn("user", "drop-key", "app", key))
    assert s3_error(s3.list_buckets) == "InvalidAccessKeyId"
    expect("token is wrong", *curl, "--oauth2-bearer", token, url)
    return secret


def guessing_is_slowed(root):
    create_user(root, "victim")
    with ThreadPoolExecutor(30) as pool:
        def guess(number):
            return Client(root.node, "victim", AUTHORITY, f"guess {number}").http("GET", "/api/tables")[0]
        wait_until(lambda: 429 in list(pool.map(guess, range(60))), "guesses are refused unchecked")
    assert root.redis().call("PING") == "PONG"
    has("login.failed protocol=http", root.node.log.read_text())
    Client(root.node, "victim", AUTHORITY).wait_known()


def a_dropped_user_is_cut_off(root, app):
    idle, waiting = app.redis(), app.redis()
    waiting.send("BLPOP", "queue", 0)
    wait_until(lambda: "blocked_clients:1" in idle.call("INFO", "clients"), "the client waits")
    feed = app.http("GET", "/api/tables/default/changes", read=False)
    has("dropped", root.cairn("user", "drop", "app"))
    assert waiting.receive() is None
    root.redis().call("SET", "unseen", 1)
    events = feed.read()
    assert b"event: error" in events and b"unseen" not in events, events
    create_user(root, "app", "--role", "admin")
    app.wait_known()
    has("NOAUTH", idle.call("GET", "k"))


def secure_cluster():
    run(CAIRN, "cert", "node")
    options = ["--tls", "certs/node", "--retention", "1h"]
    with Cluster(CAIRN, nodes=3, options=options) as cluster:
        first, second, third = cluster.nodes
        nobody, root = Client(first, None, AUTHORITY), Client(first, "root", AUTHORITY)
        app = Client(second, "app", AUTHORITY)
        has("must be an administrator", nobody.cairn("user", "create", "app", "--password-stdin", stdin="x"))
        create_user(nobody, "root", "--role", "admin")
        has("--user NAME", nobody.cairn("status"))
        has(third.address, root.cairn("status"))
        root.cairn("user", "create-role", "apps")
        has("granted", root.cairn("user", "grant", "apps", "write", "--table", "default"))
        has("granted", root.cairn("user", "grant", "apps", "write", "--bucket", "photos"))
        create_user(root, "app", "--role", "apps")
        app.wait_known()
        redis_logins(root, app)
        sql_logins(root, app)
        mongo_logins(root, app)
        secret = file_logins(app)
        guessing_is_slowed(root)
        a_dropped_user_is_cut_off(root, app)
        third.kill()
        third.start()
        third.wait_ready()
        assert Client(third, None, AUTHORITY).http("GET", "/metrics")[0] == 401
        expect("changed", CAIRN, "user", "password", "root", "--password-stdin", "--tls", "certs/node",
               "--address", first.address, stdin=root.password)
        shown = root.cairn("user", "list", "--json") + root.cairn("status", "--json")
        for text in [shown, *(node.log.read_text() for node in cluster.nodes)]:
            assert "secret of" not in text and "guess " not in text and secret not in text
        second.stop()


def cluster_without_tls():
    with Cluster(CAIRN, nodes=3) as cluster:
        first, second, third = cluster.nodes
        root, early = Client(first, "root"), Client(first, None).redis()
        third.stop()
        create_user(Client(first, None), "root", "--role", "admin")
        has("NOAUTH", early.call("GET", "k"))
        with socket.create_connection((first.host, first.port)) as stranger:
            stranger.sendall(b"CAIRNKEY" + b"A" * 32 + b"CAIRNMSH")
            has(b"--cluster-key", stranger.recv(1000))
        Client(second, "root").wait_known()
        second.stop()
        second.start()
        key = root.cairn("user", "cluster-key").strip()
        fourth = cluster.new_node()
        for node in (third, fourth):
            node.start()
            wait_until(lambda: "--cluster-key" in node.log.read_text(), "the node asks for the key")
            node.kill()
            node.options += ["--cluster-key", key]
            node.start()
        for node in cluster.nodes:
            wait_until(lambda: "OK" in Client(node, "root").cairn("query", "SET", "k", "v"), "the node serves")
            assert Client(node, None).http("GET", "/status.json")[0] == 401
        has("must keep an administrator", root.cairn("user", "drop", "root"))
        has("dropped", root.cairn("user", "drop", "root", "--unlock"))
        assert early.call("GET", "k") == "v"


def a_missing_key_is_named():
    """Also if the others could not be reached at first, and by a node that has lost its copy of the catalog."""
    with Cluster(CAIRN, nodes=3) as cluster:
        first, second, third = cluster.nodes
        third.stop()
        create_user(Client(first, None), "root", "--role", "admin")
        wait_until(lambda: b"root" in (first.directory / "catalog").read_bytes(), "it will know the user at its start")
        first.stop()
        second.kill()
        third.log.write_text("")
        third.start()
        wait_until(lambda: re.search("mesh.unreachable .* peer=1 ", third.log.read_text()), "an attempt has failed")
        first.start()
        wait_until(lambda: "--cluster-key" in third.log.read_text(), "the refusal is logged too")
        third.kill()
        (third.directory / "catalog").unlink()
        third.start()
        wait_until(lambda: "node.lacks_key" in third.log.read_text(), "the node says why it gets no catalog")


def beyond_loopback_it_is_locked_from_the_start():
    """LOCALHOST is loopback, but in capitals the node takes it for a name of somewhere else."""
    cluster = Cluster(CAIRN, nodes=0, options=["--tls", "certs/node"])
    with cluster:
        node = cluster.new_node()
        node.options += ["--listen", f"LOCALHOST:{node.port}"]
        node.start()
        expect("", CAIRN, "init", "--tls", "certs/node", "--address", node.address)
        node.wait_ready()
        nobody = Client(node, None, AUTHORITY)
        has("NOAUTH", nobody.redis().call("GET", "k"))
        has("no users yet", nobody.cairn("user", "create", "root", "--role", "admin", "--password-stdin", stdin="x"))
        expect("created", CAIRN, "user", "create", "root", "--role", "admin", "--password-stdin", "--tls", "certs/node",
               "--address", node.address, stdin="x")


with tempfile.TemporaryDirectory() as scratch:
    os.chdir(scratch)
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    secure_cluster()
    cluster_without_tls()
    a_missing_key_is_named()
    beyond_loopback_it_is_locked_from_the_start()
