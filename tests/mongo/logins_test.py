"""A cluster with users admits MongoDB clients only after a login, and only to their databases."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

from cluster import Cluster
from language import fails, same
from pymongo import MongoClient
from statements import connect as connect_sql
from statements import fails as sqlstate

with Cluster(sys.argv[1]) as cluster:
    node = cluster.nodes[0]

    def connect(credentials=""):
        return MongoClient(f"mongodb://{credentials}{node.address}", serverSelectionTimeoutMS=120000)

    def cairn_user(*words, password="", environment=None):
        subprocess.run([node.binary, "user", *words, "--address", node.address], input=password, text=True,
                       env=environment, check=True, stdout=subprocess.DEVNULL)

    early = connect()
    early.shop.items.insert_one({"_id": 1})
    early.private.items.insert_one({"_id": 2})
    cairn_user("create", "root", "--role", "admin", "--password-stdin", password="root-secret")
    as_root = {"CAIRN_USER": "root", "CAIRN_PASSWORD": "root-secret"}
    cairn_user("create", "reader", "--password-stdin", password="reader-secret", environment=as_root)
    cairn_user("grant", "reader", "read", "--database", "shop", environment=as_root)

    for anonymous in (early, connect()):
        fails(13, anonymous.shop.items.find_one)
        fails(13, anonymous.list_database_names)
    fails(18, connect("reader:wrong@").shop.items.find_one)
    fails(18, connect("nobody:wrong@").shop.items.find_one)

    reader = connect("reader:reader-secret@")
    same(reader.shop.items.find_one(), {"_id": 1})
    same(reader.list_database_names(), ["shop"])
    fails(13, reader.private.items.find_one)
    fails(13, reader.shop.items.insert_one, {})
    fails(13, reader.shop.items.delete_many, {})
    fails(13, reader.shop.items.drop)
    for entry in ({"op": "i", "ns": "shop.items", "o": {"_id": 9}},
                  {"op": "c", "ns": "shop.$cmd", "o": {"drop": "items"}}):
        fails(13, reader.admin.command, "applyOps", [entry])
    fails(13, reader.admin.command, "renameCollection", "private.items", to="shop.stolen")
    connect("root:root-secret@").private.items.drop()

    root = connect("root:root-secret@")
    root.shop.command("createRole", "clerk", roles=["read"],
                      privileges=[{"resource": {"db": "shop", "collection": ""}, "actions": ["insert"]}])
    root.shop.command("createUser", "clerk", pwd="first", roles=["clerk", {"role": "readWrite", "db": "notes"}])
    fails(51003, root.notes.command, "createUser", "clerk", pwd="other", roles=[])
    fails(31, root.shop.command, "grantRolesToUser", "clerk", roles=["absent"])
    fails(238, root.admin.command, "createUser", "wide", pwd="wide", roles=["userAdminAnyDatabase"])
    fails(238, root.shop.command, "createRole", "narrow", roles=[],
          privileges=[{"resource": {"db": "shop", "collection": "items"}, "actions": ["find"]}])
    roles = [{"role": "clerk", "db": "shop"}, {"role": "readWrite", "db": "notes"}]
    same([(user["user"], user["roles"]) for user in root.shop.command("usersInfo")["users"]], [("clerk", roles)])
    same([role["roles"] for role in root.shop.command("rolesInfo")["roles"]], [[{"role": "read", "db": "shop"}]])

    clerk = connect("clerk:first@")
    same(clerk.admin.command("connectionStatus")["authInfo"],
         {"authenticatedUsers": [{"user": "clerk", "db": "shop"}], "authenticatedUserRoles": roles})
    clerk.shop.items.insert_one({"_id": 2})
    clerk.notes.mine.create_index("a")
    fails(13, clerk.shop.items.delete_one, {})
    for name in "shop", "notes":  # MongoDB's roles give nothing in the SQL database of the same name
        same(sqlstate(connect_sql(node.port, user="root", password="root-secret"), f"CREATE DATABASE {name}"), None)
        same(sqlstate(connect_sql(node.port, name, "root", password="root-secret"),
                      f"CREATE TABLE wages (); GRANT CONNECT ON DATABASE {name} TO clerk"), None)
        in_sql = connect_sql(node.port, name, "clerk", password="first")
        same([sqlstate(in_sql, each) for each in ("TABLE wages", "INSERT INTO wages SELECT")], ["42501"] * 2)
    allowed, places = {"insert": 0, "document": {"_id": 3}}, [{"ns": "shop.items"}, {"ns": "private.items"}]
    for denied in ({"insert": 1, "document": {}}, {"delete": 0, "filter": {}},
                   {"update": 0, "filter": {}, "updateMods": {}}):
        fails(13, clerk.admin.command, "bulkWrite", ops=[allowed, denied], nsInfo=places)
    same(clerk.admin.command("bulkWrite", ops=[allowed], nsInfo=places)["nInserted"], 1)
    for command in ("serverStatus", "currentOp", "usersInfo", {"killAllSessions": []}, {"dropUser": "root"}):
        fails(13, clerk.admin.command, command)
    fails(13, clerk.shop.command, "updateUser", "clerk", pwd="second", roles=[{"role": "root", "db": "admin"}])
    clerk.shop.command("updateUser", "clerk", pwd="second")
    fails(18, connect("clerk:first@").shop.items.find_one)
    root.shop.command("revokeRolesFromUser", "clerk", roles=["clerk"])
    fails(13, connect("clerk:second@").shop.items.find_one)
    same(root.shop.command("dropAllUsersFromDatabase")["n"], 1)
    fails(11, root.shop.command, "dropUser", "clerk")
    fails(2, root.admin.command, "dropUser", "root")
