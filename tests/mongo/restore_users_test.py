#!/usr/bin/python3
"""A dump's users and roles are restored, and each that is not gets the error that mongorestore prints and passes."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster
from dumped_users import dumped_role, dumped_user
from language import fails, same
from pymongo import MongoClient
from pymongo.errors import BulkWriteError

BAD_VALUE, UNAUTHORIZED, LOGIN_FAILED, FAILED_VALIDATION, IS_A_VIEW = 2, 13, 18, 121, 166


def connect(user=None, password=None):
    return MongoClient(cluster.nodes[0].address, username=user, password=password)


def restore(client, users, roles, database="", drop=False):
    """Sends what mongorestore does. Returns the reasons that it would print, by the _id of the document."""
    reasons = {}
    for name, documents in ("tempusers", users), ("temproles", roles):
        try:
            if documents:
                client.admin[name].insert_many(documents, ordered=False)
        except BulkWriteError as failure:
            for error in failure.details["writeErrors"]:
                same(error["code"], FAILED_VALIDATION)
                reasons[documents[error["index"]]["_id"]] = error["errmsg"]
    client.admin.command("_mergeAuthzCollections", tempUsersCollection="admin.tempusers",
                         tempRolesCollection="admin.temproles", drop=drop, db=database)
    client.admin.tempusers.drop()
    client.admin.temproles.drop()
    return reasons


def check_reasons(found, expected):
    same(sorted(found), sorted(expected))
    for name, reason in expected.items():
        assert "is not restored" in found[name] and reason in found[name], found[name]


def user_names():
    return sorted(user["_id"] for user in root.admin.command("usersInfo", {"forAllDBs": True})["users"])


# With one shard, a new connection knows every user at once.
with Cluster(sys.argv[1], 1, ["--shards", "1"]) as cluster:
    anonymous = connect()
    check_reasons(restore(anonymous, [dumped_user("boss", "admin", "secret", ["root"])], []),
                  {"admin.boss": "would turn logins on"})
    anonymous.shop.items.insert_one({"_id": 1})
    anonymous.admin.command("createUser", "root", pwd="secret", roles=["root"])
    root = connect("root", "secret")

    roles = [dumped_role("clerk", "shop", ["insert"], ["viewer"]), dumped_role("viewer", "shop", [], ["read"]),
             dumped_role("admin", "admin", ["shutdown"], [])]
    users = [dumped_user("ada", "shop", "first", ["clerk", "admin@admin"]),
             dumped_user("ada", "notes", "second", ["read"]),
             dumped_user("root", "admin", "replaced", ["root"]),
             dumped_user("operator", "admin", "secret", ["userAdminAnyDatabase"]),
             dumped_user("two words", "shop", "secret", []),
             dumped_user("old", "shop", "secret", []) | {"credentials": {"SCRAM-SHA-1": {}}},
             dumped_user("local", "shop", "secret", []) | {"authenticationRestrictions": [{"clientSource": ["::1"]}]},
             dumped_user("robot", "$external", "", ["read@shop"]) | {"credentials": {"external": True}}]
    check_reasons(restore(root, users, roles, drop=True),
                  {"admin.admin": "'shutdown'", "notes.ada": "the same name", "admin.root": "already exists",
                   "admin.operator": "'userAdminAnyDatabase'", "shop.two words": "not a valid name",
                   "shop.old": "SCRAM-SHA-256", "shop.local": "'authenticationRestrictions'"})
    same(user_names(), ["$external.robot", "admin.root", "shop.ada"])
    ada = connect("ada", "first")
    ada.shop.items.insert_one({"_id": 2})
    same(ada.shop.items.count_documents({}), 2)
    fails(UNAUTHORIZED, ada.shop.items.delete_many, {})
    fails(UNAUTHORIZED, ada.notes.items.find_one)  # the role that was left out is not Cairn's role admin
    fails(LOGIN_FAILED, connect("root", "replaced").shop.items.find_one)

    of_two_databases = [dumped_user("bob", "shop", "secret", []), dumped_user("eve", "notes", "secret", [])]
    same(restore(root, of_two_databases, [], database="shop"), {})
    root.admin.command("createUser", "keeper", pwd="secret", roles=["dbOwner"])
    keeper, boss = connect("keeper", "secret"), dumped_user("boss", "admin", "secret", ["root"])
    check_reasons(restore(keeper, [boss], []), {"admin.boss": "only an administrator"})

    # Nobody else gets a document into what an administrator merges.
    keeper.admin.others.insert_one(boss | {"_id": 1})
    fails(BAD_VALUE, root.admin.command, "_mergeAuthzCollections", tempUsersCollection="admin.others")
    fails(FAILED_VALIDATION, keeper.admin.others.rename, "tempusers")
    keeper.admin.command("create", "tempusers", viewOn="others", pipeline=[])
    fails(IS_A_VIEW, root.admin.command, "_mergeAuthzCollections", tempUsersCollection="admin.tempusers")
    keeper.admin.tempusers.drop()
    root.admin.tempusers.insert_many([{"_id": 2}, {"_id": 3, "user": "x", "roles": 7, "credentials": 7}])
    for collection in keeper.admin.tempusers, keeper.admin.temproles:
        fails(FAILED_VALIDATION, collection.insert_one, boss | {"_id": 1})
        fails(FAILED_VALIDATION, collection.replace_one, {"_id": 2}, boss | {"_id": 2}, upsert=True)
        for stage in "$out", "$merge":
            fails(FAILED_VALIDATION, keeper.admin.others.aggregate, [{stage: collection.name}])
    merge = {"_mergeAuthzCollections": 1, "tempUsersCollection": "admin.tempusers"}
    assert "administrator" in keeper.admin.command(merge)["note"]
    same(root.admin.command(merge)["note"], "2 users or roles are not restored")
    same(user_names(), ["$external.robot", "admin.keeper", "admin.root", "shop.ada", "shop.bob"])
