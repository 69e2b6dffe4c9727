#!/usr/bin/python3
"""The console in Chromium, with TLS, users, an audit log and backups in S3. A second argument is for screenshots."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import subprocess
import sys
from pathlib import Path

import psycopg2
from cluster import Cluster
from projects import create_branch, create_project

TESTS = Path(__file__).resolve().parents[2]
sys.path += [str(TESTS / "backup")]
from mock_aws import Identities, Store  # noqa: E402

PASSWORDS = {user: f"secret of {user}: é" for user in ("root", "watcher", "passer", "guest")}
KEYS = ["img/a.txt", "img//b.txt", "img/../c.txt", "img/./d", "/e", "both", "both/f", "filled/", "100% + é&x=?#/g"]


def cairn(*words):
    subprocess.run([cluster.binary, *words], check=True, stdout=subprocess.DEVNULL)


def connect(user="root", password=PASSWORDS["root"]):
    connection = psycopg2.connect(host=node.host, port=node.port, user=user, password=password, dbname="cairn")
    connection.autocommit = True
    return connection.cursor()


def create_users():
    for name, roles in ("root", ["admin"]), ("watcher", ["monitor"]), ("passer", ["monitor"]), ("guest", []):
        body = json.dumps({"name": name, "password": PASSWORDS[name], "roles": roles})
        assert node.http("POST", "/api/users/create", body)[0] == 200
    os.environ.update(CAIRN_ADDRESS=node.address, CAIRN_TLS="certs", CAIRN_USER="root",
                      CAIRN_PASSWORD=PASSWORDS["root"])


def fill():
    cairn("bucket", "create", "odd")
    root = connect()
    root.execute("SELECT cairn.put_file('/odd/many/' || to_char(n, 'FM000'), 'small') FROM generate_series(1, 201) n")
    for key in KEYS:
        path = "/odd/" + "".join(f"%{byte:02X}" for byte in key.encode())
        assert node.http("PUT", path, f"content of {key}".encode())[0] == 200, key
    root.execute("""CREATE TABLE vacant (n int); CREATE TABLE parted (n int) PARTITION BY LIST (n);
        CREATE TABLE part PARTITION OF parted DEFAULT; CREATE TABLE stock AS SELECT 'a' AS name""")
    shop = create_project(node, "shop")
    connect(shop.user, shop.password).execute(
        "CREATE USER keeper SUPERUSER PASSWORD 'kept'; ALTER ROLE app NOLOGIN")
    create_branch(node, "child", project="shop")
    create_branch(node, "grandchild", project="child")
    cairn("backup", "schedule", "set", "--to", "s3://vault/console", "--every", "1h")


cluster = Cluster(sys.argv[1], 0)
screenshots = "".join(str(Path(each).resolve()) for each in sys.argv[2:])
os.chdir(cluster.directory)
aws = Identities(cluster.directory)
store = Store(aws)
os.environ.update(store.variables | aws.issue("test").variables())
cairn("cert", "node")
cairn("cert", "--user", "watcher")
with cluster:
    for number in range(2):
        node = cluster.new_node()
        node.options += ["--tls", "certs/node", "--audit-log", f"audit-{number}", "--certificate-logins",
                         "--backup-places", store.service.url]
        node.start()
        node.wait_ready()
    cluster.wait_healthy()
    create_users()
    fill()
    sessions = [connect() for _ in range(12)]
    sessions[0].execute("BEGIN; UPDATE stock SET name = 'confidential'")
    given = {"binary": str(node.binary), "origin": f"https://{node.address}", "passwords": PASSWORDS, "keys": KEYS,
             "screenshots": screenshots}
    subprocess.run(["node", TESTS / "browser/secure.mjs", json.dumps(given)], check=True)
