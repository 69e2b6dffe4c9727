#!/usr/bin/python3
"""A dump of MongoDB goes into three nodes with mongorestore, and comes out of them equal."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import datetime
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from bson import Decimal128, Int64, Timestamp, decode_all, encode
from cluster import Cluster, wait_until
from pymongo import MongoClient

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from dumped_users import dumped_role, dumped_user  # noqa: E402
from features import CASELESS, point  # noqa: E402
from language import same  # noqa: E402
from mongod import conda_programs, connect, mongod  # noqa: E402


def fill(db):
    db.items.insert_many([{"price": Decimal128(f"{i}.25"), "stock": Int64(i), "name": f"item {i}", "code": bytes(i % 9),
                           "place": point(i % 90, 1), "seen": datetime.datetime(2020, 1, 1), "tick": Timestamp(1, i)}
                          for i in range(1500)])
    db.items.create_index("price", unique=True)
    db.items.create_index("name", collation=CASELESS)
    db.items.create_index([("stock", -1), ("seen", 1)], partialFilterExpression={"stock": {"$gt": 5}})
    db.items.create_index([("name", "text")])
    db.items.create_index([("stock", "hashed")])
    db.create_collection("log", capped=True, size=4096, max=5).insert_many([{"_id": -i} for i in range(7)])
    db.create_collection("checked", validator={"$jsonSchema": {"required": ["a"]}}).insert_one({"a": 1})
    db.create_collection("sold_out", viewOn="items", pipeline=[{"$match": {"stock": 0}}])


def run(tool, port, *arguments):
    subprocess.run([tools / tool, "--host", "127.0.0.1", "--port", str(port), *arguments], check=True)


def dump(port, directory):
    """What the dump holds, by the name of its file. Only a capped collection's order counts."""
    run("mongodump", port, "--db", "shop", "--out", directory)
    contents = {}
    for path in (directory / "shop").glob("*.bson"):
        documents = [encode(document) for document in decode_all(path.read_bytes())]
        contents[path.name] = documents if path.stem == "log" else sorted(documents)
    for path in (directory / "shop").glob("*.metadata.json"):
        metadata = json.loads(path.read_text())
        contents[path.name] = metadata.get("options", {}), {index["name"]: index for index in metadata["indexes"]}
    return contents


def check(found, expected):
    same(sorted(found), sorted(expected))
    for name in expected:
        same(found[name], expected[name], name)


def check_users(node, directory):
    """mongorestore fails with the user that is left out, and finishes as that error says."""
    users = [dumped_user("ada", "shop", "first", ["clerk"]), dumped_user("ops", "admin", "x", ["clusterAdmin"])]
    (directory / "admin").mkdir()
    for name, documents in {"users": users, "roles": [dumped_role("clerk", "shop", ["find"], [])],
                            "version": [{"_id": "authSchema", "currentVersion": 5}]}.items():
        (directory / "admin" / f"system.{name}.bson").write_bytes(b"".join(map(encode, documents)))
    MongoClient(node.address).admin.command("createUser", "root", pwd="secret", roles=["root"])
    command = [tools / "mongorestore", f"mongodb://root:secret@{node.address}", "--drop", directory]
    wait_until(lambda: subprocess.run([*command, "--dryRun"]).returncode == 0, "the administrator can log in")
    failed = subprocess.run(command, stderr=subprocess.PIPE, text=True)
    assert failed.returncode != 0 and "the user ops@admin is not restored" in failed.stderr, failed.stderr
    subprocess.run([*command, "--nsExclude", "admin.system.*"], check=True)
    assert "price_1" in MongoClient(node.address, username="ada", password="first").shop.items.index_information()


tools = conda_programs("mongo-tools", "100")
with tempfile.TemporaryDirectory() as scratch:
    first, second, third = (Path(scratch) / name for name in ("first", "second", "third"))
    with mongod() as (port, _):
        fill(connect(port).shop)
        original = dump(port, first)
    with Cluster(sys.argv[1], nodes=3) as cluster:
        a, b, c = (node.port for node in cluster.nodes)
        run("mongorestore", a, first)
        check(dump(b, second), original)
        run("mongorestore", c, "--drop", second)
        check(dump(a, third), original)
        check_users(cluster.nodes[0], third)
