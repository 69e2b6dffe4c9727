"""pymongo, the Node.js driver and mongoose on three nodes of two shards each."""
# SPDX-License-Identifier: Apache-2.0
# test-tier: quick
import socket
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import bson
import cluster_checks
from cluster import Cluster, wait_until
from language import CHECKS, CHECKS_WITHOUT_MONGOD, fails, same
from pymongo import MongoClient


def connect(node):
    return MongoClient(f"mongodb://{node.address}", serverSelectionTimeoutMS=120000, connectTimeoutMS=120000)


def check_refusals(db):
    db.c.insert_one({})
    for name, action in [
        ("$densify", lambda: db.c.aggregate([{"$densify": {}}])),
        ("$function", lambda: db.c.aggregate([{"$project": {"a": {"$function": {}}}}])),
        ("returnKey", lambda: db.c.find_one({}, return_key=True)),
        ("klingon", lambda: db.c.create_index([("a", "text")], default_language="klingon")),
        ("timeseries", lambda: db.command("create", "log", timeseries={"timeField": "at"})),
        ("$expr", lambda: db.c.create_index("a", partialFilterExpression={"$expr": {"$lt": ["$a", "$$NOW"]}})),
        ("strongest", lambda: db.command("find", "c", readConcern={"level": "strongest"})),
        ("extra", lambda: db.c.update_one({}, {"$push": {"a": {"extra": 1, "$each": [1]}}})),
    ]:
        assert name in str(fails(238, action)), name
    assert "mapReduce" in str(fails(59, db.command, "mapReduce"))
    too_many = {f"{i // 150}.{i}": 1 for i in range(20001)}
    assert "20000" in str(fails(2, db.c.update_one, {}, {"$set": too_many}))
    assert "20000" in str(fails(2, db.c.find_one, {}, too_many))
    fails(2, db.c.find_one, {"a": {"$size": None}})
    fails(14, db.c.aggregate, [{"$match": None}])
    fails(2, db.c.aggregate, [{"$set": {"a": {"$switch": {"branches": [{"if": 1, "then": 1}], "default": 2}}}}])
    fails(2, db.c.aggregate, [{"$lookup": {"from": "c", "localField": "$a", "foreignField": "a", "as": "b"}}])


def check_plans(db):
    def plan(query, **options):
        found = [db.c.find(query, **options).explain()["queryPlanner"]["winningPlan"]]
        for stage in found:
            found += stage.get("inputStages", [stage["inputStage"]] if "inputStage" in stage else [])
        return " ".join(stage.get("indexName", stage["stage"]) for stage in found)

    db.c.create_index([("a", 1), ("b", 1)])
    db.c.create_index("p", partialFilterExpression={"p": {"$gt": 5}})
    same(plan({"a": 1}), "FETCH a_1_b_1")
    same(plan({"a": 1}, sort=[("b", -1)], limit=5), "FETCH a_1_b_1")
    same(plan({}, sort=[("_id", -1)], limit=5), "FETCH _id_")
    same(plan({}, sort=[("b", 1)], limit=5), "SORT COLLSCAN")
    same(plan({"p": {"$gte": 6}}), "FETCH p_1")
    same(plan({"p": {"$gte": 5}}), "COLLSCAN")
    same(plan({"$or": [{"a": 1}, {"p": 7}]}), "FETCH OR a_1_b_1 p_1")
    same(plan({"a": {"$gt": 1}, "p": 7}, hint="a_1_b_1"), "SORT FETCH a_1_b_1")  # into the order of the index
    fails(2, db.c.find_one, {}, hint="absent")
    db.c.insert_one({"a": 1, "b": [1, 2]})
    same(plan({"a": 1}, sort=[("b", -1)], limit=5), "FETCH a_1_b_1")
    same(plan({"a": 1, "b": {"$lt": 2}}, sort=[("b", -1)], limit=5), "SORT FETCH a_1_b_1")


