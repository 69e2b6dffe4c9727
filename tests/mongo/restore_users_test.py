#!/usr/bin/python3
"""A dump's users and roles are restored, and the restore fails if one is not."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster
from dumped_users import dumped_role, dumped_user
from language import fails, same
from pymongo import MongoClient
from pymongo.errors import OperationFailure

BAD_VALUE, UNAUTHORIZED, LOGIN_FAILED, FAILED_VALIDATION, IS_A_VIEW = 2, 13, 18, 121, 166


def connect(user=None, password=None):
    return MongoClient(cluster.nodes[0].address, username=user, password=password)


def restore(client, users, roles, database="", drop=False):
    """Sends what mongorestore does. Returns the error with which that would end, or None."""
    for name, documents in ("tempusers", users), ("temproles", roles):
        if documents:
            client.admin[name].insert_many(documents)
    try:
        client.admin.command("_mergeAuthzCollections", tempUsersCollection="admin.tempusers",
                             tempRolesCollection="admin.temproles", drop=drop, db=database)
    except OperationFailure as failure:
        return failure.details["errmsg"]
    finally:
        client.admin.tempusers.drop()
        client.admin.temproles.drop()
    return None


def check_refused(error, *parts):
    assert error and all(part in error for part in (*parts, "--nsExclude 'admin.system.*'")), error


def user_names():
    return sorted(user["_id"] for user in root.admin.command("usersInfo", {"forAllDBs": True})["users"])


# With one shard, a new connection knows every user at once.
with Cluster(sys.argv[1], 1, ["--shards", "1"]) as cluster:
    anonymous = connect()
    check_refused(restore(anonymous, [dumped_user("boss", "admin", "secret", ["root"])], []), "would turn logins on")
    anonymous.shop.items.insert_one({"_id": 1})
    anonymous.admin.command("createUser", "root", pwd="secret", roles=["root"])
    root = connect("root", "secret")

    roles = [dumped_role("clerk", "shop", ["insert"], ["viewer"]), dumped_role("viewer", "shop", [], ["read"]),
             dumped_role("admin", "admin", ["shutdown"], [])]
    users = [dumped_user("ada", "shop", "first", ["clerk", "admin@admin"]),
             dumped_user("ada", "texts", "second", ["read"]),
             dumped_user("root", "admin", "replaced", ["root"]),
             dumped_user("operator", "admin", "secret", ["userAdminAnyDatabase"]),
             dumped_user("two words", "shop", "secret", []),
             dumped_user("old", "shop", "secret", []) | {"credentials": {"SCRAM-SHA-1": {}}},
             dumped_user("local", "shop", "secret", []) | {"authenticationRestrictions": [{"clientSource": ["::1"]}]},
             dumped_user("robot", "$external", "", ["read@shop"]) | {"credentials": {"external": True}}]
    check_refused(restore(root, users, roles, drop=True), "role admin@admin", "'shutdown'", "6 left out")
    for number, reason in ((1, "already exists"), (3, "'userAdminAnyDatabase'"), (4, "not a valid name"),
                           (5, "SCRAM-SHA-256"), (6, "'authenticationRestrictions'")):
        check_refused(restore(root, [users[number]], []), f"user {users[number]['user']}@", reason)
    same(restore(root, [users[0], users[2], users[7]], roles[:2]), None)  # they exist
    check_refused(restore(root, [users[0]], [], drop=True), "--drop")
    same(user_names(), ["$external.robot", "admin.root", "shop.ada"])
    ada = connect("ada", "first")
    ada.shop.items.insert_one({"_id": 2})
    same(ada.shop.items.count_documents({}), 2)
    fails(UNAUTHORIZED, ada.shop.items.delete_many, {})
    fails(UNAUTHORIZED, ada.notes.items.find_one)  # the role that was left out is not Cairn's role admin
    fails(LOGIN_FAILED, connect("root", "replaced").shop.items.find_one)

    of_two_databases = [dumped_user("bob", "shop", "secret", []), dumped_user("eve", "notes", "secret", [])]
    same(restore(root, of_two_databases, [], database="shop"), None)
    root.admin.command("createUser", "keeper", pwd="secret", roles=["dbOwner"])
    keeper, boss = connect("keeper", "secret"), dumped_user("boss", "admin", "secret", ["root"])
    check_refused(restore(keeper, [], []), "only an administrator")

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
    fails(BAD_VALUE, root.admin.command, merge)
    same(user_names(), ["$external.robot", "admin.keeper", "admin.root", "shop.ada", "shop.bob"])
