#!/usr/bin/python3
"""No MongoDB operator holds up the event loop or exceeds the memory of a small node.

The names of the operators are read from the source, and each is tried in every place where the node knows it.
Usage: mongo_test.py CAIRN [CALLS_PER_OPERATOR [MILLISECONDS_PER_CALL [NAME_PATTERN]]]
"""
# SPDX-License-Identifier: Apache-2.0
import datetime
import itertools
import random
import re
import reprlib
import sys
from pathlib import Path

from bson import ObjectId, Timestamp
from pymongo import IndexModel, MongoClient
from pymongo.errors import OperationFailure
from watched import watched_node
from cluster import by_tier  # after watched, which finds it

SOURCE = "".join(path.read_text() for path in (Path(__file__).parents[2] / "src/document").rglob("*.c")
                 if not path.name.endswith("_test.c") and not path.name.startswith("extended_json"))
OPERATORS = sorted(set(re.findall(r"\$[a-z][a-zA-Z]+", SOURCE)))
# Options of other operators, and words of extended JSON and of messages.
NO_OPERATORS = {"$each", "$position", "$options", "$date", "$oid", "$uuid", "$path", "$variable", "$id", "$ref", "$db",
                "$natural", "$search", "$language", "$caseSensitive", "$diacriticSensitive", "$geometry", "$box",
                "$polygon", "$value",
                "$center", "$centerSphere", "$uniqueDocs", "$minDistance", "$maxDistance"}
# These have commands of their own, or read no documents.
ELSEWHERE = {"$collStats", "$indexStats", "$currentOp", "$changeStream"}
REFUSED = {"$changeStreamSplitLargeEvent", "$densify", "$fill", "$listLocalSessions", "$listSampledQueries",
           "$listSearchIndexes", "$listSessions", "$planCacheStats", "$querySettings", "$queryStats", "$rankFusion",
           "$searchMeta", "$shardedDataDistribution", "$vectorSearch", "$accumulator", "$function", "$where",
           "$listCatalog", "$listClusterCatalog", "$score", "$scoreFusion"}
TIME_EXPIRED = 50
reprlib.aRepr.maxlevel = 8

NUMBERS = [i * 7919 % 1000003 for i in range(200000)]
CURVE = [[i / 1000, i * i / 10**8] for i in range(20000)]
AREA = {"$geometry": {"type": "Polygon", "coordinates": [[[-1, 50], [-1, -1], [40, -1], [40, 50], [-1, 50]]]}}
VALUES = {"text": "a" * 2000000, "numbers": NUMBERS, "object": {f"f{i}": i for i in range(50000)},
          "pairs": [[f"f{i}", i] for i in range(30000)], "count": 2000000000, "one": 1,
          "date": datetime.datetime(2024, 1, 1), "id": ObjectId(b"123456789012"), "stamp": Timestamp(1, 1),
          "words": " ".join(f"walk{i % 50000}ing" for i in range(100000)),
          "at": {"type": "LineString", "coordinates": CURVE}}
DOCUMENT = {"_id": 1, **VALUES}
PATHS = ["$" + name for name in VALUES]

