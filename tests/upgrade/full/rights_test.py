#!/usr/bin/python3
"""The users of 0.5.0 keep what GRANT ALL, an OWNER, MongoDB's roles and their grants on tables gave them."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from contextlib import closing
from pathlib import Path

import psycopg2
from cluster import Cluster, wait_until
from pymongo import MongoClient
from statements import connect, fails, run

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("backup", "upgrade")]
from backup_client import cairn  # noqa: E402
from released import released_binary  # noqa: E402

NEW = Path(sys.argv[1]).resolve()
PASSWORD = "a password"
AS_ROOT = {"CAIRN_USER": "root", "CAIRN_PASSWORD": PASSWORD}
USERS = ("owner", "granted", "writer", "reader")


def rows(node, user, statement, database="shop"):
    """None if the user is refused."""
    try:
        with closing(connect(node.port, database, user, password=PASSWORD)) as connection:
            return run(connection, statement)
    except psycopg2.Error:
        return None


def as_root(node, *statements, database="shop"):
    with closing(connect(node.port, database, "root", password=PASSWORD)) as connection:
        for statement in statements:
            assert fails(connection, statement) is None, statement


def documents(node, user="root"):
    return MongoClient(node.host, node.port, username=user, password=PASSWORD)


def state(node):
    return {user: rows(node, user, "SELECT count(*) FROM s.t") for user in USERS}


def fill(node):
    cairn(node, "user", "create", "root", "--role", "admin", "--password-stdin", stdin=PASSWORD)
    as_root(node, *(f"CREATE USER {user} PASSWORD '{PASSWORD}'" for user in ("owner", "granted", "reader")),
            "CREATE ROLE temp", "CREATE DATABASE shop OWNER owner", database="cairn")
    as_root(node, "CREATE SCHEMA s; CREATE TABLE s.t AS SELECT generate_series(1, 3) n",
            "ALTER TABLE s.t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON s.t TO reader, temp USING (n = 1)",
            "GRANT SELECT ON s.t TO reader; GRANT ALL ON DATABASE shop TO granted",
            "ALTER DEFAULT PRIVILEGES FOR ROLE temp GRANT SELECT ON TABLES TO reader")
    with documents(node) as client:
        client.shop.command("createUser", "writer", pwd=PASSWORD, roles=["readWrite"])
    assert rows(node, "owner", "CREATE TABLE own (); SELECT 1") == [(1,)]


def check_usage_is_written(node):
    wait_until(lambda: rows(node, "root", "SELECT 1 FROM pg_namespace WHERE nspacl::text LIKE '%reader=U/%'"),
               "the implied USAGE is a grant")


def check_namesake(node):
    as_root(node, "DROP ROLE temp", "CREATE ROLE temp", database="cairn")
    as_root(node, "GRANT ALL ON SCHEMA s TO temp; GRANT SELECT ON s.t TO temp")
    assert rows(node, "root", "SET ROLE temp; CREATE TABLE s.new (); SELECT count(*), "
                              "has_table_privilege('reader', 's.new', 'SELECT') FROM s.t") == [(0, False)]


def check_new_member(node):
    with documents(node) as client, documents(node, "late") as late:
        client.shop.command("createUser", "late", pwd=PASSWORD, roles=["readWrite"])
        late.shop.items.create_index("a")
        assert rows(node, "late", "SELECT 1") is None
        assert client.shop.command("usersInfo", "late")["users"][0]["roles"] == [{"role": "readWrite", "db": "shop"}]
        client.shop.command("revokeRolesFromUser", "late", roles=["readWrite"])
        assert client.shop.command("usersInfo", "late")["users"][0]["roles"] == []


def check_remedies(node):
    found = json.loads(cairn(node, "check", "--database", "shop", "--json", **AS_ROOT))["warnings"]
    remedies = {each["role"]: each["remedy"] for each in found
                if each["object"] == "shop" and each["problem"] != "implied CONNECT"}
    assert remedies.keys() == {"owner", "granted", "readWrite@shop"}, found
    as_root(node, remedies["owner"], remedies["granted"])
    for command in remedies["readWrite@shop"].split("; "):
        cairn(node, *command.replace("'", "").split()[1:], **AS_ROOT)
    wait_until(lambda: state(node) == dict.fromkeys(USERS) | {"reader": [(1,)]}, "only the reader is left")
    assert rows(node, "owner", "CREATE TABLE more (); SELECT count(*) FROM own") == [(0,)]
    with documents(node, "writer") as client:
        client.shop.items.insert_one({})


with Cluster(released_binary(), 3, ["--shards", "1"]) as cluster:
    first = cluster.nodes[0]
    fill(first)
    before = dict.fromkeys(USERS, [(3,)]) | {"reader": [(1,)]}
    backup = cluster.directory / "backup"
    cairn(first, "backup", "create", "--to", backup, **AS_ROOT)
    for upgraded in cluster.nodes:
        upgraded.kill()
        upgraded.binary = NEW
        upgraded.start()
        wait_until(lambda: all(state(node) == before for node in cluster.nodes), "all nodes give the same rights")
    check_usage_is_written(first)
    assert state(first) == before
    wait_until(lambda: any("grants.renewed database=shop" in node.log.read_text() for node in cluster.nodes),
               "the ids of roles are recorded")
    check_namesake(first)
    check_new_member(first)
    check_remedies(first)

    with Cluster(NEW, 1) as restored:
        cairn(restored.nodes[0], "backup", "restore", "--from", backup)
        check_usage_is_written(restored.nodes[0])
        assert state(restored.nodes[0]) == before
