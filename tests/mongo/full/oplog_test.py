#!/usr/bin/python3
"""mongorestore --oplogReplay brings a dump of MongoDB up to date, whichever of the logged writes it already has."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import random
import subprocess
import sys
import tempfile
from pathlib import Path

from bson import Code, CodecOptions, encode
from bson.raw_bson import RawBSONDocument
from cluster import Cluster
from pymongo.errors import WriteError

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from language import same  # noqa: E402
from mongod import conda_programs, connect, replica_set  # noqa: E402

rng = random.Random(1)
PADDING = "x" * 300  # MongoDB logs a diff only if it is smaller than the document


def change_documents(db):
    for _ in range(200):
        which, path = {"_id": rng.randrange(12)}, rng.choice(["a", "b", "a.x", "a.y.z", "l", "l.1", "l.4.x"])
        value = rng.choice([1, "s", {"x": 1, "p": PADDING}, [PADDING, {"x": 2}, 3]])
        change = rng.choice([{"$set": {path: value}}, {"$unset": {path: 1}}, {"$push": {path: value}},
                             {"$pop": {path: 1}}, {"$inc": {path: 1}}, {"$rename": {"a": "b"}},
                             [{"$set": {"l": [PADDING]}}]])
        try:
            db.items.update_one(which, change)
        except WriteError:
            if rng.random() < 0.3:
                db.items.delete_one(which)
        if rng.random() < 0.1:
            db.items.replace_one(which, {"p": PADDING, "l": [PADDING, 1, 2]}, upsert=True)


def change_schema(db):
    db.command("createRole", "clerk", privileges=[], roles=["read"])
    db.command("createUser", "ada", pwd="secret", roles=["clerk"])
    db.command("updateUser", "ada", pwd="other")
    db["system.js"].insert_one({"_id": "twice", "value": Code("x => 2 * x")})
    engine = {"wiredTiger": {"configString": "block_compressor=zstd"}}
    db.create_collection("texts", storageEngine=engine).create_index([("t", "text")], storageEngine=engine)
    db.texts.insert_one({"t": "i gatti", "language": "it"})
    db.create_collection("clustered", clusteredIndex={"key": {"_id": 1}, "unique": True}).create_index("a")
    db.create_collection("caseless", collation={"locale": "en", "strength": 2}).insert_one({"_id": "a"})
    db.caseless.create_index("a", collation={"locale": "simple"}, expireAfterSeconds=5)
    db.command("collMod", "caseless", index={"name": "a_1", "expireAfterSeconds": 9, "hidden": True})
    db.create_collection("checked", validator={"a": {"$gt": 0}}).create_index("a", unique=True)
    db.command("collMod", "checked", validator={"a": {"$gt": 1}})
    with db.client.start_session() as session, session.start_transaction():
        db.checked.insert_many([{"a": 2}, {"a": 3}], session=session)
        db.items.update_many({}, {"$set": {"paid": True}}, session=session)
    db.items.create_index("paid")
    db.items.drop_index(db.items.create_index("b"))
    db.create_collection("log", capped=True, size=4096, max=3).insert_many([{"_id": i} for i in range(5)])
    for name in ("view", "lost_view"):
        db.create_collection(name, viewOn="items", pipeline=[])
    db.command("collMod", "view", viewOn="checked", pipeline=[{"$match": {"a": 3}}])
    db.lost_view.drop()


def rename_and_drop(db):
    """mongodump fails if a collection is renamed while it runs, so these come after the last dump."""
    for _ in range(2):
        db.checked.aggregate([{"$out": "copied"}])
    db.old.insert_one({})
    db.old.rename("renamed", dropTarget=True)
    db.client.lost.c.insert_one({})
    db.client.drop_database("lost")


def contents(db):
    return {each["name"]: ([encode(found) for found in db[each["name"]].find(sort=[("_id", 1)])],
                           each["options"].get("validator"),
                           each["type"] == "view" or sorted(db[each["name"]].index_information()))
            for each in db.list_collections() if each["name"] != "system.views"}


def run(tool, port, *arguments):
    subprocess.run([tools / tool, "--host", "127.0.0.1", "--port", str(port), *arguments], check=True)


tools = conda_programs("mongo-tools", "100")
with tempfile.TemporaryDirectory() as scratch, replica_set(1) as [(port, _)], Cluster(sys.argv[1]) as cluster:
    theirs, ours = connect(port), connect(cluster.port)
    oplog = theirs.local.get_collection("oplog.rs", CodecOptions(RawBSONDocument))
    theirs.shop.items.insert_many([{"_id": i, "p": PADDING} for i in range(12)])
    start = oplog.find_one(sort=[("$natural", -1)])["ts"]
    dumps = [Path(scratch) / str(number) for number in range(3)]
    for dump, step in zip(dumps, (change_documents, change_schema, change_documents)):
        run("mongodump", port, "--oplog", "--out", dump)
        step(theirs.shop)
    rename_and_drop(theirs.shop)
    for dump in dumps:
        (dump / "oplog.bson").write_bytes(b"".join(entry.raw for entry in oplog.find({"ts": {"$gt": start}})))
        ours.drop_database("shop")
        run("mongorestore", cluster.port, "--oplogReplay", dump)
        found, expected = contents(ours.shop), contents(theirs.shop)
        for name in found | expected:
            same(found.get(name), expected.get(name), (dump.name, name))
        assert "lost" not in ours.list_database_names()
        same(ours.shop.command("usersInfo")["users"], [])
