"""A cluster with users admits MongoDB clients only after a login, and only to their databases."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys

from cluster import DEFAULT_OPTIONS, PATIENT, Cluster
from language import fails, same
from pymongo import MongoClient

with Cluster(sys.argv[1], options=[*DEFAULT_OPTIONS, *PATIENT]) as cluster:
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
    fails(13, reader.admin.command, "renameCollection", "private.items", to="shop.stolen")
    connect("root:root-secret@").private.items.drop()
