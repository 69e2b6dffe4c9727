"""Batches of writes, $merge and $lookup give what their items give one by one, also with errors, retries and rivals."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it compares answers
# test-cluster: default
import random
import re
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor

from bson import Binary, Int64
from cluster import wait_until
from language import same
from mongod import connect
from pymongo import UpdateOne
from shared_cluster import shared_cluster

rng = random.Random(1)


def random_update():
    key = rng.randrange(300)
    query = rng.choice([{"_id": key}, {"_id": key}, {"_id": {"$eq": key}, "n": {"$ne": 1}}])
    change = rng.choice([{"$inc": {"n": 1}}, {"$set": {"k": rng.randrange(300)}}, {"k": key, "n": 0},
                         {"$unset": {"k": 1}}, {"$set": {"k": [key, key + 1]}}] * 8 +
                        [{"$set": {"n": "text"}}, {"$unknown": {}}])
    if rng.random() < 0.4:  # an _id is given, so that both collections get the same
        upsert = {"$inc": {"n": 1}, "$setOnInsert": {"_id": rng.randrange(600)}}
        query = rng.choice([{"k": key}, {"k": float(key)}, {"k": key, "n": 1}])
        return rng.choice([{"q": query, "u": change}, {"q": query, "u": upsert, "upsert": True}])
    return {"q": query, "u": change, "upsert": rng.random() < 0.7}


def summary(replies):
    """Of one command's reply, or of the replies to single statements."""
    def listed(name, field):
        return [(i + item["index"], item[field]) for i, reply in enumerate(replies) for item in reply.get(name, [])]

    return ([sum(reply.get(name, 0) for reply in replies) for name in ("n", "nModified")], listed("upserted", "_id"),
            listed("writeErrors", "code"))


def check_against_single_statements(db):
    for name in "together", "alone":
        db[name].create_index("k", unique=True, sparse=True)
    for ordered in False, True, True, False:
        deletes = [{"q": {rng.choice(["_id", "k"]): rng.randrange(300)}, "limit": 1} for _ in range(40)]
        inserts = [{"_id": rng.randrange(300), "k": rng.randrange(300)} for _ in range(140)]
        for command, field, items in [("update", "updates", [random_update() for _ in range(200)]),
                                      ("delete", "deletes", deletes), ("insert", "documents", inserts)]:
            replies = []
            for item in items:
                replies.append(db.command(command, "alone", **{field: [item]}))
                if ordered and "writeErrors" in replies[-1]:
                    break
            same(summary([db.command(command, "together", ordered=ordered, **{field: items})]), summary(replies))
            same(list(db.together.find()), list(db.alone.find()))
    assert db.command("validate", "together")["valid"]


def check_retries(db, other):
    """The second attempt has more statements, as if the first had been cut short."""
    db.counts.insert_many({"_id": i, "n": 0} for i in range(60))
    session = {"id": Binary(uuid.uuid4().bytes, 4)}
    for database, count in (db, 30), (other, 60), (db, 60):
        with database.client.start_session() as driver_session:
            driver_session._server_session.session_id = session
            updates = [{"q": {"_id": i}, "u": {"$inc": {"n": 1}}} for i in range(count)]
            reply = database.command("update", "counts", updates=updates, txnNumber=Int64(1), session=driver_session)
            driver_session._server_session.mark_dirty()  # so that the driver does not use it again
        same(reply["nModified"], count)
    same(db.counts.distinct("n"), [1])


def check_rivals(databases):
    """No increment is lost, and each job is taken once."""
    def work(number):
        db = databases[number]
        keys = random.Random(number).sample(range(60), 60)
        db.counts.bulk_write([UpdateOne({"_id": key}, {"$inc": {"n": 1}}) for key in keys])
        return db.jobs.bulk_write([UpdateOne({"owner": None}, {"$set": {"owner": number}})] * 25).modified_count

    databases[0].jobs.insert_many({"_id": i} for i in range(60))
    with ThreadPoolExecutor() as pool:
        taken = list(pool.map(work, range(len(databases))))
    same(databases[0].counts.distinct("n"), [1 + len(databases)])
    same((sum(taken), taken), (60, [databases[0].jobs.count_documents({"owner": i}) for i in range(len(taken))]))


def check_events(db):
    db.watched.insert_one({"_id": -1})
    keys = [5, 3, 9, 1, 7, 3, 3, 8, 2, 6, 4, 5]
    with db.watched.watch(max_await_time_ms=100) as stream:
        db.watched.bulk_write([UpdateOne({"_id": key}, {"$inc": {"n": 1}}, upsert=True) for key in keys])
        same([wait_until(stream.try_next, "an event comes")["documentKey"]["_id"] for _ in keys], keys)


def check_merge(db):
    """A page of results names some documents twice."""
    db.source.insert_many({"_id": i, "to": i % 100} for i in range(300))
    db.sums.insert_many({"_id": i, "n": 0} for i in range(0, 100, 2))
    db.source.aggregate([{"$project": {"_id": "$to", "n": {"$literal": 1}}},
                         {"$merge": {"into": "sums", "whenMatched": [{"$set": {"n": {"$add": ["$n", "$$new.n"]}}}]}}])
    same(list(db.sums.find()), [{"_id": i, "n": 3} for i in range(100)])


def check_lookups(db):
    """With a pipeline, each document has a query of its own."""
    values = [None, 1, 1.0, 2, "a", "A", [], [1, 2], [1, 1], [[1, 2]], [None], {"y": 1}, [{"y": 2}, {}],
              re.compile("a")]
    db.mixed.insert_many([{"_id": -1}, *({"_id": i, "x": value} for i, value in enumerate(values))])
    for index in None, "x":
        if index:
            db.mixed.create_index(index)
        for local, foreign in ("x", "x"), ("x", "x.y"), ("x.y", "x.0"), ("x", "_id"):
            for options in {}, {"collation": {"locale": "en", "strength": 2}}:
                join = {"from": "mixed", "localField": local, "foreignField": foreign, "as": "found"}
                same(*(list(db.mixed.aggregate([{"$lookup": join | more}], **options))
                       for more in ({}, {"pipeline": []})))


with shared_cluster(sys.argv[1]) as cluster:
    databases = [connect(node.port).batches for node in cluster.nodes]
    check_against_single_statements(databases[0])
    check_retries(databases[0], databases[-1])
    check_rivals(databases)
    check_events(databases[0])
    check_merge(databases[0])
    check_lookups(databases[0])