def check_oplog(db):
    def apply(*entries):
        return db.client.admin.command("applyOps", [{"ns": db.c.full_name, **each} for each in entries])["applied"]

    def update(diff, which=1):
        return {"op": "u", "o2": {"_id": which}, "o": {"$v": 2, "diff": diff}}

    insert = {"op": "i", "o": {"_id": 1, "a": 1, "b": [1, {"x": 1}], "c": 1}}
    diff = {"d": {"c": False}, "i": {"a": 2}, "sb": {"a": True, "s1": {"u": {"x": 2}}, "u3": 4}}
    same(apply(insert, insert, update(diff), update(diff, 2), {"op": "d", "o": {"_id": 3}}, {"op": "n"}), 6)
    same([list(each.items()) for each in db.c.find()], [[("_id", 1), ("b", [1, {"x": 2}, None, 4]), ("a", 2)]])
    for malformed in ({"x": {}}, {"u": 1}, {"sb": {"a": True, "u1": 0, "u0": 0}}, {"sb": {"a": True, "l": 2**40}}):
        fails(9, apply, update(malformed))
    fails(2, apply, {"op": "d", "o": {}})
    fails(238, apply, {"op": "c", "o": {"createUser": "x"}})
    fails(238, apply, insert | {"ns": "admin.system.users"})


def check_monitoring(db):
    admin = db.client.admin
    inserted = admin.command("serverStatus")["opcounters"]["insert"]
    db.c.insert_many([{"_id": i, "a": i % 10} for i in range(100)])
    assert admin.command("serverStatus")["opcounters"]["insert"] >= inserted + 100
    db.c.create_index("a")
    assert len(list(db.c.find(batch_size=40))) == 100 and db.other.insert_one({})
    timed = db.c.aggregate([{"$collStats": {"latencyStats": {"histograms": True}}}]).next()["latencyStats"]
    same([timed[kind]["ops"] for kind in ("reads", "writes", "commands", "transactions")], [3, 1, 1, 0])
    least = sum(bucket["micros"] * bucket["count"] for bucket in timed["reads"]["histogram"])
    assert 0 < least <= timed["reads"]["latency"] < 2 * least + 6, timed
    db.other.drop()
    stats = db.command("collStats", "c")
    same((stats["count"], stats["size"], list(stats["indexSizes"])), (100, 2100, ["_id_", "a_1"]))
    same([db.command("dbStats")[name] for name in ("collections", "objects", "indexes")], [1, 100, 2])
    assert db.validate_collection("c")["valid"]
    measured = db.c.find({"a": 3, "_id": {"$mod": [20, 3]}}).explain()["executionStats"]
    same([measured[name] for name in ("nReturned", "totalKeysExamined", "totalDocsExamined")], [5, 10, 10])
    same(admin.command("getParameter", featureCompatibilityVersion=1)["featureCompatibilityVersion"]["version"], "8.0")

    endless = {"input": {"$range": [0, 50000]}, "initialValue": 0, "in": {"$size": {"$range": [0, 50000]}}}
    with ThreadPoolExecutor(1) as pool:
        failure = pool.submit(fails, 11601, db.c.aggregate, [{"$set": {"n": {"$reduce": endless}}}], comment="endless")
        running = wait_until(lambda: admin.command({"currentOp": 1, "command.comment": "endless"})["inprog"],
                             "the command is listed")
        same(running[0]["ns"], db.c.full_name)
        admin.command("killOp", op=running[0]["opid"])
        failure.result()


