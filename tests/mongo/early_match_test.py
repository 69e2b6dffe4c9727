"""A $match or a page moves ahead of the stages that leave its fields alone: it uses an index, and the answer stays."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import random
import sys

from cluster import by_tier
from mongod import connect
from shared_cluster import shared_cluster

LOOKUP = {"from": "few", "localField": "n", "foreignField": "_id"}
PASSED = [{"$sort": {"n": -1, "_id": 1}}, {"$addFields": {"n": {"$add": ["$n", 1]}}}, {"$set": {"a.b": 1}},
          {"$unset": "a"}, {"$unset": ["n", "a.b"]}, {"$project": {"k": 1, "n": "$k"}},
          {"$project": {"n": 0}}, {"$unwind": {"path": "$a", "includeArrayIndex": "n"}}, {"$unwind": "$a"},
          {"$lookup": {**LOOKUP, "as": "a"}}, {"$project": {"a": {"b": 1}, "k": 1}}]
OTHERS = [{"$limit": 9}, {"$skip": 3}, {"$project": {"_id": 1}}, {"$project": {"a.b": 1}}, {"$set": {"k": "$n"}},
          {"$project": {"a": {"b": 0}}}, {"$replaceWith": {"k": "$n", "_id": "$_id"}}]
CONDITIONS = [{"k": 1}, {"k": None}, {"n": {"$gt": 0}}, {"a": 1}, {"a.b": 1}, {"a.0.b": {"$exists": False}},
              {"_id": {"$gt": 5}, "n": 1}, {"$or": [{"k": 2}, {"a.b": 2}]}, {"$nor": [{"n": 1}], "$comment": "why"},
              {"$and": [{"k": {"$lt": 2}}, {"a": {"$size": 1}}]}, {"$expr": {"$eq": ["$k", "$n"]}},
              {"$expr": {"$eq": ["$$ROOT.n", 1]}}, {"$expr": {"$eq": [{"$getField": "n"}, 1]}},
              {"$jsonSchema": {"required": ["a"]}}]
PAGES = [[{"$sort": {**keys, "_id": 1}}, *window] for keys in ({"k": -1}, {"n": 1, "k": 1}, {"a.b": 1})
         for window in ([{"$limit": 5}], [{"$skip": 2}, {"$limit": 7}], [{"$match": {"n": 1}}, {"$limit": 3}])]
FENCE = {"$skip": 0}


def examined(command):
    return db.command("explain", command, verbosity="executionStats")["executionStats"]["totalDocsExamined"]


with shared_cluster(sys.argv[1]) as cluster:
    db = connect(cluster.port).early
    db.many.insert_many({"k": i, "n": i % 7, "a": [1]} for i in range(500))
    db.many.create_index("k")
    for stages in [*([stage] for stage in PASSED), PASSED]:
        pipeline = [*stages, {"$match": {"n": {"$ne": -1}, "k": 7}}]
        assert examined({"aggregate": "many", "pipeline": pipeline, "cursor": {}}) == 1, stages
    for stage in (stage for stage in PASSED if not {"$sort", "$unwind"} & set(stage)):
        pipeline = [stage, PASSED[1], {"$sort": {"k": -1}}, {"$skip": 2}, {"$limit": 3}]
        assert examined({"aggregate": "many", "pipeline": pipeline, "cursor": {}}) <= 10, stage
        assert [document["k"] for document in db.many.aggregate(pipeline)] == [497, 496, 495], stage

    # The division would fail for each document but the wanted one.
    stages = [{"$set": {"q": {"$divide": [1, {"$toInt": {"$eq": ["$k", 7]}}]}}}, {"$match": {"k": 7}}]
    db.create_collection("divided", viewOn="many", pipeline=stages[:1])
    assert db.divided.find_one({"k": 7})["q"] == 1
    joined = db.many.aggregate([*stages, {"$lookup": {"from": "many", "pipeline": stages, "as": "same"}}])
    assert [len(document["same"]) for document in joined] == [1]
    # An expression stays behind the condition that protects it.
    guarded = [{"$set": {"m": "$k"}}, {"$match": {"m": 1}}, {"$match": {"$expr": {"$divide": [1, "$k"]}}}]
    assert len(list(db.many.aggregate(guarded))) == 1

    shapes = [1, [], [1, 2], {"b": 1}, [{"b": 2}, {"b": 1}], None, [{"c": 1}]]
    db.few.insert_many({"_id": i, "k": i % 3, "n": i % 4, "a": shapes[i % 7]} for i in range(28))
    choices = random.Random(1)
    for _ in range(by_tier(400, 5000)):
        free, fenced = [], []
        for _ in range(choices.randint(1, 2)):
            stages = choices.choices(PASSED + OTHERS, k=choices.randint(1, 2))
            moving = choices.choice(PAGES) if choices.random() < 0.4 else [{"$match": choices.choice(CONDITIONS)}]
            free += [*stages, *moving]
            fenced += [*stages, FENCE, *moving]
        assert list(db.few.aggregate(free)) == list(db.few.aggregate(fenced)), free
