"""Pipelines that run in batches, and updateMany and deleteMany over several pages."""
# SPDX-License-Identifier: Apache-2.0
import sys

from cluster import Cluster
from language import fails, same
from pymongo import MongoClient

COUNT, PADDING = 500, "x" * 20_000


def check_pipelines(c):
    def run(*stages):
        return list(c.aggregate(list(stages)))

    ids = {"$project": {"_id": 1}}
    same(run(ids, {"$skip": 100}, {"$limit": 50}), [{"_id": i} for i in range(100, 150)])
    same(run({"$unset": "u"}, {"$sort": {"g": -1}}, {"$skip": 1}, ids, {"$limit": 2}), [{"_id": 5}, {"_id": 8}])
    same(run({"$group": {"_id": "$g", "first": {"$first": "$_id"}, "last": {"$last": "$$ROOT"}, "max": {"$max": "$u"},
                         "all": {"$push": "$_id"}, "set": {"$addToSet": "$pad"},
                         "merged": {"$mergeObjects": "$$ROOT"}}},
             {"$set": {"last": "$last._id", "merged": "$merged._id"}}),
         [{"_id": g, "first": g, "last": members[-1], "max": members[-1], "all": members, "set": [PADDING],
           "merged": members[-1]} for g in range(3) for members in [list(range(g, COUNT, 3))]])
    # A $lookup does the $unwind after it itself.
    join = {"$lookup": {"from": c.name, "localField": "_id", "foreignField": "g", "as": "a.j", "pipeline": [ids]}}
    same(run({"$skip": 2}, {"$limit": 2}, ids, join, {"$unwind": {"path": "$a.j", "preserveNullAndEmptyArrays": True}}),
         [{"_id": 2, "a": {"j": {"_id": i}}} for i in range(2, COUNT, 3)] + [{"_id": 3, "a": {}}])
    # One document unwinds to more than a command may hold.
    same(run({"$limit": 1}, {"$project": {"pad": {"$concat": ["$pad"] * 10}, "n": {"$range": [0, 2000]}}},
             {"$unwind": "$n"}, {"$skip": 1}, {"$group": {"_id": None, "sum": {"$sum": "$n"}, "min": {"$min": "$n"}}}),
         [{"_id": None, "sum": sum(range(2000)), "min": 1}])


def check_changes(c):
    c.create_index("u", unique=True)
    c.create_index("k")
    # Each document changes once, although it still matches afterwards.
    for query in [{}, {"k": {"$gte": 0}}, {"_id": {"$in": list(range(COUNT))}}, {"k": 3}]:
        same(c.update_many(query, {"$inc": {"k": 1}}).modified_count, COUNT)
    same(c.distinct("k"), [4])
    # A duplicate on the last page undoes the earlier pages.
    fails(11000, c.update_many, {}, [{"$set": {"k": 0, "u": {"$mod": ["$u", COUNT - 1]}}}])
    same(c.distinct("k"), [4])
    same(c.delete_many({"u": {"$gt": 0}}).deleted_count, COUNT - 1)
    same(c.distinct("_id"), [0])


with Cluster(sys.argv[1]) as cluster:
    collection = MongoClient(f"mongodb://{cluster.nodes[0].address}").test.c
    collection.insert_many({"_id": i, "g": i % 3, "u": i, "k": 0, "pad": PADDING} for i in range(COUNT))
    check_pipelines(collection)
    check_changes(collection)
