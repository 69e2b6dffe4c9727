#!/usr/bin/python3
"""Indexes serve everyday queries, and change no result of random ones.

    indexes_test.py CAIRN [SEED]
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import random
import sys

from bson import Code, Decimal128, Int64, MaxKey, MinKey, ObjectId, Regex, Timestamp
from cluster import by_tier
from everyday import CASELESS, create_indexes, day, documents, narrow, reads, result
from language import same
from mongod import connect
from shared_cluster import shared_cluster

rng = random.Random(int(sys.argv[2]) if len(sys.argv) > 2 else 1)
COUNT = 1000
COMMON = [None, 0, 1, 2, "a", "ab", "B"]
RARE = [1.5, float("nan"), Int64(2**60 + 1), Decimal128("0.1"), Decimal128("-1152921504606846977.5"), "", "b", "A",
        "a\0b", "b\nab", "aé", "a.b", True, day(1), b"\0\xff", ObjectId("00" * 12), Timestamp(1, 0), Code("f"),
        Code("f", {"x": 1}), MinKey(), MaxKey()]
PATTERNS = ["^a", "^ab?", "^ab*", "^aé?", "^ab{0}", "^a|b", "^a(b|é)", "^a[(]|B", r"^a\.", r"^\Qa.\E?", r"\Aa", "b$",
            r"^a\w", "^ab(?#x)?", "^a b", "^"]


def everyday_queries_read_little(db):
    for collection in (db.plain, db.indexed):
        collection.insert_many(documents(COUNT))
    create_indexes(db.indexed)
    db.indexed.drop_index("at_1")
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


def scalar():
    return rng.choice(COMMON if rng.random() < 0.8 else RARE)


def value(depth=2):
    kind = rng.random()
    if depth and kind < 0.3:
        return [value(depth - 1) for _ in range(rng.randint(0, 3))]
    if depth and kind < 0.5:
        return {name: value(depth - 1) for name in rng.sample("xy", rng.randint(0, 2))}
    return scalar()


def document(number):
    """a holds anything, e an array of flat documents, o arrays of one element, and s and t no arrays."""
    fields = {"a": value(3), "s": scalar(), "t": rng.choice([0, 0, 1, scalar(), {"x": [scalar()]}, Regex("^a")]),
              "e": [{"x": scalar(), "y": scalar()} for _ in range(rng.randint(0, 3))],
              "o": rng.choice([scalar(), [scalar()]])}
    return {"_id": number, "u": number, **{name: each for name, each in fields.items() if rng.random() < 0.85}}


def operators(depth=1):
    makers = [lambda: {rng.choice(["$eq", "$eq", "$ne"]): value(1)},
              lambda: {rng.choice(["$gt", "$gte", "$lt", "$lte"]): value(1)},
              lambda: {rng.choice(["$gt", "$gte"]): scalar(), rng.choice(["$lt", "$lte", "$ne"]): scalar()},
              lambda: {rng.choice(["$in", "$in", "$nin", "$all"]): [value(1), rng.choice([*COMMON, Regex("^a")])]},
              lambda: {"$exists": rng.random() < 0.5},
              lambda: {"$type": rng.choice(["null", "array", "object", "number"])},
              lambda: {"$regex": rng.choice(PATTERNS), "$options": rng.choice(["", "", "", "i", "m", "x"])}]
    nested = [lambda: {"$not": operators(0)}, lambda: {"$elemMatch": operators(0)}]
    return rng.choice(makers + depth * nested)()


def query(paths, depth=2):
    kind, path = rng.random(), rng.choice(paths)
    if depth and kind < 0.35:
        return {rng.choice(["$and", "$and", "$or", "$or", "$nor"]): [query(paths, depth - 1) for _ in range(2)]}
    if kind > 0.88:
        operands = rng.sample(["$" + path, {"$literal": value(1)}], 2)
        return {"$expr": rng.choice([{name: operands} for name in ("$eq", "$gt", "$gte", "$lt", "$lte")]
                                    + [{"$in": ["$" + path, [scalar(), scalar()]]}])}
    head, _, rest = path.partition(".")
    return {head: {"$elemMatch": {rest: operators()}}} if rest and kind > 0.65 else {path: operators()}


INDEXES = [("a", {}), ("a.x s", {}), ("a.x.y", {}), ("a.0 t", {}), ("t s a", {}), ("a t", {}), ("e.x e.y", {}),
           ("o s", {}), ("s t u", {"unique": True}), ("a.x t", {"sparse": True}), ("s a", {"collation": CASELESS}),
           ("t a", {"partialFilterExpression": {"a": {"$exists": True}}}), ("s:hashed t", {"sparse": True}),
           ("$**", {})]


def indexes_change_no_result(db):
    made = [document(number) for number in range(150)]
    for collection in (db.plain, db.indexed):
        collection.insert_many(made)
    for fields, options in INDEXES:
        pattern = [(name.partition(":")[0], name.partition(":")[2] or 1) for name in fields.split()]
        paths = [name for name, _ in pattern] if fields != "$**" else ["a", "a.x", "s", "e.x"]
        name = db.indexed.create_index(pattern, **options)
        for number in rng.sample(range(len(made)), 3):
            changed = document(number)
            for collection in (db.plain, db.indexed):
                collection.replace_one({"_id": number}, changed)
        for _ in range(by_tier(15, 200)):
            wanted = rng.choice([query(paths[:1]), query(paths + ["_id"]),
                                 {"$and": [query(paths[:1], 0), query(paths)]}])
            collation = CASELESS if rng.random() < (0.6 if "collation" in options else 0.1) else None
            order = {path: rng.choice([1, -1]) for path in paths[rng.choice([0, 0, 1]):] + ["_id"]}
            if "unique" in options:
                del order["_id"]
            for more in ({"batch_size": 40}, {"sort": order, "limit": rng.choice([1, 7, 200])}):
                find = {"filter": wanted, "collation": collation, **more}
                same(result(db.indexed, find), result(db.plain, find | {"hint": [("$natural", 1)]}), (name, find))
            path = rng.choice(paths)
            same(repr(db.indexed.distinct(path, wanted)), repr(db.plain.distinct(path, wanted)), (name, path, wanted))
        assert db.validate_collection("indexed")["valid"]
        if rng.random() < 0.6:
            db.indexed.drop_indexes()


with shared_cluster(sys.argv[1]) as cluster:
    client = connect(cluster.port)
    everyday_queries_read_little(client.everyday)
    wide_ranges_are_scanned(client.everyday.wide)
    indexes_change_no_result(client.random_indexes)
