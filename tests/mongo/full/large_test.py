"""Commands that read more than a command may hold in memory."""
# SPDX-License-Identifier: Apache-2.0
import sys
from pathlib import Path

from cluster import PATIENT, Cluster
from pymongo import MongoClient
from pymongo.errors import OperationFailure

COUNT, PADDING = 3000, "x" * 100_000


def same(got, expected):
    assert got == expected, f"{got!r:.300} is not {expected!r:.300}"


def code_of(action):
    try:
        action()
    except OperationFailure as error:
        return error.code
    return None


def check_reads(c):
    def run(*stages):
        return list(c.aggregate(list(stages)))

    same(run({"$group": {"_id": "$g", "n": {"$sum": "$_id"}, "last": {"$last": "$pad"}, "set": {"$addToSet": "$pad"},
                         "merged": {"$mergeObjects": "$$ROOT"}}}, {"$project": {"n": 1, "id": "$merged._id"}}),
         [{"_id": g, "n": sum(range(g, COUNT, 10)), "id": COUNT - 10 + g} for g in range(10)])
    same(run({"$unwind": "$tags"}, {"$match": {"tags": 1}}, {"$count": "n"}), [{"n": COUNT}])
    same(run({"$set": {"k": "$g"}}, {"$sort": {"k": -1}}, {"$limit": 2}, {"$project": {"_id": 1}}),
         [{"_id": 9}, {"_id": 19}])
    same(c.count_documents({}, skip=1, limit=COUNT), COUNT - 1)
    same(c.distinct("g"), list(range(10)))
    same(run({"$group": {"_id": "$$ROOT"}}, {"$count": "n"}), [{"n": COUNT}])
    same(run({"$group": {"_id": {"$mod": ["$_id", 100]}, "all": {"$push": "$pad"}}},
             {"$group": {"_id": {"$size": "$all"}}}), [{"_id": COUNT // 100}])
    same(run({"$lookup": {"from": c.name, "localField": "_id", "foreignField": "_id", "as": "j"}}, {"$unwind": "$j"},
             {"$facet": {"n": [{"$count": "n"}]}}), [{"n": [{"n": COUNT}]}])
    by_g = sorted(range(COUNT), key=lambda i: i % 10)
    same([found["_id"] for found in c.aggregate([{"$unset": "tags"}, {"$sort": {"g": 1}}])], by_g)
    same([found["_id"] for found in c.find().sort("g")], by_g)
    same(code_of(lambda: run({"$group": {"_id": None, "all": {"$push": "$pad"}}})), 146)  # one group must fit


with Cluster(sys.argv[1], options=["--shards", "1", "--partitions", "1", "--memory", "128MiB",
                                   *PATIENT]) as cluster:
    large = MongoClient(f"mongodb://{cluster.nodes[0].address}").test.large
    for first in range(0, COUNT, 100):
        large.insert_many({"_id": i, "g": i % 10, "tags": [1, 2], "pad": PADDING} for i in range(first, first + 100))
    check_reads(large)
    same(large.update_many({}, {"$inc": {"g": 10}}).modified_count, COUNT)
    same(large.distinct("g"), list(range(10, 20)))
    same(large.delete_many({"_id": {"$ne": 7}}).deleted_count, COUNT - 1)
    same(large.distinct("_id"), [7])
    # The caches keep to --memory, and no command holds the 300 MB. A sanitizer shows by its terabytes of shadow memory.
    status = dict(line.split(":") for line in Path(f"/proc/{cluster.nodes[0].process.pid}/status").open())
    peak_mib, mapped_mib = (int(status[name].split()[0]) >> 10 for name in ("VmHWM", "VmSize"))
    assert peak_mib < 600 or mapped_mib > 1 << 20, f"the node took {peak_mib} MiB"
