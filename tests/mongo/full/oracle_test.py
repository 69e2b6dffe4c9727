#!/usr/bin/python3
"""Seeded random queries, updates, pipelines and expressions give the same results in Cairn and in MongoDB.

    oracle_test.py CAIRN [SEED [ROUNDS]]

MongoDB reads without indexes. Cairn reads once without and once with them. Where one fails, both must.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import collections
import datetime
import random
import sys
from pathlib import Path

from bson import Decimal128, Int64, ObjectId
from cluster import Cluster
from pymongo.errors import OperationFailure

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from language import CHECKS  # noqa: E402
from mongod import connect, mongod  # noqa: E402

SEED, ROUNDS = (int(word) for word in sys.argv[2:] + ["1", "1000"][len(sys.argv) - 2:])
rng = random.Random(SEED)
SCALARS = [None, 0, 1, 2, -3, 1.5, Int64(2), "x", "y", True]
RARE = ["", " é,b ", "12", "2020-02-29T23:59:01.5+01:00", 0.1, 2**40, False, ObjectId("5f" * 12),
        datetime.datetime(2021, 3, 4, 5, 6, 7, 8000), datetime.datetime(1969, 12, 31, 23, 59, 59, 1000)]


def scalar():
    return rng.choice(SCALARS)


def value(depth=2):
    kind = rng.random()
    if depth and kind < 0.25:
        return [value(depth - 1) for _ in range(rng.randint(0, 3))]
    if depth and kind < 0.45:
        return {name: value(depth - 1) for name in rng.sample("ab", rng.randint(0, 2))}
    return scalar()


def document(number):
    """a and b hold anything. s and t hold no arrays, so their indexes can give an order."""
    fields = {name: value() for name in rng.sample("ab", rng.randint(1, 2))}
    return {"_id": number, **fields, **{name: scalar() for name in rng.sample("st", rng.randint(1, 2))}}


def path():
    return rng.choice(["a", "b", "a", "a.b", "a.a", "a.0", "a.0.b", "b.a.b", "s", "s", "t"])


def condition():
    operator = rng.choice("$eq $eq $ne $gt $lt $lte $gte $in $nin $exists $size $all $elemMatch $not $type".split())
    operands = {
        "$in $nin $all": lambda: [value(1), scalar()], "$exists $size": lambda: rng.randint(0, 1),
        "$elemMatch": lambda: rng.choice([condition(), {"b": condition()}]), "$not": condition,
        "$type": lambda: rng.choice(["array", "null", "number", "string"]),
    }
    return {operator: next((make for names, make in operands.items() if operator in names.split()), lambda: value(1))()}


def query(depth=1):
    kind = rng.random()
    if depth and kind < 0.3:
        return {rng.choice(["$or", "$or", "$and", "$nor"]): [query(0), query(0)]}
    if kind < 0.4:
        return {rng.choice(["a", "s", "_id"]): {"$gte": scalar(), "$lt": scalar()}}
    return {path(): condition() for _ in range(rng.choice([1, 1, 2]))}


def order():
    direction = rng.choice([1, -1])
    return [(name, direction) for name in rng.choice([["s"], ["t"], ["s", "t"], ["a"], ["a.b"], []]) + ["_id"]]


def change():
    operator = rng.choice("$set $unset $inc $mul $min $max $push $addToSet $pull $pullAll $pop $rename $bit".split())
    operands = {"$inc": 1, "$mul": 1.5, "$pop": rng.choice([1, -1]), "$rename": rng.choice(["c", "b.c"]),
                "$pullAll": [scalar(), scalar()], "$bit": {rng.choice(["and", "or", "xor"]): 6}}
    target = rng.choice(["a", "a", "b", "b", "c", "a.b", "a.0", "a.0.b", "b.a.b"] + ["a.$[]"] * (operator != "$rename"))
    return {operator: {target: operands.get(operator, value(1))}}


def stage():
    name = rng.choice(["a", "a.b", "b.a.b", "a.a", "s"])
    accumulator = rng.choice("$sum $avg $min $max $push $first $last".split())
    return rng.choice([
        [{"$project": {name: rng.randint(0, 1)}}], [{"$set": {name: "$b"}}], [{"$project": {"x": "$" + name}}],
        [{"$unwind": {"path": "$" + name, "preserveNullAndEmptyArrays": rng.random() < 0.5}}], [{"$unset": name}],
        [{"$group": {"_id": "$t", "x": {accumulator: "$s"}}}, {"$sort": {"_id": 1}}],
        [{"$sortByCount": "$s"}, {"$sort": {"count": -1, "_id": 1}}],
        [{"$lookup": {"from": "others", "localField": "s", "foreignField": "t", "as": "x"}},
         {"$project": {"n": {"$size": "$x"}}}],
        [{"$lookup": {"from": "others", "let": {"v": "$s"}, "as": "x",
                      "pipeline": [{"$match": {"$expr": {"$eq": ["$" + rng.choice("at"), "$$v"]}}}, {"$count": "n"}]}}],
    ])


OPERATORS = {
    1: """$abs $ceil $floor $round $trunc $sqrt $size $not $type $isNumber $isArray $first $last $reverseArray $toString
          $toBool $toInt $toLong $toDouble $toDate $strLenCP $strLenBytes $objectToArray $anyElementTrue $sum $max
          $allElementsTrue $stdDevPop""",
    2: """$eq $lt $cmp $add $subtract $multiply $divide $pow $concat $concatArrays $in $arrayElemAt $ifNull $and $or
          $split $slice $indexOfArray $setEquals $setIsSubset $min""",
    3: "$cond $substrCP $slice",
}


def expression():
    """Operands are fields, so that MongoDB does not evaluate them before it reads a document."""
    count = rng.choice([1, 1, 2, 2, 3])
    fields = ["$x", "$y", "$z"]
    if rng.random() < 0.8:
        return {rng.choice(OPERATORS[count].split()): fields[:count]}
    return rng.choice([
        {"$size": {"$ifNull": [{rng.choice(["$setUnion", "$setIntersection", "$setDifference"]): fields[:2]}, []]}},
        {rng.choice(["$trim", "$ltrim", "$rtrim"]): {"input": "$x"}}, {"$trim": {"input": "$x", "chars": "$y"}},
        {"$dateToString": {"date": "$x", "format": "%Y/%j/%u %H:%M:%S.%L"}}, {"$dateToString": {"date": "$x"}},
        {"$regexMatch": {"input": "$x", "regex": "X|1", "options": "i"}}, {"$arrayToObject": {"$objectToArray": "$x"}},
        {"$reduce": {"input": "$x", "initialValue": [], "in": {"$concatArrays": [["$$this"], "$$value"]}}},
        {"$let": {"vars": {"v": "$x"}, "in": ["$$v", "$y"]}}, {"$range": [0, {"$size": "$x"}]},
    ])


def operand(kind):
    if kind == "array":
        return [scalar() for _ in range(rng.randint(0, 4))]
    if kind == "number":
        return rng.choice([0, 1, 2, -3, 1.5, Int64(2)])
    return rng.choice(RARE if kind == "rare" else [value(1)])


class Comparison:
    def __init__(self, theirs, ours):
        self.collections = [theirs.plain, ours.plain, ours.indexed]
        self.counts = collections.Counter()
        self.differences = []

    def check(self, kind, what, action):
        results = []
        for collection in self.collections:
            try:
                results.append(action(collection))
            except OperationFailure:
                results.append("fails")
        self.counts[kind + (" that fail" if results[0] == "fails" else "")] += 1
        if any(result != results[0] for result in results):
            self.differences.append(f"{kind} {what}\n" + "\n".join(f"    {str(result)[:300]}" for result in results))


def compare_reads(comparison):
    wanted, sort, skip, limit, stages = query(), order(), rng.randint(0, 3), rng.randint(1, 9), stage()
    comparison.check("finds", wanted, lambda c: sorted(found["_id"] for found in c.find(wanted).batch_size(15)))
    comparison.check("counts", wanted, lambda c: len(list(c.find(wanted, limit=100))))
    wanted = rng.choice([{}, {"s": scalar()}, query()])
    comparison.check("sorted finds", (wanted, sort, skip, limit),
                     lambda c: [found["_id"] for found in c.find(wanted, sort=sort, skip=skip, limit=limit)])
    if rng.random() < 0.2:
        comparison.check("pipelines", stages, lambda c: list(c.aggregate([{"$sort": {"_id": 1}}, *stages])))


def compare_update(comparison, number):
    def update(collection):
        collection.replace_one({"_id": number}, before)
        return collection.find_one_and_update({"_id": number}, operators, return_document=True)

    before, operators = document(number), change()
    comparison.check("updates", (before, operators), update)


def compare_expression(comparison):
    def typed(result):
        return result, type(result.get("r"))

    kinds = [rng.choice(["array", "number", "rare", "any"])] * 3
    if rng.random() < 0.4:
        kinds[1:] = ["number"] * 2
    fields, computed = {name: operand(kind) for name, kind in zip("xyz", kinds)}, expression()
    if "$toString" in computed and isinstance(fields["x"], (list, dict)):
        return  # MongoDB 6.0 refuses it, as Cairn does, but later versions do not
    stages = [{"$match": {"_id": 0}}, {"$set": {"literal": {"$literal": fields}}}, {"$replaceWith": "$literal"},
              {"$project": {"r": computed}}]
    comparison.check("expressions", (computed, fields), lambda c: repr(typed(next(c.aggregate(stages)))))


def main():
    with mongod() as (port, _), Cluster(sys.argv[1]) as cluster:
        theirs, ours = connect(port), connect(cluster.port)
        for check in CHECKS:
            check(theirs[check.__name__])
        comparison = Comparison(theirs.random, ours.random)
        for pattern in ("a", "a.b", [("s", 1), ("t", 1)], [("t", 1), ("b", 1)]):
            ours.random.indexed.create_index(pattern)
        ours.random.indexed.create_index("t", sparse=True)
        ours.random.indexed.create_index("s", partialFilterExpression={"s": {"$gt": 0}})
        ours.random.indexed.create_index("b", partialFilterExpression={"t": {"$type": "string"}})
        ours.random.others.create_index("t")
        documents = [document(number) for number in range(60)] + [{"_id": 60, "a": Decimal128("1.50")}]
        for collection in (*comparison.collections, theirs.random.others, ours.random.others):
            collection.insert_many(documents)
        for _ in range(ROUNDS):
            compare_reads(comparison)
            compare_update(comparison, rng.randrange(60))
            compare_expression(comparison)
        print(*comparison.differences[:40], sep="\n")
        print(f"seed {SEED}:", ", ".join(f"{count} {kind}" for kind, count in sorted(comparison.counts.items())))
        assert not comparison.differences, f"{len(comparison.differences)} results differ"


main()