# Operands of the operators that take named arguments.
NAMED = {
    "$cond": {"if": "$numbers", "then": "$text", "else": 0},
    "$switch": {"branches": [{"case": {"$eq": ["$object.absent", 1]}, "then": 1}] * 20000, "default": 0},
    "$map": {"input": "$numbers", "in": {"$size": "$numbers"}},
    "$filter": {"input": "$numbers", "cond": {"$in": [-1, "$numbers"]}},
    "$let": {"vars": {f"v{i}": 1 for i in range(30000)}, "in": {"$and": ["$$v0"] * 30000}},
    "$reduce": {"input": "$numbers", "initialValue": "", "in": {"$concat": ["$$value", "abc"]}},
    "$trim": {"input": "$text", "chars": "b" * 4000 + "a"},
    "$ltrim": {"input": "$text", "chars": "b" * 4000 + "a"},
    "$rtrim": {"input": "$text", "chars": "b" * 4000 + "a"},
    "$regexMatch": {"input": "$text", "regex": r"\w+\s"},
    "$dateToString": {"date": "$date", "format": "%Y" * 1000000},
    "$dateFromString": {"dateString": "$text", "onError": 0},
    "$dateToParts": {"date": "$date", "timezone": "Europe/Paris"},
    "$dateFromParts": {"year": 2000, "second": "$count"},
    "$dateDiff": {"startDate": "$date", "endDate": "$id", "unit": "day"},
    "$dateTrunc": {"date": "$date", "unit": "day", "binSize": "$count"},
    "$convert": {"input": "$text", "to": "decimal", "onError": 0},
    "$getField": {"input": "$object", "field": "absent"},
    "$unsetField": {"input": "$object", "field": "f1"},
    "$setField": {"input": "$object", "field": "f1", "value": "$text"},
    "$zip": {"inputs": ["$numbers"] * 20},
    "$sortArray": {"input": "$numbers", "sortBy": -1},
    "$meta": "randVal",
    "$rand": {},
    **dict.fromkeys(["$dateAdd", "$dateSubtract"], {"startDate": "$date", "unit": "day", "amount": "$count"}),
    **dict.fromkeys(["$regexFind", "$regexFindAll"], {"input": "$text", "regex": "(a)"}),
    **dict.fromkeys(["$replaceOne", "$replaceAll"], {"input": "$text", "find": "a", "replacement": "bb"}),
    **dict.fromkeys(["$firstN", "$lastN", "$minN", "$maxN"], {"input": "$numbers", "n": "$count"}),
}
CONDITIONS = [NUMBERS, VALUES["text"], VALUES["object"], r"\w+\s", "a{60000}b", [7, 3], {"$in": NUMBERS}, 1, "string"]
QUERIES = [{"$size": "$numbers"}, {"$search": VALUES["words"]}, 0.5,
           {"properties": {"numbers": {"uniqueItems": True, "items": {"enum": NUMBERS}}}}]
BEST = {"sortBy": {"n": 1}, "output": "$n"}
WINDOWS = [{}, "$n", ["$n", "$n"], {"input": "$n"}, {"input": "$n", "N": 2}, {"output": "$n", "by": 1}]
ALTERNATIVES = [{"object.absent": i} for i in range(20000)]
CHANGES = [NUMBERS, {"$each": NUMBERS}, {"$each": NUMBERS, "$sort": 1}, {"$in": NUMBERS}, 1, "text", True, {"or": 1}]
STAGES = ["$numbers", "$object", "text", 1, {"numbers": 1}, {"_id": "$numbers"}, {"newRoot": "$object"}, {"size": 1},
          {f"f{i}": "$numbers" for i in range(15000)}, {"a": [{"$unwind": "$numbers"}]},
          {"from": "large", "localField": "numbers", "foreignField": "numbers", "as": "joined"}, "large",
          {"from": "large", "startWith": "$numbers", "connectFromField": "numbers", "connectToField": "one",
           "as": "up"},
          "$$DESCEND", {"groupBy": "$one", "boundaries": list(range(20000))}, {"groupBy": "$numbers", "buckets": 2},
          {"output": {"n": {"$push": "$numbers"}}}, {"near": [0, 0], "spherical": True, "distanceField": "far"}]


def aggregate(*stages):
    return {"aggregate": "large", "pipeline": [*stages, {"$project": {"_id": {"$literal": 1}}}, {"$limit": 1}],
            "cursor": {}}


def expressions(name):
    if name in NAMED:
        return [NAMED[name]]
    return [[path] * count for path in PATHS for count in (1, 2, 3, 5000)] + [
        ["$one", "$count"], ["$one", "$numbers"], ["$numbers", "$count"], ["$text", "a"], ["$text", "$one", "$count"]]


