"""An application's collection with its indexes, and random queries of everyday shapes on it."""
# SPDX-License-Identifier: Apache-2.0
import datetime
from random import Random
from typing import Any

from bson import Regex

Document = dict[str, Any]
CASELESS = {"locale": "en", "strength": 2}


def day(number: int) -> datetime.datetime:
    return datetime.datetime(2000, 1, 1) + datetime.timedelta(days=number)


def documents(count: int) -> list[Document]:
    rng = Random(0)
    made = []
    for number, at in enumerate(rng.sample(range(count), count)):
        each = {"_id": number, "name": f"n{at:05}", "mail": f"M{at}@x", "at": day(at), "score": at * 7 % count,
                "state": rng.choice(["new", "open"]) if number % 400 == 0 else "done", "kind": number % 4,
                "user": rng.randrange(count // 8), "tags": ["all", f"t{number % 5}", f"r{number // 4}"],
                "sizes": [at, at + count], "items": [{"sku": at, "n": 1}, {"sku": at + count, "n": 2}],
                "owner": None if number % 500 == 1 else at, "extra": {"code": f"c{at:05}"}}
        if number % 500 == 2:
            del each["owner"]
        if number % 300 == 3:
            each["flag"] = number
        made.append(each)
    return made


def create_indexes(collection: Any) -> None:
    for fields in ("kind -score", "state -at", "user", "owner", "at", "score", "tags -at", "sizes", "items.sku items.n",
                   "extra.$**"):
        collection.create_index([(name.lstrip("-"), -1 if name[0] == "-" else 1) for name in fields.split()])
    collection.create_index("name", unique=True)
    collection.create_index("flag", sparse=True)
    collection.create_index("mail", collation=CASELESS)
    collection.create_index([("user", 1), ("at", 1)], partialFilterExpression={"state": "open"})


def narrow(rng: Random, count: int) -> list[Document]:
    """Filters that few documents match."""
    n = rng.randrange(count)
    return [
        {"name": {"$regex": f"^n{n // 10:04}"}}, {"name": {"$in": [Regex(f"^n{n // 10:04}[0-4]"), "n00001"]}},
        {"owner": None}, {"owner": {"$in": [None, n]}}, {"owner": {"$exists": False}}, {"owner": {"$type": "null"}},
        {"flag": {"$exists": True}}, {"flag": {"$ne": None}}, {"state": {"$ne": "done"}},
        {"state": {"$nin": ["done", "new"]}}, {"score": {"$not": {"$gt": 5}}}, {"state": {"$gt": "done"}},
        {"sizes": {"$elemMatch": {"$gte": n, "$lt": n + 5}}}, {"items": {"$elemMatch": {"sku": n, "n": 1}}},
        {"items": {"$elemMatch": {"sku": {"$gte": n, "$lt": n + 5}}}}, {"sizes": [n, n + count]},
        {"$expr": {"$eq": ["$score", n]}}, {"$expr": {"$gt": ["$score", count - 5]}},
        {"$expr": {"$and": [{"$gte": ["$at", day(n)]}, {"$gt": [day(n + 5), "$at"]}]}},
        {"tags": {"$all": ["all", f"r{n // 4}"]}}, {"tags": "all", "at": {"$gte": day(n), "$lt": day(n + 5)}},
        {"kind": 1, "user": n // 8}, {"kind": {"$in": [1, 2]}, "score": {"$gte": n, "$lt": n + 9}},
        {"items.sku": {"$in": [n, n + 1]}}, {"extra.code": Regex(f"^c{n // 10:04}")}, {"_id": {"$in": [n, 1, 2]}},
        {"state": "done", "$or": [{"user": n // 8}, {"owner": None}]}, {"state": "open", "user": {"$gte": 0}}]


def wide(rng: Random, count: int) -> list[Document]:
    n = rng.randrange(count)
    return [{}, {"state": "done"}, {"kind": n % 4}, {"kind": {"$in": [0, 3]}}, {"kind": {"$gt": 0}}, {"tags": "all"},
            {"tags": f"t{n % 5}"}, {"tags": {"$in": ["t1", "t2"]}}, {"at": {"$lt": day(n)}}, {"score": {"$gte": n}},
            {"owner": {"$ne": None}}, {"_id": {"$gt": n}}, {"name": Regex("^n")}, {"name": Regex("77")}]


def random_find(rng: Random, count: int) -> Document:
    """Every order is total, so that results can be compared."""
    def condition() -> Document:
        return rng.choice(rng.choice([narrow, wide, wide])(rng, count))

    either = {"$or": [condition(), condition()]}
    sign = rng.choice([1, -1])
    return {"filter": rng.choice([condition(), condition(), {"$and": [condition(), condition()]}, either,
                                  {"$and": [condition(), either]}]),
            "sort": rng.choice([{}, {"at": sign}, {"at": sign}, {"score": sign}, {"kind": sign, "score": -sign},
                                {"state": sign, "at": -sign}, {"_id": sign}, {"name": sign}, {"sizes": sign}]),
            "limit": rng.choice([0, 1, 10, 10, 50]), "skip": rng.choice([0, 0, 0, 20])}


def reads(collection: Any, find: Document) -> int:
    explained = collection.database.command("explain", {"find": collection.name, **find}, verbosity="executionStats")
    return int(explained["executionStats"]["totalKeysExamined"] + explained["executionStats"]["totalDocsExamined"])


def result(collection: Any, find: Document) -> object:
    """As much of it as the query determines."""
    options = find | {"sort": list(find.get("sort", {}).items()) or None}
    ids = [each["_id"] for each in collection.find(projection=["_id"], **options)]
    assert len(ids) == len(set(ids)), find
    return ids if options["sort"] else len(ids) if find.get("limit") or find.get("skip") else sorted(ids)
