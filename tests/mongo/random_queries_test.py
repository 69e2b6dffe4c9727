#!/usr/bin/python3
"""Random queries give the same results with and without indexes.

    random_queries_test.py CAIRN [SEED]
"""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-cluster: default
import random
import sys

from bson import Code, Decimal128, Int64, MaxKey, MinKey, ObjectId, Regex, Timestamp
from cluster import by_tier
from everyday import CASELESS, day, result
from language import same
from mongod import connect
from shared_cluster import shared_cluster

rng = random.Random(int(sys.argv[2]) if len(sys.argv) > 2 else 1)
COMMON = [None, 0, 1, 2, "a", "ab", "B"]
RARE = [1.5, float("nan"), Int64(2**60 + 1), Decimal128("0.1"), Decimal128("-1152921504606846977.5"), "", "b", "A",
        "a\0b", "b\nab", "aé", "a.b", True, day(1), b"\0\xff", ObjectId("00" * 12), Timestamp(1, 0), Code("f"),
        Code("f", {"x": 1}), MinKey(), MaxKey()]
PATTERNS = ["^a", "^ab?", "^ab*", "^aé?", "^ab{0}", "^a|b", "^a(b|é)", "^a[(]|B", r"^a\.", r"^\Qa.\E?", r"\Aa", "b$",
            r"^a\w", "^ab(?#x)?", "^a b", "^"]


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
    """The planner chooses among the indexes, which are kept up under writes."""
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


# Few values that lie close together, so that the bounds of two conditions often touch, overlap or contain each other.
WORDS = ["", "a", "aa", "ab", "abb", "aB", "a.b", "a\0b", "aé", "b", "ba", "b\nab", "A", "Ab", "B"]
NUMBERS = [-1, 0, 0.5, 1, Int64(1), 1.5, 2, Decimal128("2.0"), 3, float("nan"), float("inf"), 2**53, 2**53 + 1]
OTHERS = [None, True, day(1), Regex("^a"), [], {"x": "a"}, MinKey(), MaxKey()]


def operators_on(values):
    def one():
        return rng.choice(values if rng.random() < 0.9 else [each for each in OTHERS if not isinstance(each, Regex)])

    def pattern():
        return Regex(rng.choice(PATTERNS), rng.choice(["", "", "", "i", "m"]))

    def member():
        return pattern() if values is WORDS and rng.random() < 0.5 else one()

    makers = [lambda: {rng.choice(["$eq", "$ne", "$gt", "$gte", "$lt", "$lte"]): one()},
              lambda: {rng.choice(["$gt", "$gte"]): one(), rng.choice(["$lt", "$lte"]): one()},
              lambda: {rng.choice(["$in", "$in", "$nin", "$all"]): [member() for _ in range(rng.randint(1, 3))]},
              lambda: {"$regex": pattern()} if values is WORDS else {"$mod": [2, rng.randint(0, 1)]},
              lambda: rng.choice([{"$exists": rng.random() < 0.5},
                                  {"$type": rng.choice(["string", "number", "null"])}])]
    return rng.choices(makers, [3, 2, 3, 3, 1])[0]()


def query_on(path, values, depth=2):
    """All its conditions are about one field."""
    kind = rng.random()
    if depth == 2 or (depth == 1 and kind < 0.3):
        parts = [query_on(path, values, depth - 1) for _ in range(rng.randint(1, 3))]
        return {rng.choice(["$or", "$or", "$or", "$and", "$and", "$nor"]): parts}
    if kind > 0.9:
        return {path: {"$not": operators_on(values)}}
    if kind > 0.8:
        head, _, rest = path.partition(".")
        return {head: {"$elemMatch": {rest: operators_on(values)} if rest else operators_on(values)}}
    return {path: operators_on(values)}


def bounds_lose_no_document(db):
    """A hint forces the index, where the planner would often scan so small a collection. s has no arrays."""
    def some():
        return rng.choices(rng.choice([WORDS, WORDS, NUMBERS, WORDS + NUMBERS + OTHERS]), k=rng.randint(0, 3))

    made = [{"s": each, "m": each, "e": {"x": each}} for each in WORDS + NUMBERS + OTHERS if each != []] + [{}]
    made += [{"m": some(), "e": [{"x": each} for each in some()]} for _ in range(30)]
    for collection in (db.plain, db.indexed):
        collection.insert_many([{"_id": number, "k": number % 3, **each} for number, each in enumerate(made)])
    for path, pattern, options in [("s", [("s", 1)], {}), ("s", [("k", 1), ("s", -1)], {}), ("m", [("m", -1)], {}),
                                   ("m", [("m", 1), ("k", 1)], {}), ("e.x", [("e.x", 1)], {}),
                                   ("s", [("s", "hashed")], {}), ("m", [("m", 1)], {"collation": CASELESS})]:
        name = db.indexed.create_index(pattern, **options)
        for _ in range(by_tier(50, 1000)):
            find = {"filter": query_on(path, rng.choice([WORDS, WORDS, NUMBERS])), "batch_size": len(made) + 1,
                    "collation": options.get("collation") if rng.random() < 0.7 else None}
            if rng.random() < 0.3:
                direction = rng.choice([1, -1])
                find |= {"sort": {path: direction, "_id": direction}, "limit": rng.choice([3, 100])}
            same(result(db.indexed, find | {"hint": name}), result(db.plain, find), (name, find))
        db.indexed.drop_index(name)


with shared_cluster(sys.argv[1]) as cluster:
    client = connect(cluster.port)
    indexes_change_no_result(client.random_indexes)
    bounds_lose_no_document(client.random_bounds)
