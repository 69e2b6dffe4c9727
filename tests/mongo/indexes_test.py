#!/usr/bin/python3
"""Indexes serve everyday queries.

    indexes_test.py CAIRN [SEED]
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import random
import sys

from everyday import CASELESS, create_indexes, day, documents, narrow, reads, result
from language import same
from mongod import connect
from shared_cluster import shared_cluster

rng = random.Random(int(sys.argv[2]) if len(sys.argv) > 2 else 1)
COUNT = 1000


def everyday_queries_read_little(db):
    for collection in (db.plain, db.indexed):
        collection.insert_many(documents(COUNT))
    create_indexes(db.indexed)
    count = len(db.indexed.index_information())
    assert db.command("dropIndexes", "indexed", index="at_1")["nIndexesWas"] == count
    db.indexed.drop_index("score_1")
    newest, older = {"sort": {"at": -1}, "limit": 5}, {"at": {"$lt": day(500)}}

    def check(finds):
        for find in finds:
            same(result(db.indexed, find), result(db.plain, find), find)
            assert reads(db.indexed, find) < COUNT / 4, (find, reads(db.indexed, find))

    check([{"sort": {"kind": 1, "score": -1}, "limit": 5}, {"sort": {"kind": -1, "score": 1}, "limit": 5},
           {"filter": {"tags": "all"}, **newest}, {"filter": {"tags": "all", **older}, **newest},
           {"filter": {"tags": {"$in": ["all", "t1"]}}, **newest}, {"filter": {"kind": {"$gte": 0}, "score": 7}},
           {"filter": {"$or": [{"tags": "t1"}, {"state": "done"}]}, **newest}, {"sort": {"sizes": -1}, "limit": 5},
           {"filter": {"mail": {"$in": ["m7@X", None]}}, "collation": CASELESS}])
    db.indexed.create_index("at")
    db.indexed.create_index("score")
    check({"filter": each} for each in narrow(rng, COUNT))
    nested = {"$or": [{"state": "done", "$or": [{"user": 7}, {"owner": None}]}, {"state": "done"}]}
    check([{"filter": nested, "sort": {"_id": 1}, "limit": 10}])


def wide_ranges_are_scanned(collection):
    """`early` is set in the first documents and then seldom, so its index has to take over from the scan."""
    made = [{"_id": i, "most": i % 50, "early": [1, 2 + i % 3] if i < 700 or i % 9 == 0 else 0} for i in range(4000)]
    collection.insert_many(made)
    for field, reads_max in (("most", 5500), ("early", 4500)):
        collection.create_index(field)
        wanted, expected = {field: {"$ne": 0}}, [each["_id"] for each in made if each[field]]
        for batch_size in (0, 90, 5000):
            same([each["_id"] for each in collection.find(wanted, batch_size=batch_size)], expected, field)
        assert reads(collection, {"filter": wanted}) < reads_max, (field, reads(collection, {"filter": wanted}))
    same(collection.update_many(wanted, {"$push": {"early": 9}}).modified_count, len(expected), "each changes once")


with shared_cluster(sys.argv[1]) as cluster:
    client = connect(cluster.port)
    everyday_queries_read_little(client.everyday)
    wide_ranges_are_scanned(client.everyday.wide)