def check_transactions(client, other):
    mine, theirs = client.bank.accounts, other.bank.accounts
    mine.delete_many({})
    mine.insert_many([{"_id": 1, "n": 10}, {"_id": 2, "n": 0}])
    with client.start_session() as session:
        with session.start_transaction():
            mine.update_one({"_id": 1}, {"$inc": {"n": -3}}, session=session)
            mine.update_one({"_id": 2}, {"$inc": {"n": 3}}, session=session)
            same([account["n"] for account in mine.find(session=session).batch_size(1)], [7, 3])
            same(theirs.distinct("n"), [0, 10])
        session.commit_transaction()  # drivers repeat a commit whose reply was lost
        same(theirs.distinct("n"), [3, 7])
        session.start_transaction()
        mine.delete_one({"_id": 2}, session=session)
        theirs.update_one({"_id": 1}, {"$inc": {"n": 1}})
        conflict = fails(112, mine.update_one, {"_id": 1}, {"$set": {"n": 0}}, session=session)
        assert conflict.has_error_label("TransientTransactionError")
        fails(251, session.commit_transaction)
    same(theirs.distinct("n"), [3, 8])


def check_concurrent_upserts(clients):
    def add(client):
        return [client.race.counters.find_one_and_update({"_id": 1}, {"$inc": {"n": 1}}, upsert=True) or {"n": 0}
                for _ in range(8)]

    with ThreadPoolExecutor(len(clients)) as pool:
        seen = [before["n"] for results in pool.map(add, clients) for before in results]
    same(sorted(seen), list(range(8 * len(clients))))


def check_bad_messages(node):
    def send(stream, body):
        stream.write(struct.pack("<iiiiIB", 21 + len(body), 1, 0, 2013, 0, 0) + body)
        stream.flush()
        size, = struct.unpack("<i", stream.read(4))
        return bson.decode(stream.read(size - 4)[17:])

    deep = {}
    for _ in range(130):
        deep = {"a": deep}
    with socket.create_connection(("127.0.0.1", node.port)) as connection, connection.makefile("rwb") as stream:
        same(send(stream, b"\x09\0\0\0\x02a\0\xff\0")["code"], 22)
        same(send(stream, bson.encode(deep))["code"], 22)
        same(send(stream, bson.encode({"ping": 1, "$db": "a"}))["ok"], 1)
        same(send(stream, bson.encode({"listCollections": 1, "$db": "bank.a"}))["code"], 73)
        connection.sendall(struct.pack("<iiii", 2**31 - 1, 1, 0, 2013))
        same(stream.read(1), b"")


def main():
    # Two shards on any machine, so that clients meet on different ones.
    with Cluster(sys.argv[1], nodes=3, options=["--shards", "2"]) as cluster:
        clients = [connect(node) for node in cluster.nodes]
        own_checks = [check_refusals, check_plans, check_oplog, check_monitoring]
        for i, check in enumerate([*CHECKS, *CHECKS_WITHOUT_MONGOD, *own_checks]):
            check(clients[i % 3][check.__name__])
            assert check.__name__ in clients[0].list_database_names()
            clients[1].drop_database(check.__name__)
        same(clients[2].list_database_names(), [])
        cluster_checks.start_expiry(clients[2].expiring)
        cluster_checks.check_repeated_writes(clients)
        cluster_checks.check_commits_elsewhere(clients)
        cluster_checks.check_changed_definitions(clients)
        cluster_checks.check_read_preferences(clients)
        cluster_checks.check_sql(clients[0], cluster.nodes[1])
        check_transactions(clients[0], clients[1])
        check_concurrent_upserts(clients)
        check_bad_messages(cluster.nodes[0])
        hosts = ",".join(node.address for node in cluster.nodes)
        subprocess.run(["node", Path(__file__).with_name("drivers.mjs"), hosts], check=True)
        cluster_checks.check_expiry(clients[1].expiring)

        session = clients[2].start_session()  # a node stops cleanly with a transaction and a cursor open
        session.start_transaction()
        cursor = clients[2].bank.accounts.find(session=session).batch_size(1)
        next(cursor)
        cluster.nodes[2].stop()
        cluster.nodes[2].start()
        cluster.wait_healthy()
        cursor.close()
        session.end_session()
        same(connect(cluster.nodes[2]).bank.accounts.distinct("n"), [3, 8])


main()
