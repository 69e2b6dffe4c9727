#!/usr/bin/python3
"""Change streams on three nodes: events, options, resuming, and a node's death."""
# SPDX-License-Identifier: Apache-2.0
import sys

from bson import Timestamp
from cluster import Cluster, wait_until
from language import fails, same
from pymongo import MongoClient


def take(stream, count):
    return [wait_until(stream.try_next, "an event comes") for _ in range(count)]


def brief(events):
    return [(event["operationType"], event.get("ns", {}).get("coll"), event.get("documentKey", {}).get("_id"))
            for event in events]


def check_events(first, second):
    c = first.shop.items
    c.insert_one({"_id": 0})
    stream = second.shop.items.watch(max_await_time_ms=100)
    c.create_index("a")
    first.shop.other.insert_one({"_id": 9})
    c.insert_one({"_id": 1, "a": 1, "in": {"x": 1, "y": 2}, "gone": 1})
    c.update_one({"_id": 1}, {"$set": {"a": 2, "in.x": 3, "new": [1]}, "$unset": {"gone": 1}})
    c.replace_one({"_id": 1}, {"new": 1, "a": 3, "long": "x" * 100_000})
    c.delete_one({"_id": 1})
    with first.start_session() as session, session.start_transaction():
        c.insert_many([{"_id": i} for i in (2, 3, 4)], session=session)
    c.rename("things")
    events = take(stream, 9)
    same(brief(events), [(kind, "items", 1) for kind in ("insert", "update", "replace", "delete")] +
         [("insert", "items", i) for i in (2, 3, 4)] + [("rename", "items", None), ("invalidate", None, None)])
    same(events[1]["updateDescription"],
         {"updatedFields": {"a": 2, "in.x": 3, "new": [1]}, "removedFields": ["gone"], "truncatedArrays": []})
    same(("fullDocument" in events[1], len(events[2]["fullDocument"]["long"])), (False, 100_000))
    same(events[7]["to"], {"db": "shop", "coll": "things"})
    assert not stream.alive
    for i, event in enumerate(events[:-1]):
        same(take(c.watch(resume_after=event["_id"]), 1), [events[i + 1]])
    same(take(c.watch(start_at_operation_time=events[3]["clusterTime"]), 1), [events[3]])
    looked_up = c.watch([{"$match": {"operationType": "update"}}, {"$project": {"fullDocument.a": 1}}],
                        full_document="updateLookup", resume_after=events[0]["_id"])
    same(take(looked_up, 1), [{"_id": events[1]["_id"], "fullDocument": {"a": 2}}])
    c.insert_one({"_id": 5})
    same(brief(take(c.watch(start_after=events[-1]["_id"]), 1)), [("insert", "items", 5)])
    fails(260, lambda: c.watch(resume_after=events[-1]["_id"]))
    fails(286, lambda: c.watch(start_at_operation_time=Timestamp(1000, 0)))
    fails(2, lambda: c.watch(resume_after={"_data": "82"}))
    fails(20, lambda: c.watch([{"$limit": 1}]))
    fails(280, lambda: take(c.watch([{"$project": {"_id": 0}}], resume_after=events[0]["_id"]), 1))


def check_replacements(first, second):
    """A replacement is told as one, also where an update could have had the same effect."""
    c = first.swapped.c
    c.insert_many({"_id": i, "a": 0} for i in range(4))
    stream = second.swapped.c.watch(max_await_time_ms=100)
    for a in 1, 2:
        c.replace_one({"_id": 0}, {"a": a})
    c.update_one({"_id": 0}, {"$set": {"a": 3}})
    with first.start_session() as session, session.start_transaction():
        c.update_one({"_id": 1}, {"$set": {"a": 1}}, session=session)
        c.find_one_and_replace({"_id": 2}, {"a": 1}, session=session)
    c.aggregate([{"$match": {"_id": 3}}, {"$set": {"a": 1}}, {"$merge": {"into": "c", "whenMatched": "replace"}}])
    events = take(stream, 6)
    kinds = ["replace", "replace", "update", "update", "replace", "replace"]
    same(brief(events), [(kind, "c", key) for kind, key in zip(kinds, (0, 0, 0, 1, 2, 3))])
    same((events[1]["fullDocument"], "updateDescription" in events[1]), ({"_id": 0, "a": 2}, False))
    for i, event in enumerate(events[:-1]):
        same(take(c.watch(resume_after=event["_id"]), 5 - i), events[i + 1:])


def check_operation_times(first, second):
    def update(session):
        with session.start_transaction():
            c.update_one({}, {"$set": {"a": 1}}, session=session)

    c = first.timed.c
    writes = {"insert": lambda s: c.insert_one({"_id": 1}, session=s), "update": update,
              "delete": lambda s: c.delete_many({}, session=s), "drop": lambda s: c.drop(session=s)}
    for kind, write in writes.items():
        with first.start_session() as session:
            write(session)
            at = session.operation_time
        event, = take(second.timed.c.watch(start_at_operation_time=at, max_await_time_ms=100), 1)
        same((event["operationType"], event["clusterTime"]), (kind, at))