def places(name):
    """For each place where an operator can stand, the commands that put it there."""
    yield [aggregate({"$project": {"v": {"$type": {name: operand}}}}, {"$match": {"v": {"$ne": 0}}})
           for operand in expressions(name)]
    yield [aggregate({"$project": {"n": "$numbers"}}, {"$unwind": "$n"},
                     {"$group": {"_id": 0, "v": {name: operand}}})
           for operand in ("$n", {}, {"a": "$n"}, BEST, {**BEST, "n": 100000})]
    yield [aggregate({"$project": {"n": "$numbers"}}, {"$unwind": "$n"},
                     {"$setWindowFields": {"sortBy": {"n": 1}, "output": {"v": {name: operand, **window}}}})
           for operand in WINDOWS for window in ({}, {"window": {"documents": [-1000, 1000]}})]
    yield [{"aggregate": "large", "pipeline": [{name: "copy"}], "cursor": {}}] * (name in ("$out", "$merge"))
    yield [{"aggregate": 1, "pipeline": [{name: [VALUES["object"]] * 6}, {"$count": "n"}],
            "cursor": {}}] * (name == "$documents")
    yield [{"count": "large", "query": {"at": {name: operand}}} for operand in (AREA, [0, 0])]
    yield [aggregate({name: operand}) for operand in STAGES]
    yield [{"count": "large", "query": {field: {name: operand}}}
           for field in ("text", "numbers") for operand in CONDITIONS]
    yield [{"count": "large", "query": {name: operand}} for operand in (ALTERNATIVES, *QUERIES)]
    yield [{"findAndModify": "changed", "query": {}, "fields": {"_id": 1}, "update": {name: {field: operand}}}
           for field in ("numbers", "other") for operand in CHANGES]


def outcome(database, command, milliseconds):
    try:
        database.command({**command, "maxTimeMS": milliseconds})
    except OperationFailure as error:
        return error.code
    return 0


def shrunk(value):
    if isinstance(value, dict):
        return {key: shrunk(part) for key, part in itertools.islice(value.items(), 12)}
    if isinstance(value, list):
        return [shrunk(part) for part in value[:6]]
    return value[:20] if isinstance(value, str) else value


def is_accepted(client, command):
    """Tries a small form of the command on small documents, which is much quicker."""
    if "findAndModify" in command:
        client.small.changed.replace_one({}, {"numbers": [1]}, upsert=True)
    return outcome(client.small, shrunk(command), 0) == 0


def restore(database, command):
    if "findAndModify" in command:
        database.changed.replace_one({}, {"numbers": NUMBERS}, upsert=True)


def main(binary, calls=by_tier("1", "2"), milliseconds="150", names=""):
    with watched_node(binary) as watched, MongoClient(watched.node.address, connectTimeoutMS=120000) as client:
        database = client.test
        watched.request("insert", lambda: database.large.insert_one(DOCUMENT), prepare=database.large.drop)
        database.letters.insert_one({"text": "a" * 30000})
        search = {"text": {"$regex": r"\w+\s"}}
        assert watched.request("$regex on 30,000 letters", lambda: database.letters.count_documents(search)) == 0
        command = {"count": "large", "query": {"text": {"$regex": r"\w+\s"}}}
        assert outcome(database, command, 100) == TIME_EXPIRED, "a search must notice its time-out"

        client.small.large.insert_one({**shrunk(DOCUMENT), "count": 3})
        indexes = [IndexModel([("words", "text")]), IndexModel([("at", "2dsphere")])]
        client.small.large.create_indexes(indexes)
        watched.request("createIndexes", lambda: database.large.create_indexes(indexes),
                        prepare=database.large.drop_indexes)
        collated = {**aggregate({"$sort": {"text": 1, "object": 1}}), "collation": {"locale": "en"}}
        watched.request("a collation", lambda: database.command(collated))
        called = set()
        for name in filter(re.compile(names).search, OPERATORS):
            for commands in places(name):
                random.Random(name).shuffle(commands)
                for command in itertools.islice((c for c in commands if is_accepted(client, c)), int(calls)):
                    watched.request(f"{name}: {reprlib.repr(command)}",
                                    lambda: outcome(database, command, int(milliseconds)),
                                    prepare=lambda: restore(database, command))
                    called.add(name)
        missed = set(OPERATORS) - called - NO_OPERATORS - ELSEWHERE - REFUSED
        assert names or not missed, f"no operand fits {sorted(missed)}"


if __name__ == "__main__":
    main(*sys.argv[1:])
