#!/usr/bin/python3
"""Every command and every route of the console, on three nodes with TLS and users. A node that refuses is not down."""
# SPDX-License-Identifier: Apache-2.0
# test-postgres: live, it is the source of an import
import json
import os
import re
import shlex
import socket
import ssl
import subprocess
import tempfile
from pathlib import Path

from cluster import PATIENCE_SECONDS, Cluster, free_port, wait_until
from postgres import BIN, Postgres
from secure_cluster import CAIRN, Client, password_of, run
from statements import connect

SOURCES = Path(__file__).resolve().parents[2]
WITHOUT_ADDRESS = {"serve", "local", "run", "restore", "cert", "sim", "demo", "version", "help"}
ASK_EVERY_NODE = ["status", "node list", "hot", "moves", "recover --explain"]
# In order: a command line, and what it must print.
COMMANDS = [
    ("status", "Healthy."), ("status --json", '"cluster"'), ("node list", " up "), ("hot", "a second"),
    ("hot --json", '"silent_nodes":[]'), ("moves pause", "paused"), ("moves", ""), ("moves resume", "resume"),
    ("node drain 3 --force --no-wait", "being drained"), ("node undrain 3", "undrained"),
    ("rebalance --explain", "share held"), ("recover --explain", ""), ("recover --log", "No majority"),
    ("alerts", ""), ("alerts silence HotKey", ""), ("locks", ""), ("top", "STATEMENT"),
    ("why", ""), ("why changed root", "root"),
    ("advise", "index"),
    ("debug bundle", "Wrote"),
    ("settings set hold-limit 1GiB", "1GiB"), ("settings", "1GiB"), ("upgrade hold", "held"), ("upgrade finish", ""),
    ("user whoami", "root"), ("user list", "admin on cluster"), ("query SET k v", "OK"),
    ("table create carts --partitions 1", ""), ("table list", "carts"), ("partition split 2", "being split"),
    ("load people.csv", "2 "), ("load people.csv --sql people --key id", "2 "),
    ("sql 'SELECT name FROM people'", "bob"), ("check", ""), ("undo", ""), ("topic create news", "news"),
    ("bucket create logs", ""), ("fs cp people.csv cairn:/logs/people.csv", ""), ("fs cat /logs/people.csv", "bob"),
    ("job sql 'SELECT count(*) FROM people' --output /logs/count", ""), ("job list", "sql"),
    ("branch create trial", "CAIRN_USER=root~trial"), ("branch list", "of project default"),
    ("branch diff trial", ""), ("branch reset trial", "trial (ready)"), ("branch drop trial", ""),
    ("project create shop", "CAIRN_USER=app~shop"), ("project list", "shop"), ("project drop shop", ""),
    ("sizes", "public.people"), ("standby show", "takes writes"), ("cold show", "no cold store"),
    ("checkpoint", "checkpoints"), ("backup create --to backups --quiet", ""),
    ("backup restore --from backups --table carts --as old_carts --quiet", ""),
    ("bench --requests 100 --clients 2 --route map --quiet", "100"),
    ("import $SOURCE --pg-dump $PG_DUMP", ""), ("import $SOURCE --pg-dump $PG_DUMP --cutover", ""),
]


def cairn(line, address, **variables):
    words = shlex.split(os.path.expandvars(line))
    login = {"CAIRN_PASSWORD": password_of("root")}
    done = subprocess.run([CAIRN, *words, "--address", address, "--tls", "certs", "--user", "root"], text=True,
                          capture_output=True, timeout=PATIENCE_SECONDS, env=os.environ | login | variables)
    return done.returncode, done.stdout + done.stderr


def every_command_logs_in(cluster):
    listed = set(re.findall(r"^  cairn (\w+)", run(CAIRN, "help"), flags=re.M))
    assert "is in a cluster already" in cairn("init", cluster.nodes[0].address)[1]
    assert listed == WITHOUT_ADDRESS | {"init"} | {line.split()[0] for line, _ in COMMANDS}, "a command is not tried"
    assert not [name for name in WITHOUT_ADDRESS if "\n  --address" in run(CAIRN, "help", name)]
    Path("people.csv").write_text("id,name\n1,ann\n2,bob\n")
    addresses = f"127.0.0.1:{free_port()},{cluster.nodes[1].address}"
    wait_until(lambda: "Healthy." in cairn("status", addresses)[1], "the status is healthy")
    with Postgres(["fsync=off", "wal_level=logical"]) as postgres:
        connect(postgres.port, "cairn").cursor().execute("CREATE DATABASE shop")
        connect(postgres.port, "shop").cursor().execute("CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t VALUES (1)")
        os.environ.update(SOURCE=f"postgres://cairn@127.0.0.1:{postgres.port}/shop", PG_DUMP=str(BIN / "pg_dump"))
        for line, wanted in COMMANDS:
            code, printed = cairn(line, cluster.nodes[1].address if line.startswith("bench") else addresses)
            assert code == 0 and wanted in printed and not re.search("not answer|no answer", printed), (line, printed)