def check_scopes(first, second):
    of_database, of_cluster = second.a.watch(max_await_time_ms=100), second.watch(max_await_time_ms=100)
    first.a.x.insert_one({"_id": 1})
    first.b.y.insert_one({"_id": 2})
    first.drop_database("a")
    dropped = [("drop", "x", None), ("dropDatabase", None, None)]
    same(brief(take(of_database, 4)), [("insert", "x", 1), *dropped, ("invalidate", None, None)])
    same(brief(take(of_cluster, 4)), [("insert", "x", 1), ("insert", "y", 2), *dropped])


def check_expanded_events(first, second):
    def watch(**options):
        pipeline = [{"$changeStream": {"startAtOperationTime": start, **options}}]
        cursor = second.wide.command("aggregate", 1, pipeline=pipeline, cursor={})["cursor"]
        events = cursor["firstBatch"]
        while not events or events[-1]["operationType"] != "rename":
            events += second.wide.command("getMore", cursor["id"], collection="$cmd.aggregate")["cursor"]["nextBatch"]
        return events

    db = first.wide
    start = first.other.command("insert", "c", documents=[{}])["operationTime"]
    db.create_collection("c", changeStreamPreAndPostImages={"enabled": True})
    db.c.insert_one({"_id": 1, "b": {}})
    db.c.create_index("a")
    db.c.update_one({}, {"$set": {"a": 1, "b.0": 1}})
    db.command("collMod", "c", changeStreamPreAndPostImages={"enabled": False})
    db.c.update_one({}, {"$set": {"a": 2}})
    db.c.drop_index("a_1")
    db.create_collection("old")
    db.c.rename("old", dropTarget=True)
    events = watch(showExpandedEvents=True, fullDocumentBeforeChange="whenAvailable")
    same([event["operationType"] for event in events],
         "create insert createIndexes update modify update dropIndexes create rename".split())
    same([events[i]["fullDocumentBeforeChange"] for i in (3, 5)], [{"_id": 1, "b": {}}, None])
    same([events[i]["updateDescription"]["disambiguatedPaths"] for i in (3, 5)], [{"b.0": ["b", "0"]}, {}])
    same(events[2]["operationDescription"], {"indexes": [{"v": 2, "key": {"a": 1}, "name": "a_1"}]})
    same(events[8]["operationDescription"]["dropTarget"], events[7]["collectionUUID"])
    same(len(watch()), 4)
    fails(47, watch, fullDocument="required")


def check_whole_subdocuments(first, second):
    c = first.moved.c
    c.insert_one({"_id": 1, "address": {"city": "Rome", "zip": 1}, "a": {"b": {"x": 1}, "y": 1}, "next": {"city": "B"}})
    stream = second.moved.c.watch(max_await_time_ms=100)
    matching = second.moved.c.watch([{"$match": {"updateDescription.updatedFields.address": {"$exists": True}}}])

    def described(count=1):
        return [(each["updateDescription"]["updatedFields"], each["updateDescription"]["removedFields"])
                for each in take(stream, count)]

    c.update_one({}, {"$set": {"address": {"city": "Bern"}, "a.b": {"x": 2}, "a.y": 2}})
    resume_after = stream.resume_token
    whole = {"address": {"city": "Bern"}, "a.b": {"x": 2}, "a.y": 2}
    same(described(), [(whole, [])])
    for each in matching, c.watch(resume_after=resume_after):
        same(take(each, 1)[0]["updateDescription"]["updatedFields"], whole)
    with first.start_session() as session, session.start_transaction():
        for update in ({"$set": {"address": {"city": "Linz"}}}, {"$set": {"address.city": "Graz"}},
                       {"$set": {"address": {"city": "Graz"}, "n": 1}}, {"$rename": {"next": "address"}}):
            c.update_one({}, update, session=session)
        c.replace_one({}, {"address": {"city": "Pisa"}}, session=session)
    same(described(4), [({"address": {"city": "Linz"}}, []), ({"address.city": "Graz"}, []), ({"n": 1}, []),
                        ({"address": {"city": "B"}}, ["next"])])
    same(brief(take(stream, 1)), [("replace", "c", 1)])


def check_a_death(cluster, clients):
    client = MongoClient([node.address for node in cluster.nodes])
    stream = client.shop.log.watch(max_await_time_ms=100, batch_size=7)
    clients[0].shop.log.insert_many([{"_id": i} for i in range(3000)])
    events = take(stream, 100)
    serving = [node.port for node in cluster.nodes].index(stream._cursor.address[1])
    cluster.nodes[serving].kill()
    clients[serving - 1].shop.log.insert_one({"_id": 3000})
    events += take(stream, 2901)
    same(sorted(event["documentKey"]["_id"] for event in events), list(range(3001)))


with Cluster(sys.argv[1], 3) as nodes:
    direct = [MongoClient(node.address, directConnection=True) for node in nodes.nodes]
    check_events(direct[0], direct[1])
    check_replacements(direct[2], direct[1])
    check_operation_times(direct[1], direct[0])
    check_scopes(direct[1], direct[2])
    check_expanded_events(direct[2], direct[0])
    check_whole_subdocuments(direct[0], direct[1])
    check_a_death(nodes, direct)
