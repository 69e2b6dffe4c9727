#!/usr/bin/python3
"""What Cairn lacks is refused by its name, and with the code that it has always had."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import sys

from language import fails, same
from pymongo import MongoClient
from shared_cluster import shared_cluster


def pipeline(stage):
    return {"aggregate": "c", "pipeline": [stage], "cursor": {}}


with shared_cluster(sys.argv[1]) as cluster:
    db = MongoClient(cluster.nodes[0].address).refusals
    db.c.insert_one({"b": b"1234"})
    for code, feature, command in (
            (238, "time series collections", {"create": "t", "timeseries": {"timeField": "at"}}),
            (238, "time series collections", {"collMod": "c", "timeseries": {"granularity": "hours"}}),
            (238, "encrypted collections", {"create": "t", "encryptedFields": {"fields": []}}),
            (59, "JavaScript", {"mapReduce": "c"}),
            (2, "JavaScript", {"find": "c", "filter": {"$where": "true"}}),
            (238, "JavaScript", pipeline({"$set": {"a": {"$function": {}}}})),
            (238, "Atlas Search and vector search", pipeline({"$vectorSearch": {}})),
            (40324, "Atlas Search and vector search", pipeline({"$scoreFusion": {}})),
            (59, "MongoDB's sharding", {"shardCollection": "refusals.c"}),
            (59, "MongoDB's plan cache and query settings", {"planCacheClear": "c"}),
            (59, "making a collection capped", {"convertToCapped": "c"}),
            (241, "conversions of binData", pipeline({"$set": {"a": {"$toString": "$b"}}})),
            (59, "", {"fnid": "c"}),
            (40324, "", pipeline({"$mtach": {}}))):
        same(fails(code, db.command, command).details["errmsg"].partition(": Cairn does not support ")[2], feature)
