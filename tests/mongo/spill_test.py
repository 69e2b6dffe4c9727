"""With a query budget of 1 MiB, sorts, groups, lookups, candidates and results spill, and no answer changes."""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
import os
import random
import re
import sys
from pathlib import Path

from cluster import Cluster, wait_until
from language import same
from pymongo import MongoClient

COUNT = 3000
ACCUMULATORS = {"sum": {"$sum": "$x"}, "avg": {"$avg": "$x"}, "spread": {"$stdDevPop": "$x"}, "n": {"$count": {}},
                "first": {"$first": "$rare"}, "last": {"$last": "$pad"}, "min": {"$min": "$rare"},
                "max": {"$max": "$x"}, "all": {"$push": "$pad"}, "some": {"$push": "$rare"},
                "set": {"$addToSet": "$few"}, "merged": {"$mergeObjects": "$$ROOT"}}
JOIN = {"$lookup": {"from": "c", "localField": "few", "foreignField": "few", "as": "j"}}
PIPELINES = [
    [{"$sort": {"few": -1}}],
    [{"$unset": "rare"}, {"$sort": {"g": 1, "x": -1}}, {"$skip": 1000}, {"$limit": 1500}],
    [{"$group": {"_id": "$g", **ACCUMULATORS}}],
    [{"$group": {"_id": "$few", **ACCUMULATORS}}, {"$unwind": "$all"}, {"$group": {"_id": "$all"}}, {"$count": "n"}],
    [{"$sortByCount": "$pad"}],
    [{"$lookup": {"from": "c", "localField": "g", "foreignField": "_id", "as": "j"}}, {"$sort": {"j.x": 1}}],
    [{"$limit": 3}, JOIN, {"$unwind": "$j"}, {"$project": {"j.pad": 1}}],
    [{"$facet": {"top": [{"$sort": {"x": 1}}, {"$skip": 2990}], "n": [{"$group": {"_id": "$pad"}}, {"$count": "n"}]}}],
]


def documents():
    chance = random.Random(1)
    for i in range(COUNT):
        yield {"_id": f"{i:04}" + "i" * 300, "g": f"{chance.randrange(700):04}" + "i" * 300, "few": i % 3, "k": 0,
               "x": chance.random(), "pad": f"{chance.randrange(2000):04}" * 250,
               **({"rare": i} if i % 5 == 0 else {})}


def temporary_files(node):
    count = 0
    for descriptor in Path(f"/proc/{node.process.pid}/fd").iterdir():
        try:
            count += re.search(r"/tmp/[0-9a-f]{16} \(deleted\)$", os.readlink(descriptor)) is not None
        except FileNotFoundError:
            pass
    return count


def answers(cluster):
    c = MongoClient(f"mongodb://{cluster.nodes[0].address}").test.c
    c.insert_many(documents())
    c.create_index("k")
    results = [list(c.aggregate(pipeline)) for pipeline in PIPELINES]
    results.append(list(c.find({}, {"x": 0}).sort("pad", -1).skip(5)))
    # The candidates of an index's range are more than a cursor keeps, and than one page of updateMany does.
    same(list(c.find({"k": {"$gte": 0}}).batch_size(170)), list(documents()))
    same(c.count_documents({"$or": [{"k": {"$gte": 0}}, {"k": {"$lte": 0}}]}), COUNT)
    same(c.update_many({"k": {"$gte": 0}}, {"$inc": {"k": 1}}).modified_count, COUNT)
    same(c.distinct("k"), [1])
    return c, results


with Cluster(sys.argv[1]) as roomy:
    expected = answers(roomy)[1]
same(expected[0], sorted(documents(), key=lambda document: -document["few"]))
with Cluster(sys.argv[1], options=["--query-memory", "1MiB"]) as tight:
    collection, spilled = answers(tight)
    for got, wanted in zip(spilled, expected):
        assert got == wanted and len(got) != 0, expected.index(wanted)
    same(temporary_files(tight.nodes[0]), 0)
    cursor = collection.find().sort("x")
    next(cursor)
    same(temporary_files(tight.nodes[0]), 1)
    cursor.close()
    wait_until(lambda: temporary_files(tight.nodes[0]) == 0, "a closed cursor frees its file")
