#!/usr/bin/python3
"""The audit log has who did what, in every protocol, and no secret."""
# SPDX-License-Identifier: Apache-2.0
import json
import tempfile
from pathlib import Path

from cluster import Cluster, wait_until
from secure_cluster import CAIRN, Client, expect, password_of

ODD_NAME = 'a"\n{"event":"login"}\x1b[2J'


class Log:
    def __init__(self, path, client):
        self.path, self.client, self.marks = path, client, 0

    def take(self, *events):
        """The new records of these events, without their times and clients' ports. Rotates the file."""
        self.marks += 1
        self.client.cairn("table", "create", f"mark{self.marks}", "--partitions", "1")
        wait_until(lambda: self.path.exists() and self.path.read_text().endswith(f'"mark{self.marks}"}}]}}\n'),
                   "the log has all")
        assert self.path.stat().st_mode & 0o077 == 0
        text = self.path.read_text()
        self.path.rename(self.path.with_suffix(".old"))
        assert "secret" not in text and "\x1b" not in text, text
        records = [json.loads(line) for line in text.splitlines()][:-1]
        for record in records:
            assert record.pop("time").endswith("Z") and record.pop("client", "127.0.0.1:").startswith("127.0.0.1:")
        return [record for record in records if record["event"] in events]


def objects(records):
    return [(each["action"], each["kind"], each["name"]) for record in records for each in record["objects"]]


def check_logins(log, root):
    Client(root.node, "root", password="secret, but wrong").psql("SELECT 1")
    root.psql("SELECT 1")
    root.redis()
    root.mongo().admin.command("ping")
    for _ in range(20):
        root.http("GET", "/status.json")
    logins = [(each["event"], each["user"], each["protocol"]) for each in log.take("login", "login_failed")]
    assert [each for each in logins if each[2] != "http"] == [
        ("login_failed", "root", "postgresql"), ("login", "root", "postgresql"), ("login", "root", "redis"),
        ("login", "root", "mongodb")], logins
    assert len(logins) < 10, logins


def check_sql(log, root):
    quoted = '"' + ODD_NAME.replace('"', '""') + '"'
    root.psql("BEGIN", "CREATE TABLE kept (a text DEFAULT 'secret')", "SELECT 1", "SAVEPOINT s",
              "CREATE TABLE undone ()", "ROLLBACK TO s", f"CREATE VIEW {quoted} AS TABLE kept",
              "CREATE TEMP TABLE scratch ()", "COMMIT",
              "BEGIN", "DROP TABLE kept CASCADE", "ROLLBACK", "DROP TABLE absent")
    records = log.take("ddl")
    assert len(records) == 2, records
    first, second = records
    assert first == {"event": "ddl", "user": "root", "database": "cairn",
                     "statement": "CREATE TABLE kept (a text DEFAULT $1)",
                     "objects": [{"action": "create", "kind": "table", "schema": "public", "name": "kept"}]}, first
    assert second["statement"].startswith("CREATE VIEW") and objects([second]) == [("create", "view", ODD_NAME)]

    root.psql("CREATE USER ann PASSWORD 'secret of ann'", "GRANT SELECT, INSERT ON kept TO ann",
              "REVOKE INSERT ON kept FROM ann")
    changes = log.take("access")
    assert {each["user"] for each in changes} == {"root"} and changes[0]["change"] == "create", changes
    assert [(each["change"], each["role"], each["level"], each["database"], each["name"])
            for each in changes if each.get("on") == "relation"] == [
        ("grant", "ann", "read, insert", "cairn", "public.kept"), ("revoke", "ann", "insert", "cairn", "public.kept")
    ], changes

    root.psql("DO $$ BEGIN DROP TABLE kept CASCADE; END $$", "CREATE DATABASE other", "DROP DATABASE other")
    assert sorted(objects(log.take("ddl"))) == [("create", "database", "other"), ("drop", "database", "other"),
                                                ("drop", "table", "kept"), ("drop", "view", ODD_NAME)]


def check_other_protocols(log, root):
    root.cairn("bucket", "create", "photos")
    root.cairn("bucket", "drop", "photos")
    redis = root.redis()
    for command in ("TABLE CREATE carts", "TABLE CREATE carts", "FLUSHDB", "TABLE DROP carts"):
        redis.call(*command.split())
    records = log.take("ddl")
    assert objects(records) == [("create", "bucket", "photos"), ("drop", "bucket", "photos"),
                                ("create", "key-value table", "carts"), ("flush", "key-value table", "default"),
                                ("drop", "key-value table", "carts")], records
    assert {record["user"] for record in records} == {"root"}
    orders = root.mongo().shop.orders
    orders.insert_one({"card": "secret"})
    orders.drop()
    assert log.take("ddl") == [
        {"event": "ddl", "user": "root", "database": "shop", "command": "drop", "collection": "orders"}]


def audited(cluster, path):
    node = cluster.new_node()
    node.options += ["--audit-log", str(path)]
    node.start()
    node.wait_ready()
    return node


with tempfile.TemporaryDirectory() as name:
    scratch = Path(name)
    expect("audit log", CAIRN, "serve", "--data", scratch / "data", "--listen", "127.0.0.1:0", "--audit-log",
           scratch / "absent" / "audit.json")
    with Cluster(CAIRN, 0) as cluster:
        node = audited(cluster, scratch / "audit.json")
        Client(node, None).cairn("user", "create", "root", "--role", "admin", "--password-stdin",
                                 stdin=password_of("root"))
        root = Client(node, "root").wait_known()
        log = Log(scratch / "audit.json", root)
        assert {record["user"] for record in log.take("access")} == {None}
        check_logins(log, root)
        check_sql(log, root)
        check_other_protocols(log, root)
        root.cairn("backup", "create", "--to", scratch / "backup")
        assert log.take("backup_begun", "backup_finished") == [
            {"event": "backup_begun", "user": "root"}, {"event": "backup_finished", "user": "root"}]
    with Cluster(CAIRN, 0) as cluster:
        node = audited(cluster, scratch / "restored.json")
        Client(node, None).cairn("backup", "restore", "--from", scratch / "backup")
        node.stop()
        events = [json.loads(line)["event"] for line in (scratch / "restored.json").read_text().splitlines()]
        assert events[0] == "restore_begun" and events[-1] == "restore_finished", events