def locks_names_the_session(cluster):
    holder = connect(cluster.nodes[2].port, "cairn", "root", password=password_of("root")).cursor()
    for statement in ("SELECT pg_advisory_lock(1)", "SELECT pg_advisory_unlock(1); BEGIN; UPDATE people SET name = ''"):
        holder.execute(f"{statement}; SELECT pg_backend_pid()")
        session = holder.fetchone()[0]
        locks = json.loads(cairn("locks --json", cluster.nodes[0].address)[1])["locks"]
        assert session in {lock["session"] for lock in locks}, (statement, session, locks)
        assert re.search(rf" {session}$", cairn("locks", cluster.nodes[0].address)[1], flags=re.M)
    holder.connection.close()


def browse(client, host, path, body=None):
    headers = {"Host": f"{host}:{client.node.port}", "Sec-Fetch-Site": "same-origin"}
    if body is not None:
        headers["Origin"] = f"https://{headers['Host']}"
    return client.http("GET" if body is None else "POST", path, body, headers)


def the_console_opens_under_the_names_of_the_certificate(root):
    scripts = "".join(path.read_text() for path in (SOURCES / "console").glob("*.js"))
    pages = [*re.findall(r"fromEachNode\('(.*?)'", scripts), "api/console/history/0"]
    reads = ["/console/", "/console/main.js", "/logs/people.csv", *re.findall(r"\bget\('(/.*?)'", scripts),
             *(f"/api/console/nodes/2/{page}" for page in pages)]
    posts = {"sql": {"sql": "SELECT 1"}, "keys": {"table": "default"}, "value": {"table": "default", "key": "6b"},
             "backups": {}, "topics": {"search": ""}, "project": {}, "records": {"topic": "feed"},
             "report": {"name": "sessions"}, "files": {}}
    code, printed = cairn("sql \"CREATE MATERIALIZED VIEW feed WITH (continuous, topic = 'feed') AS TABLE people\"",
                          root.node.address)
    assert code == 0, printed
    wait_until(lambda: root.http("POST", "/api/console/records", posts["records"])[0] == 200, "the topic exists")
    assert set(re.findall(r"\bpost\('(\w+)'", scripts)) == set(posts) and len(reads) > 10
    for path, body in [*((path, None) for path in reads), *((f"/api/console/{name}", posts[name]) for name in posts)]:
        status, answer = browse(root, "Console.Example", path, body)
        assert status == 200 and b'"error":{' not in answer, (path, status, answer)
        assert browse(root, "other.example", path, body)[0] == 403 or path.startswith("/console/"), path


def a_node_that_refuses_is_not_down(cluster):
    """Its new certificate satisfies the other nodes, but does not name the address at which a command looks for it."""
    node = cluster.nodes[2]
    run("openssl", "req", "-x509", "-CA", "certs/ca.crt", "-CAkey", "certs/ca.key", "-key", "certs/third/tls.key",
        "-subj", "/OU=cairn-node/CN=third", "-addext", "subjectAltName = DNS:*.db.example", "-out", "wildcard.crt")
    os.replace("wildcard.crt", "certs/third/tls.crt")
    wait_until(lambda: "tls.reloaded" in node.log.read_text(), "the node has its new certificate")
    for line in ASK_EVERY_NODE:
        code, printed = cairn(line, cluster.nodes[0].address)
        assert code == 1 and "node 3 is running, but this command can't ask it" in printed, (line, printed)
        assert not re.search("not answer|no answer|no majority|cairn recover|Healthy", printed), (line, printed)
    assert "can't be asked: TLS failed" in cairn("table list", node.address)[1]
    for line in ASK_EVERY_NODE:
        code, printed = cairn(line, cluster.nodes[0].address, CAIRN_PASSWORD="wrong")
        assert code == 1 and "password" in printed and "answer" not in printed, (line, printed)

    root = Client(node, "root")
    context = ssl.create_default_context(cafile="certs/ca.crt")
    root.connect = lambda: context.wrap_socket(socket.create_connection((node.host, node.port)),
                                               server_hostname="a.db.example")
    assert [browse(root, host, "/status.json")[0] for host in ("a.db.example", "a.b.db.example")] == [200, 403]


def a_local_cluster_with_tls_becomes_ready():
    port = free_port()
    command = [CAIRN, "local", "--nodes", "1", "--port", str(port), "--", "--tls", "certs/node", "--partitions", "1"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as local:
        try:
            assert re.fullmatch(r"1 node ready after [\d.]+ m?s\n", local.stdout.readline())
        finally:
            local.terminate()


def main():
    run(CAIRN, "cert", "node,console.example", "third")
    with Cluster(CAIRN, nodes=0) as cluster:
        for name in ("node", "node", "third"):
            node = cluster.new_node()
            node.options += ["--tls", f"certs/{name}"]
            node.start()
            node.wait_ready()
        cluster.wait_healthy()
        run(CAIRN, "user", "create", "root", "--role", "admin", "--password-stdin", "--tls", "certs/node", "--address",
            cluster.nodes[0].address, stdin=password_of("root"))
        clients = [Client(node, "root", "certs/ca.crt").wait_known() for node in cluster.nodes]
        every_command_logs_in(cluster)
        locks_names_the_session(cluster)
        the_console_opens_under_the_names_of_the_certificate(clients[0])
        a_node_that_refuses_is_not_down(cluster)
    a_local_cluster_with_tls_becomes_ready()


with tempfile.TemporaryDirectory() as scratch:
    os.chdir(scratch)
    main()
