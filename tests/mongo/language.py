"""Checks of the query language, each given an empty database. They hold for MongoDB too."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import decimal
import random
import re
from collections.abc import Callable, Iterable
from typing import Any

from bson import Decimal128, Int64, MaxKey, MinKey, ObjectId, Regex
from pymongo import DeleteOne, InsertOne, ReturnDocument, UpdateOne
from pymongo.errors import BulkWriteError, OperationFailure


def same(got: object, expected: object, what: object = "") -> None:
    assert got == expected, f"{what}\n  expected {expected!r}\n  got      {got!r}"


def fails(code: int, action: Callable[..., object], *arguments: object, **options: object) -> Any:
    try:
        action(*arguments, **options)
    except OperationFailure as error:
        same(error.code, code, str(error))
        return error
    raise AssertionError(f"no error {code} for {arguments}")


def ids(documents: Iterable[Any]) -> list[Any]:
    return [document["_id"] for document in documents]


def check_neutral_options(db: Any) -> None:
    """mongorestore and object mappers send these."""
    db.command("create", "c", idIndex={"v": 2, "key": {"_id": 1}, "name": "_id_"}, capped=False, validator={},
               collation={"locale": "simple"})
    db.command("createIndexes", "c", indexes=[{"key": {"a": 1}, "name": "a", "safe": None}],
               ignoreUnknownIndexOptions=True)
    same(sorted(db.c.index_information()), ["_id_", "a"])
    db.c.insert_one({"_id": 1, "a": datetime.datetime(2020, 1, 2)})
    same(ids(db.c.find(no_cursor_timeout=True, collation={"locale": "simple"})), [1])
    day = {"$dateToString": {"date": "$a", "format": "%d", "timezone": "UTC"}}
    same(ids(db.c.aggregate([{"$project": {"_id": day}}])), ["02"])


def check_filters(db: Any) -> None:
    values: list[object] = [1, 2.5, "abc", None, [1, 5], [], {"b": 1}, [{"b": 1, "c": 2}, {"b": 2, "c": 1}], [[1]]]
    db.c.insert_many([{"_id": i, "a": value} for i, value in enumerate(values)] + [{"_id": 9}])
    cases: list[tuple[object, list[int]]] = [
        ({"a": 1.0}, [0, 4]), ({"a": None}, [3, 9]), ({"a": [1]}, [8]), ({"a": []}, [5]),
        ({"a": {"$gt": 1}}, [1, 4]), ({"a": {"$gt": 2, "$lt": 3}}, [1, 4]), ({"a": {"$lte": "b"}}, [2]),
        ({"a": {"$elemMatch": {"$gt": 2, "$lt": 3}}}, []), ({"a": {"$ne": 1}}, [1, 2, 3, 5, 6, 7, 8, 9]),
        ({"a": {"$in": [5, None, re.compile("^a")]}}, [2, 3, 4, 9]), ({"a": {"$exists": False}}, [9]),
        ({"a": {"$nin": [1, None]}}, [1, 2, 5, 6, 7, 8]), ({"a": {"$size": 2}}, [4, 7]), ({"a": {"$all": [5, 1]}}, [4]),
        ({"a.b": 1}, [6, 7]), ({"a.b": 1, "a.c": 1}, [7]), ({"a": {"$elemMatch": {"b": 1, "c": 1}}}, []),
        ({"a.1": 5}, [4]), ({"a.0": 1}, [4]), ({"a.1.b": 2}, [7]), ({"a": {"$type": "number"}}, [0, 1, 4]),
        ({"a": {"$regex": "B", "$options": "i"}}, [2]), ({"a": {"$mod": [2, 0]}}, [1]),
        ({"$or": [{"a": 2.5}, {"_id": 9}]}, [1, 9]), ({"_id": {"$not": {"$gt": 1}}}, [0, 1]),
        ({"$expr": {"$eq": [{"$add": ["$_id", 1]}, "$a"]}}, [0]), ({"_id": {"$in": [7, 3, 30]}}, [3, 7]),
    ]
    for indexed in (False, True):
        if indexed:
            db.c.create_index("a")
            db.c.create_index([("a.b", 1), ("a.c", -1)])
        for query, expected in cases:
            same(sorted(ids(db.c.find(query))), expected, query)
    assert "$bogus" in str(fails(2, db.absent.find_one, {"a": {"$bogus": 1}}))


def check_order_and_cursors(db: Any) -> None:
    ordered = [MinKey(), None, -1.5, 1, Decimal128("1.5"), float(2**53), Int64(2**53 + 1), "", "a", "a\0", {"a": 1},
               b"x", ObjectId(), False, True, datetime.datetime(1960, 1, 1), datetime.datetime(2020, 1, 1), MaxKey()]
    db.mixed.insert_many([{"_id": -i, "v": value} for i, value in enumerate(ordered)])
    same([document["v"] for document in db.mixed.find().sort("v")], ordered)
    db.c.insert_many([{"_id": i, "group": i % 3} for i in range(400)])
    same(ids(db.c.find().sort("_id").skip(5).limit(250).batch_size(100)), list(range(5, 255)))
    same(ids(db.c.find().sort("_id", -1).batch_size(150)), list(range(399, -1, -1)))
    same(ids(db.c.find().sort([("group", -1), ("_id", -1)]).skip(1).limit(2)), [395, 392])
    same((db.c.count_documents({"group": 0}), db.c.estimated_document_count()), (134, 400))
    same(db.c.distinct("group"), [0, 1, 2])
    cursor = db.c.find().batch_size(2)
    next(cursor)
    cursor_id = Int64(cursor.cursor_id)
    cursor.close()
    fails(43, db.command, "getMore", cursor_id, collection="c")


def check_projections(db: Any) -> None:
    db.c.insert_one({"_id": 1, "a": [{"b": 1, "c": 2}, {"b": 3}, 4], "n": 2})
    for fields, expected in [
        ({"a.b": 1}, {"_id": 1, "a": [{"b": 1}, {"b": 3}]}), ({"a.b": 0, "_id": 0}, {"a": [{"c": 2}, {}, 4], "n": 2}),
        ({"_id": 1}, {"_id": 1}), ({"a": {"$slice": -1}}, {"_id": 1, "a": [4], "n": 2}),
        ({"a": {"$elemMatch": {"b": 3}}}, {"_id": 1, "a": [{"b": 3}]}),
        ({"x": {"$multiply": ["$n", 3]}, "_id": 0}, {"x": 6}),
    ]:
        same(db.c.find_one({}, fields), expected, fields)


def check_updates(db: Any) -> None:
    start: dict[str, object] = {"n": 1, "list": [1, 2, 3]}
    cases: list[tuple[object, dict[str, object]]] = [
        ({"$set": {"a.b": 1, "list.4": 9}}, {"a": {"b": 1}, "list": [1, 2, 3, None, 9]}),
        ({"$inc": {"n": 1.5}, "$mul": {"z": 2}}, {"n": 2.5, "z": 0}),
        ({"$unset": {"list.0": 1}}, {"list": [None, 2, 3]}), ({"$min": {"n": 0}, "$max": {"m": 3}}, {"n": 0, "m": 3}),
        ({"$push": {"list": {"$each": [0, 7], "$sort": -1, "$slice": 3}}}, {"list": [7, 3, 2]}),
        ({"$push": {"new": {"$each": [{"a": [1, 9]}, {"a": 5}, {"a": [2, 0]}, {}], "$sort": {"a": 1}}}},
         {"new": [{}, {"a": 5}, {"a": [1, 9]}, {"a": [2, 0]}]}),
        ({"$push": {"new": {"$each": [{"a": [1, 9]}, {"a": [2, 0]}], "$sort": {"a": -1}, "$slice": 1}}},
         {"new": [{"a": [2, 0]}]}),
        ({"$push": {"list": {"$each": [9], "$position": -1}}}, {"list": [1, 2, 9, 3]}),
        ({"$addToSet": {"list": {"$each": [5, 2, 4, 5]}}}, {"list": [1, 2, 3, 5, 4]}),
        ({"$pull": {"list": {"$gte": 2}}}, {"list": [1]}), ({"$pullAll": {"list": [1, 3]}}, {"list": [2]}),
        ({"$pop": {"list": -1}}, {"list": [2, 3]}), ({"$set": {"list.$": 0}}, {"list": [1, 0, 3]}),
        ({"$inc": {"list.$[]": 1}}, {"list": [2, 3, 4]}), ([{"$set": {"n": {"$sum": "$list"}}}], {"n": 6}),
    ]
    for update, changed in cases:
        db.c.replace_one({"_id": 1}, start, upsert=True)
        got = db.c.find_one_and_update({"list": 2}, update, return_document=ReturnDocument.AFTER)
        same(got, dict(start, _id=1, **changed), update)
    db.c.update_one({}, {"$set": {"list.$[big]": 0}, "$rename": {"n": "m"}}, array_filters=[{"big": {"$gt": 1}}])
    same(db.c.find_one(), {"_id": 1, "m": 6, "list": [1, 0, 0]})
    same(db.c.update_many({}, {"$set": {"m": 6}}).modified_count, 0)
    for code, update in [(66, {"$set": {"_id": 2}}), (14, {"$inc": {"list": 1}}), (28, {"$set": {"m.x": 1}}),
                         (40, {"$set": {"a": 1}, "$inc": {"a.b": 1}}), (9, {"$bogus": {"a": 1}}),
                         (28, {"$pop": {"m.x": 1}}), (2, {"$rename": {"list.0": "x"}})]:
        fails(code, db.c.update_one, {}, update)
    made = db.c.update_one({"k.x": 1, "z": {"$gt": 1}}, {"$setOnInsert": {"new": True}}, upsert=True).upserted_id
    same(db.c.find_one_and_delete({"new": True}), {"_id": made, "k": {"x": 1}, "new": True})
    result = db.c.bulk_write([InsertOne({"_id": 2}), UpdateOne({"_id": 3}, {"$set": {"a": 1}}, upsert=True),
                              DeleteOne({"_id": 1})])
    same((result.inserted_count, result.upserted_ids, result.deleted_count), (1, {1: 3}, 1))


def check_unique_indexes(db: Any) -> None:
    db.c.insert_many([{"_id": 1, "tags": ["a", "b", "a"], "x": 1}, {"_id": 2, "tags": "c", "x": 1}])
    fails(11000, db.c.create_index, "x", unique=True)
    db.c.create_index("tags", unique=True, sparse=True)
    db.c.create_index("email", unique=True, partialFilterExpression={"live": True})
    same(sorted(db.c.index_information()), ["_id_", "email_1", "tags_1"])
    same(fails(11000, db.c.insert_one, {"tags": ["z", "b"]}).details["keyValue"], {"tags": "b"})
    fails(11000, db.c.update_one, {"_id": 2}, {"$set": {"tags": "a"}})
    db.c.update_one({"_id": 1}, {"$pull": {"tags": "a"}})
    db.c.insert_many([{"tags": "a"}, {"email": "e"}, {"email": "e", "live": True}])
    fails(11000, db.c.insert_one, {"email": "e", "live": True})
    for ordered, inserted in ((True, 1), (False, 2)):
        try:
            db.c.insert_many([{}, {"_id": 1.0}, {}], ordered=ordered)
            raise AssertionError("a duplicate _id was accepted")
        except BulkWriteError as error:
            same((error.details["nInserted"], error.details["writeErrors"][0]["index"]), (inserted, 1))
    db.c.drop_index("tags_1")
    db.c.insert_one({"tags": "b"})
    db.c.rename("d")
    same((db.list_collection_names(), db.d.count_documents({"tags": "b"})), (["d"], 2))


def check_indexes_change_no_result(db: Any) -> None:
    rng = random.Random(1)

    def scalar() -> object:
        return rng.choice([None, "x", "y", 1.5, *range(5)])

    documents = [{"_id": i, "a": rng.choice([scalar(), [scalar(), scalar()], []]), "b": scalar()} for i in range(60)]
    db.indexed.create_index([("a", 1), ("b", 1)])
    db.indexed.create_index("b")
    for collection in (db.plain, db.indexed):
        collection.insert_many(documents)
        collection.update_many({"b": 1}, {"$set": {"a": [0, 4], "b": 2}})
        collection.delete_many({"a": "y"})
    for _ in range(60):
        query = {field: rng.choice([scalar(), {"$in": [scalar(), scalar()]}, {"$lt": scalar()},
                                    {"$gte": scalar(), "$lte": scalar()}])
                 for field in rng.sample(["a", "b", "_id"], rng.randint(1, 2))}
        same(sorted(ids(db.indexed.find(query))), sorted(ids(db.plain.find(query))), query)


def check_aggregation(db: Any) -> None:
    db.people.insert_many([{"_id": "ann", "city": "Oslo"}, {"_id": "bob", "city": "Rome"}])
    db.orders.insert_many([{"_id": 1, "who": "ann", "items": [2, 3]}, {"_id": 2, "who": "bob", "items": [10]},
                           {"_id": 3, "who": "ann", "items": []}])
    same(list(db.orders.aggregate([
        {"$match": {"_id": {"$gt": 0}}}, {"$unwind": "$items"},
        {"$group": {"_id": "$who", "total": {"$sum": "$items"}, "mean": {"$avg": "$items"},
                    "all": {"$push": "$items"}}},
        {"$lookup": {"from": "people", "localField": "_id", "foreignField": "_id", "as": "person"}},
        {"$set": {"city": {"$toUpper": {"$first": "$person.city"}}, "big": {"$cond": [{"$gt": ["$total", 5]}, 1, 0]}}},
        {"$unset": "person"}, {"$sort": {"total": -1}},
    ])), [{"_id": "bob", "total": 10, "mean": 10, "all": [10], "city": "ROME", "big": 1},
          {"_id": "ann", "total": 5, "mean": 2.5, "all": [2, 3], "city": "OSLO", "big": 0}])
    doubled = {"$map": {"input": "$items", "in": {"$multiply": ["$$this", 2]}}}
    same(list(db.orders.aggregate([{"$facet": {
        "count": [{"$count": "n"}],
        "page": [{"$sort": {"_id": 1}}, {"$skip": 1}, {"$limit": 1}, {"$replaceRoot": {"newRoot": {"x": doubled}}}],
    }}])), [{"count": [{"n": 3}], "page": [{"x": [20]}]}])


def check_substrings(db: Any) -> None:
    db.c.insert_one({"_id": 1})
    for start, length, expected in [(1.9, 2.9, "bc"), (-0.5, 1, "a"), (4, -1.5, "ef"), (2, 1e15, "cdef"), (1, 0.9, ""),
                                    (Decimal128("1.5"), Decimal128("2.5"), "cd")]:
        for name in "$substrBytes", "$substr":
            part = {"$project": {"_id": 0, "part": {name: ["abcdef", start, length]}}}
            same(list(db.c.aggregate([part])), [{"part": expected}], part)


def check_positional_projection(db: Any) -> None:
    db.c.insert_one({"_id": 1, "a": [{"b": 1, "c": 2}, {"b": 3, "c": 4}], "d": {"e": [5, 6, 7]}})
    same(db.c.find_one({"a.b": 3}, {"a.$": 1}), {"_id": 1, "a": [{"b": 3, "c": 4}]})
    same(db.c.find_one({"a.b": 3}, {"a.c.$": 1}), {"_id": 1, "a": [{"c": 4}]})
    same(db.c.find_one({"d.e": {"$gt": 5}}, {"d.e.$": 1, "_id": 0}), {"d": {"e": [6]}})


def check_array_updates(db: Any) -> None:
    def updated(update: object, query: object = 1, **options: object) -> Any:
        db.c.replace_one({"_id": 1}, {"a": [{"state": "open"}, {"state": "paid"}], "b": ["x"]}, upsert=True)
        db.c.update_one({"_id": 1} if query == 1 else query, update, **options)
        return db.c.find_one(1)

    is_open = {"e.state": "open"}
    same(updated({"$set": {"a.$[e].state": "paid", "a.$[e].when": 7}}, array_filters=[is_open])["a"],
         [{"state": "paid", "when": 7}, {"state": "paid"}])
    swap = {"$set": {"a.$[e].state": "paid", "a.$[f].state": "open"}}
    same(updated(swap, array_filters=[is_open, {"f.state": "paid"}])["a"], [{"state": "paid"}, {"state": "open"}])
    same(updated({"$set": {"b.10": 1, "b.2": 2}})["b"], ["x", None, 2, *[None] * 7, 1])
    for filters in ([is_open, {"e.n": 1}], [is_open, {"f.n": 1}], [{"e.state": "open", "f.n": None}]):
        fails(9, updated, {"$set": {"a.$[e].n": 1}}, array_filters=filters)
    fails(40, updated, {"$inc": {"a.$[].n": 1, "a.0.n": 1}})
    fails(40, updated, {"$inc": {"a.$[e].n": 1, "a.$[f].n": 1}}, array_filters=[is_open, {"f.state": "open"}])
    fails(2, updated, {"$set": {"a.$.n": 1}}, {"$or": [{"a.state": "paid", "absent": 1}, {"_id": 1}]})
    same(updated({"$pullAll": {"b": [Regex("x")]}})["b"], ["x"])
    for condition, left in (({"$gt": 5}, [["x"], [[7]], 2]), ({"$in": [1, 2]}, [["x"], [[7]], 7]),
                            (Regex("x"), [[1, 7], [[7]], 7, 2]), (7, [[1, 7], ["x"], [[7]], 2])):
        updated({"$set": {"nested": [[1, 7], ["x"], [[7]], 7, 2]}})
        db.c.update_one({"_id": 1}, {"$pull": {"nested": condition}})
        same(db.c.find_one({"_id": 1})["nested"], left)
    same(db.c.find_one_and_update({"_id": 2, "$or": [{"k": 1}]}, {"$set": {"n": 1}}, upsert=True,
                                  return_document=ReturnDocument.AFTER), {"_id": 2, "k": 1, "n": 1})
    fails(52, db.c.replace_one, {"_id": 1}, {"n": 1, "$set": {"m": 1}})


def check_positional_updates(db: Any) -> None:
    def updated(query: object, path: str = "items.$.done") -> list[int]:
        items = [{"k": k, "n": n, "v": [0, 1, 2]} for n, k in enumerate("abc")]
        db.c.replace_one({"_id": 1}, {"items": items, "editors": ["x", "y", "me"], "tags": ["me"]}, upsert=True)
        projected = db.c.find_one(query, {"items.$": 1})["items"]
        db.c.update_one(query, {"$set": {path: True}})
        done = [item["n"] for item in db.c.find_one(1)["items"] if "done" in item]
        same([item["n"] for item in projected], done, query)
        return done

    other: dict[str, Any]
    mine: dict[str, Any] = {"$or": [{"owner": "me"}, {"editors": "me"}]}
    for other in (mine, {"$and": [mine]}, {"editors": "me"}, {"$nor": [{"editors": "you"}]},
                  {"$or": [{"items.n": 2}, {"tags": "me"}]}, {"tags": {"$not": {"$size": 2}}}):
        same(updated({"items.k": "b", **other}), [1], other)
        same(updated({**other, "items.k": "b"}), [1], other)
    same(updated({"items": {"$elemMatch": {"k": "b"}}, **mine}), [1])
    same(updated({"$or": [{"items.k": "c"}, {"items.k": "b"}]}), [1])
    same(updated({"items.n": {"$gt": 1}, "items.k": "b"}), [2])
    same(updated({"editors": "y"}), [1])
    fails(2, db.c.update_one, mine, {"$set": {"items.$.done": True}})
    for path in ("items.$.v.$", "items.$.$", "absent.$.v.$[].$"):
        fails(2, db.c.update_one, {"items.k": "b"}, {"$set": {path: 1}})
        fails(2, db.c.update_one, {"items.k": "none"}, {"$set": {path: 1}})


def check_positions_in_two_arrays(db: Any) -> None:
    """MongoDB calls these ambiguous, and takes one position for both arrays."""
    db.c.insert_one({"_id": 1, "a": [1, 2, 3], "b": [4, 5, 6]})
    db.c.update_one({"a": 1, "b": 6}, {"$inc": {"a.$": 10, "b.$": 10}})
    db.c.update_one({"b": 4, "$or": [{"a": 2}, {"c": 1}]}, {"$inc": {"a.$": 20}})
    same(db.c.find_one(), {"_id": 1, "a": [11, 22, 3], "b": [4, 5, 16]})


def check_sums_and_joins(db: Any) -> None:
    db.c.insert_many([{"x": 0.1, "n": n} for n in [Int64(2**63 - 1), 5, -10, *[0] * 7]])
    totals = {"_id": 0, "x": {"$sum": "$x"}, "mean": {"$avg": "$x"}, "n": {"$sum": "$n"}}
    same(list(db.c.aggregate([{"$group": totals}])), [{"_id": 0, "x": 1.0, "mean": 0.1, "n": 2**63 - 6}])
    db.right.insert_many([{"_id": 1}, {"_id": 2, "k": "a"}])
    db.left.insert_many([{"_id": i, "a": a} for i, a in enumerate([{"k": []}, {"k": Regex("a")}, [{"k": "a"}, {}]])])
    joined = db.left.aggregate([{"$lookup": {"from": "right", "localField": "a.k", "foreignField": "k", "as": "r"}}])
    same([ids(document["r"]) for document in joined], [[1], [], [2]])


def check_decimals(db: Any) -> None:
    first, second = Decimal128("1000000000000000000000001"), Decimal128("1000000000000000000000003")
    db.ids.insert_one({"_id": first})
    same(db.ids.delete_one({"_id": second}).deleted_count, 0)
    db.ids.insert_one({"_id": second})
    fails(11000, db.ids.insert_one, {"_id": Decimal128("1000000000000000000000003.00")})
    same(db.ids.delete_one({"_id": second}).deleted_count, 1)
    same(ids(db.ids.find()), [first])


def check_decimal_order(db: Any) -> None:
    """Python's decimal is the oracle here: mongod 8 stops answering on some of these numbers."""
    binary = [0, 1, 0.1, 2.5, 5e-324, 1.7976931348623157e308, 1e24, 2**53, 2**53 + 1, 2**62 + 511, 2**63 - 1, 2.0**63]
    texts = ["0E+20", "1.000", "0.1", "2.50", "1E-6176", "2E-6176", "1E-400", "1E+400", "9E+6144", "1E+24", "Infinity",
             "0." + "9" * 34, "1." + "0" * 32 + "1", "2.5" + "0" * 31 + "1", "1E-5000", "1E+5000", "2E+5000"]
    texts += [f"{whole + step}{fraction}" for whole in (2**53, 2**62 + 511, 2**63) for step in (-1, 0, 1)
              for fraction in ("", ".5", ".000000000000001")]
    numbers = [sign * number for number in binary for sign in (1, -1)]
    numbers += [Decimal128(sign + text) for text in texts for sign in "+-"]
    exact = [number.to_decimal() if isinstance(number, Decimal128) else decimal.Decimal(number) for number in numbers]
    order = sorted(range(len(numbers)), key=lambda i: (exact[i], i))
    db.c.insert_many({"_id": i, "a": number} for i, number in enumerate(numbers))
    for _ in ("without an index", "with one"):
        same(ids(db.c.find().sort([("a", 1), ("_id", 1)]).limit(1000)), order)
        for number, value in zip(numbers, exact):
            same(sorted(ids(db.c.find({"a": {"$in": [number]}}))), [i for i in order if exact[i] == value], number)
            same(db.c.count_documents({"a": {"$gt": number}}), sum(other > value for other in exact), number)
        db.c.create_index("a")
    same(len(db.c.distinct("a")), len(set(exact)))
    converted = {"_id": 0, "long": {"$toLong": Decimal128("0." + "9" * 34)}, "true": {"$toBool": Decimal128("1E-6000")}}
    same(list(db.c.aggregate([{"$limit": 1}, {"$project": converted}])), [{"long": 0, "true": True}])


CHECKS = [check_filters, check_order_and_cursors, check_projections, check_updates, check_unique_indexes,
          check_indexes_change_no_result, check_aggregation, check_positional_projection, check_array_updates,
          check_positional_updates, check_sums_and_joins, check_decimals, check_neutral_options, check_substrings]
CHECKS_WITHOUT_MONGOD = [check_decimal_order, check_positions_in_two_arrays]
