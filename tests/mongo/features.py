"""Checks of options, special indexes and the larger stages. As those of language.py, they hold for MongoDB too."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import math
from typing import Any

from bson import Decimal128, Int64, Timestamp
from language import fails, ids, same
from pymongo import CursorType

CASELESS = {"locale": "en", "strength": 2}


def point(x: float, y: float) -> dict[str, object]:
    return {"type": "Point", "coordinates": [x, y]}


def square(x: float, y: float, side: float) -> list[list[float]]:
    return [[x, y], [x + side, y], [x + side, y + side], [x, y + side], [x, y]]


def check_collations(db: Any) -> None:
    names = ["b", "A", "á", "a", "10", "9"]
    db.c.insert_many([{"_id": i, "name": name} for i, name in enumerate(names)])
    for index in ({}, {"collation": CASELESS, "name": "caseless"}):
        db.c.create_index("name", **index)
        same(sorted(ids(db.c.find({"name": "a"}, collation=CASELESS))), [1, 3])
        same(ids(db.c.find({"name": {"$in": ["a"]}})), [3])
        same(sorted(ids(db.c.find({"name": {"$gt": "A"}}, collation=CASELESS))), [0, 2])
        same(ids(db.c.find(sort=[("name", 1)], limit=4, collation={"locale": "en", "numericOrdering": True})),
             [5, 4, 3, 1])
    same(db.c.index_information()["caseless"]["collation"]["caseFirst"], "off")
    same(len(db.c.distinct("name", collation={"locale": "en", "strength": 1})), 4)
    same(len(list(db.c.aggregate([{"$group": {"_id": "$name"}}], collation=CASELESS))), 5)
    same(db.c.delete_many({"name": "B"}, collation=CASELESS).deleted_count, 1)
    fails(11000, db.c.create_index, "name", unique=True, collation=CASELESS, name="unique")
    for refused in {"locale": "xx"}, {"locale": "da", "strength": 2}, {"locale": "fr_CA", "strength": 1}:
        fails(2, db.c.find_one, {}, collation=refused)
    db.c.find_one({}, collation={"locale": "da", "strength": 2, "caseFirst": "off"})

    users = db.create_collection("users", collation=CASELESS)
    users.create_index("mail", unique=True)
    users.insert_many([{"_id": "Bob", "mail": "B@x"}, {"_id": "al", "mail": "a@x"}])
    fails(11000, users.insert_one, {"_id": "BOB"})
    fails(11000, users.insert_one, {"mail": "b@X"})
    same(ids(users.find(sort=[("_id", 1)])), ["al", "Bob"])
    same(users.update_one({"_id": "bob"}, {"$set": {"n": 1}}).modified_count, 1)
    same(users.find_one({"_id": "bob"}, collation={"locale": "simple"}), None)
    users.drop_indexes()
    same([(index["name"], index["collation"]["strength"]) for index in users.list_indexes()], [("_id_", 2)])
    fails(11000, users.insert_one, {"_id": "AL"})


def check_text_search(db: Any) -> None:
    def search(words: str, **options: Any) -> list[Any]:
        return sorted(ids(db.c.find({"$text": {"$search": words, **{f"${k}": v for k, v in options.items()}}})))

    db.c.insert_many([{"_id": 1, "title": "Coffee", "body": "The coffee shops of Vienna"},
                      {"_id": 2, "title": "Café con leche", "body": ["baking cakes", "coffee, coffee and cream"]},
                      {"_id": 3, "title": "Häuser", "language": "german"}, {"_id": 4, "other": "coffee"}])
    fails(27, search, "coffee")
    db.c.create_index([("title", "text"), ("body", "text")], weights={"title": 5})
    fails(85, db.c.create_index, [("other", "text")])
    for words, expected in [("COFFEE", [1, 2]), ("baked shop", [1, 2]), ("coffee -cake", [1]), ('"coffee shop"', [1]),
                            ("cafe", [2]), ("the", []), ("-coffee", []), ('coffee -"and cream"', [1])]:
        same(search(words), expected, words)
    same(search("haus", language="de"), [3])
    db.french.create_index([("title", "text")], default_language="french")
    db.french.insert_one({"_id": 1, "title": "un bon nouveau café"})
    same([ids(db.french.find({"$text": {"$search": words}})) for words in ("bon nouveau", "café")], [[], [1]])
    same(search("Coffee", caseSensitive=True), [1])
    same(search("cafe", diacriticSensitive=True), [])
    score, query = {"$meta": "textScore"}, {"$text": {"$search": "coffee cream"}}
    found = db.c.find(query, {"score": score}, sort=[("score", score)])
    same([(one["_id"], round(one["score"], 3), "title" in one) for one in found], [(1, 5.667, True), (2, 1.917, True)])
    stages = [{"$match": query}, {"$project": {"n": "$_id"}}, {"$sort": {"score": score}}]
    same(ids(db.c.aggregate(stages)), [1, 2])
    db.c.update_one({"_id": 1}, {"$set": {"title": "Tea", "body": None}})
    same((search("coffee"), search("teas")), ([2], [1]))
    db.c.insert_one({"_id": 5, "title": "We can't go now, but would"})
    same([search(word) for word in ("can't", "now", "would")], [[], [5], []])


def check_text_languages(db: Any) -> None:
    db.c.create_index([("t", "text")])
    for language, stop_word, written, sought in [
            ("da", "og", "hestene", "heste"), ("fi", "ja", "talossa", "talo"), ("hu", "és", "házak", "ház"),
            ("it", "gli", "gatti", "gatto"), ("nb", "ikke", "bilene", "bil"), ("Portuguese", "não", "livros", "livro"),
            ("ro", "acea", "lupilor", "lup"), ("ru", "она", "Книги", "книга"), ("sv", "och", "flickorna", "flicka"),
            ("tr", "ve", "KIZLAR", "kız")]:
        db.c.insert_one({"_id": language, "language": language, "t": f"{stop_word} {written}"})
        found = [ids(db.c.find({"$text": {"$search": word, "$language": language}})) for word in (stop_word, sought)]
        same(found, [[], [language]], language)
    same(db.c.delete_many({}).deleted_count, 10)


def check_options_of_storage(db: Any) -> None:
    engine = {"wiredTiger": {"configString": "block_compressor=zstd"}}
    db.create_collection("c", storageEngine=engine, indexOptionDefaults={"storageEngine": engine})
    db.c.create_index("a", storageEngine=engine)
    db.c.create_index([("b", "2dsphere")], finestIndexedLevel=20, coarsestIndexedLevel=5)
    same(sorted(db.c.index_information()), ["_id_", "a_1", "b_2dsphere"])


def check_places(db: Any) -> None:
    def within(region: object) -> list[Any]:
        return sorted(ids(db.c.find({"at": {"$geoWithin": region}})))

    db.c.insert_many([{"_id": 1, "at": point(1, 1)}, {"_id": 2, "at": point(1.01, 1)}, {"_id": 3, "at": [5, 5]},
                      {"_id": 4, "at": {"type": "LineString", "coordinates": [[-1, 3], [9, 3]]}},
                      {"_id": 5, "at": point(179.99, 0)}, {"_id": 6}])
    near = {"at": {"$near": {"$geometry": point(1.02, 1), "$maxDistance": 300000}}}
    fails(291, db.c.find_one, near)
    for _ in range(2):
        same(within({"$geometry": {"type": "Polygon", "coordinates": [square(0, 0, 6)]}}), [1, 2, 3])
        same(within({"$geometry": {"type": "Polygon", "coordinates": [square(-2, 0, 12), square(4, 4, 2)]}}), [1, 2, 4])
        same(within({"$centerSphere": [[-179.99, 0], 0.001]}), [5])
        same(within({"$box": [[4, 4], [5, 5]]}), [3])
        crossing = {"$geometry": {"type": "LineString", "coordinates": [[2, 2], [2, 4]]}}
        same(ids(db.c.find({"at": {"$geoIntersects": crossing}})), [4])
        db.c.create_index([("at", "2dsphere")])
    same(ids(db.c.find(near)), [2, 1, 4])
    same(ids(db.c.find({"at": {"$nearSphere": point(6, 6)}}, limit=2)), [3, 4])
    stage = {"$geoNear": {"near": point(1, 1), "distanceField": "meters", "minDistance": 1}}
    same([(one["_id"], round(one["meters"])) for one in db.c.aggregate([stage, {"$limit": 1}])], [(2, 1113)])
    fails(16755, db.c.insert_one, {"at": point(0, 91)})
    fails(16755, db.c.insert_one,
          {"at": {"type": "Polygon", "coordinates": [[[0, 0], [1, 1], [1, 0], [0, 1], [0, 0]]]}})
    circle = [[math.cos(i * math.tau / 5000), math.sin(i * math.tau / 5000)] for i in range(5000)]
    twisted = circle[:1000] + circle[3000:1000:-1] + circle[3001:]
    for rings in ([twisted + [circle[0]]], [square(0, 0, 2), square(5, 5, 1)], [square(0, 0, 2), square(1, 1, 2)]):
        fails(16755, db.c.insert_one, {"at": {"type": "Polygon", "coordinates": rings}})
    db.c.insert_one({"at": {"type": "Polygon", "coordinates": [circle + [circle[0]], square(0, 0, 0.1)]}})

    db.flat.create_index([("at", "2d")], min=0, max=1000)
    db.flat.insert_many([{"_id": i, "at": [100 * i, 500]} for i in range(10)])
    same(ids(db.flat.find({"at": {"$near": [420, 500], "$maxDistance": 150}})), [4, 5, 3])


def check_hashed_and_wildcard_indexes(db: Any) -> None:
    db.c.create_index([("h", "hashed")])
    db.c.create_index("$**")
    long = "x" * 20000
    db.c.insert_many([{"_id": 1, "h": 1, "a": {"b": [1, 5]}}, {"_id": 2, "h": long, "a": [{"b": 3}]}, {"_id": 3}])
    cases: list[tuple[object, list[int]]] = [
        ({"h": 1.0}, [1]), ({"h": {"$in": [1, 2]}}, [1]), ({"h": long}, [2]), ({"h": {"$gt": "x"}}, [2]),
        ({"h": None}, [3]),
        ({"a.b": 5}, [1]), ({"a.b": {"$gt": 2, "$lt": 4}}, [1, 2]), ({"a.0.b": 3}, [2]), ({"a": {"b": 3}}, [2])]
    for query, expected in cases:
        same(sorted(ids(db.c.find(query))), expected, query)
    assert "IXSCAN" in str(db.c.find({"a.b": 5}).explain()["queryPlanner"]["winningPlan"])
    fails(16766, db.c.insert_one, {"h": [1]})
    db.c.create_index("s", sparse=True)
    same(ids(db.c.find(hint="s_1")), [])
    db.command("collMod", "c", index={"name": "$**_1", "hidden": True})
    assert "IXSCAN" not in str(db.c.find({"a.b": 5}).explain()["queryPlanner"]["winningPlan"])


def check_validators(db: Any) -> None:
    schema = {"required": ["name"], "additionalProperties": False, "properties": {
        "_id": {}, "name": {"bsonType": "string", "pattern": "^[A-Z]", "maxLength": 3},
        "age": {"bsonType": ["int", "null"], "minimum": 0, "multipleOf": 2},
        "tags": {"items": {"enum": ["a", {"x": 1, "y": 2}]}, "uniqueItems": True}}}
    db.c.insert_one({"_id": 0})
    db.command("collMod", "c", validator={"$jsonSchema": schema})
    db.c.insert_one({"_id": 1, "name": "Aså", "age": None, "tags": [{"y": 2, "x": 1}]})
    for wrong in ({"name": "al"}, {"name": "Abcd"}, {"age": -2}, {"age": 3}, {"tags": ["a", "a"]}, {"tags": [1]},
                  {"x": 1}):
        error = fails(121, db.c.update_one, {"_id": 1}, {"$set": wrong})
        same(error.details["errInfo"]["failingDocumentId"], 1)
    fails(121, db.c.insert_one, {})
    fails(121, db.c.update_one, {"_id": 0}, {"$set": {"age": 2}})
    db.command("collMod", "c", validationLevel="moderate")
    db.c.update_one({"_id": 0}, {"$set": {"age": 2}})
    db.c.insert_one({"_id": 2}, bypass_document_validation=True)
    same(ids(db.c.find({"$nor": [{"$jsonSchema": schema}]}, sort=[("_id", 1)])), [0, 2])
    fails(9, db.create_collection, "bad", validator={"$jsonSchema": {"format": "email"}})


def check_views(db: Any) -> None:
    db.c.insert_many([{"_id": i, "n": i % 3, "secret": i} for i in range(9)])
    db.command("create", "some", viewOn="c", pipeline=[{"$match": {"n": {"$gt": 0}}}, {"$unset": "secret"}])
    db.command("create", "ones", viewOn="some", pipeline=[{"$match": {"n": 1}}])
    same(list(db.ones.find({"_id": {"$gt": 1}}, sort=[("_id", -1)], skip=1)), [{"_id": 4, "n": 1}])
    same((db.some.count_documents({}), sorted(db.some.distinct("n")), db.some.find_one({"secret": 1})),
         (6, [1, 2], None))
    lookup = {"$lookup": {"from": "some", "localField": "_id", "foreignField": "n", "as": "found"}}
    same([len(one["found"]) for one in db.c.aggregate([{"$sort": {"_id": 1}}, {"$limit": 3}, lookup])], [0, 3, 3])
    fails(166, db.some.insert_one, {})
    fails(166, db.some.delete_many, {})
    fails(166, db.some.create_index, "n")
    fails(5, db.command, "collMod", "some", viewOn="ones", pipeline=[])
    same(sorted(db.list_collection_names(filter={"type": "view"})), ["ones", "some"])
    db.ones.drop()
    same(db.c.count_documents({}), 9)


def check_capped_collections(db: Any) -> None:
    log = db.create_collection("log", capped=True, size=4096, max=3)
    log.insert_many([{"_id": name} for name in "edcb"])
    same(ids(log.find()), list("dcb"))
    same(ids(log.find(sort=[("$natural", -1)], limit=2)), list("bc"))
    fails(11000, log.insert_one, {"_id": "d"})
    tail = log.find({"_id": {"$ne": "y"}}, cursor_type=CursorType.TAILABLE_AWAIT).max_await_time_ms(10)
    same(ids(tail), list("dcb"))
    log.insert_many([{"_id": "y"}, {"_id": "a"}])
    same(ids(tail), ["a"])
    log.insert_many([{"_id": i, "text": "x" * 1500} for i in range(5)])
    same(ids(log.find()), [3, 4])
    same((ids(tail), tail.alive), ([], False))  # its place has been overwritten
    db.plain.insert_one({})
    fails(2, db.command, "find", "plain", tailable=True)


def check_expressions(db: Any) -> None:
    night = datetime.datetime(2024, 3, 30, 23, 30)
    paris: dict[str, Any] = {"timezone": "Europe/Paris"}
    cases: list[tuple[object, object]] = [
        ({"$add": [Decimal128("0.10"), Decimal128("0.2")]}, Decimal128("0.30")),
        ({"$divide": [Decimal128("2"), 3]}, Decimal128("0." + "6" * 33 + "7")),
        ({"$round": [Decimal128("2.665"), 2]}, Decimal128("2.66")), ({"$round": [1270, -2]}, 1300),
        ({"$toLower": 12}, "12"), ({"$dayOfMonth": {"date": night, **paris}}, 31),
        ({"$dateAdd": {"startDate": night, "unit": "day", "amount": 1, **paris}},
         datetime.datetime(2024, 3, 31, 22, 30)),
        ({"$dateTrunc": {"date": night, "unit": "month", **paris}}, datetime.datetime(2024, 2, 29, 23)),
        ({"$dateFromString": {"dateString": "31.03.2024 00:30", "format": "%d.%m.%Y %H:%M", **paris}}, night),
        ({"$convert": {"input": "x", "to": "int", "onError": -1}}, -1), ({"$multiply": ["$$given", 2]}, 42)]
    for expression, expected in cases:
        same(next(db.aggregate([{"$documents": [{}]}, {"$set": {"r": expression}}], let={"given": 21}))["r"], expected)
    db.c.insert_many([{"_id": 1, "a": [{"x": 1, "y": 9}, {"x": 2, "y": 0}]}, {"_id": 2, "a": [{"x": 1, "y": 5}]}])
    same(ids(db.c.find(sort=[("a.x", 1), ("a.y", 1)])), [2, 1])
    same(db.c.find_one_and_update({}, {"$inc": {"n": Decimal128("1.50")}}, return_document=True)["n"],
         Decimal128("1.50"))


def check_stages(db: Any) -> None:
    def column(name: str, *stages: object) -> list[Any]:
        return [one.get(name) for one in db.c.aggregate([*stages, {"$sort": {"_id": 1}}])]

    db.c.insert_many([{"_id": i, "boss": i // 2, "team": i % 2} for i in range(1, 7)])
    chain = {"from": "c", "startWith": "$boss", "connectFromField": "boss", "connectToField": "_id", "as": "up"}
    same(column("up", {"$graphLookup": chain}, {"$set": {"up": {"$sum": "$up._id"}}}), [0, 1, 1, 3, 3, 4])
    running = {"$sum": "$_id", "window": {"documents": ["unbounded", "current"]}}
    same(column("n", {"$setWindowFields": {"partitionBy": "$team", "sortBy": {"_id": 1}, "output": {"n": running}}}),
         [1, 2, 4, 6, 9, 12])
    same(column("_id", {"$match": {"_id": 6}}, {"$unionWith": {"coll": "c", "pipeline": [{"$match": {"boss": 1}}]}}),
         [2, 3, 6])
    same(len(set(column("_id", {"$sample": {"size": 4}}))), 4)
    same(column("count", {"$bucket": {"groupBy": "$_id", "boundaries": [0, 2, 5], "default": 9}}), [1, 3, 2])
    same(column("n", {"$group": {"_id": "$team", "n": {"$topN": {"n": 2, "sortBy": {"_id": -1}, "output": "$_id"}}}}),
         [[6, 4], [5, 3]])

    db.sums.create_index("n", unique=True)
    db.sums.insert_one({"_id": "old"})
    sums = {"$group": {"_id": "$team", "n": {"$sum": "$_id"}}}
    db.c.aggregate([sums, {"$out": "sums"}])
    fails(11000, db.c.aggregate, [{"$set": {"n": 1}}, {"$out": "sums"}])
    twice = fails(11000, db.c.aggregate, [sums, {"$merge": {"into": "sums", "whenMatched": "fail"}}])
    same(twice.details["keyPattern"], {"_id": 1})
    db.c.aggregate([sums, {"$merge": {"into": "sums", "whenMatched": [{"$set": {"n": {"$add": ["$n", "$$new.n"]}}}]}}])
    db.c.aggregate([{"$match": {"_id": 2}}, {"$project": {"_id": 0, "n": {"$literal": 18}, "boss": 1}},
                    {"$merge": {"into": "sums", "on": "n"}}])
    same(list(db.sums.find(sort=[("_id", 1)])), [{"_id": 0, "n": 24}, {"_id": 1, "n": 18, "boss": 1}])


def check_bounds(db: Any) -> None:
    def within(**bounds: Any) -> list[Any]:
        return ids(db.c.find(hint="a_1_b_-1", **{side: dict(zip("ab", key)) for side, key in bounds.items()}))

    db.c.insert_many([{"_id": 10 * a + b, "a": a, "b": b} for a in range(1, 4) for b in range(1, 4)] + [{"_id": 0}])
    db.c.create_index([("a", 1), ("b", -1)])
    same(within(min=(1, 2), max=(3, 2)), [12, 11, 23, 22, 21, 33])
    same(within(max=(1, 2)), [0, 13])
    same(within(), [0, 13, 12, 11, 23, 22, 21, 33, 32, 31])
    db.c.insert_one({"_id": 1, "a": [0, 9], "b": 1})
    same(within(min=(3, 1), max=(9, 1)), [31])
    same(sorted(within(min=(3, 1))), [1, 31])


def check_clustered_collections(db: Any) -> None:
    index: dict[str, Any] = {"v": 2, "key": {"_id": 1}, "name": "by id", "unique": True}
    db.create_collection("c", clusteredIndex={"key": {"_id": 1}, "unique": True, "name": "by id"})
    same(db.c.options(), {"clusteredIndex": index})
    same([dict(listed) for listed in db.c.list_indexes()], [{**index, "clustered": True}])


def check_background_is_kept(db: Any) -> None:
    db.c.create_index("a", background=True)
    db.c.create_index("a")
    same(db.c.index_information()["a_1"]["background"], True)


def check_stable_api(db: Any) -> None:
    db.command("find", "c", apiVersion="1", apiStrict=True)
    fails(323, db.command, "distinct", "c", key="a", apiVersion="1", apiStrict=True)
    fails(322, db.command, "ping", apiVersion="2")


def bulk_write(db: Any, operations: list[dict[str, Any]], **options: object) -> Any:
    namespaces = [{"ns": f"{db.name}.{name}"} for name in "ab"]
    return db.client.admin.command("bulkWrite", ops=operations, nsInfo=namespaces, **options)


def check_bulk_write(db: Any) -> None:
    def insert(position: int, key: int) -> dict[str, Any]:
        return {"insert": position, "document": {"_id": key}}

    operations = [insert(0, 1), insert(0, 1), insert(0, 2), insert(1, 1),
                  {"update": 0, "filter": {}, "updateMods": [{"$set": {"n": "$$n"}}], "sort": {"_id": -1}},
                  {"update": 1, "filter": {"_id": 7}, "updateMods": {"$set": {"n": 1}}, "upsert": True},
                  {"update": 1, "filter": {}, "updateMods": {"$bad": {"n": 1}}},
                  {"delete": 1, "filter": {}, "multi": True}]
    reply = bulk_write(db, operations, ordered=False, let={"n": 5})
    results = reply["cursor"]["firstBatch"]
    same([(result["idx"], result["n"], result.get("code")) for result in results],
         list(zip(range(8), [1, 0, 1, 1, 1, 1, 0, 2], [None, 11000, None, None, None, None, 9, None])))
    same(results[5], {"ok": 1, "idx": 5, "n": 1, "nModified": 0, "upserted": {"_id": 7}})
    same([reply[f"n{name}"] for name in "Errors Inserted Matched Modified Upserted Deleted".split()],
         [2, 3, 1, 1, 1, 2])
    same(list(db.a.find()), [{"_id": 1}, {"_id": 2, "n": 5}])
    reply = bulk_write(db, [insert(1, 1), insert(0, 1), insert(0, 3), insert(1, 2)], errorsOnly=True)
    same(([result["idx"] for result in reply["cursor"]["firstBatch"]], reply["nInserted"]), ([1], 1))
    fails(2, bulk_write, db, [insert(1, 2), insert(2, 2)])
    fails(13, db.command, "bulkWrite", ops=[insert(0, 9)], nsInfo=[{"ns": f"{db.name}.b"}])
    with db.client.start_session() as session:
        for _ in ("once", "again"):
            same(bulk_write(db, [insert(1, 3)], session=session, txnNumber=Int64(1 << 40))["nInserted"], 1)
        session._server_session._transaction_id = 1 << 40
        with session.start_transaction():
            same(bulk_write(db, [insert(1, 4), insert(0, 1)], session=session)["nErrors"], 1)
            fails(251, db.b.find_one, session=session)
            session.abort_transaction()
    same(ids(db.b.find()), [1, 3])


def check_orders_of_updates_and_hints(db: Any) -> None:
    db.c.insert_many([{"_id": 1, "a": 5}, {"_id": 2, "a": 9}, {"_id": 3, "a": 7}])
    db.c.create_index([("a", -1)])
    same(ids(db.c.aggregate([{"$match": {}}, {"$limit": 2}], hint="a_-1")), [2, 3])
    db.command("update", "c", updates=[{"q": {}, "u": {"$set": {"top": 1}}, "sort": {"a": -1}}])
    same(ids(db.c.find({"top": 1})), [2])
    fails(40324, db.c.aggregate, [{"$invented": 1}])


def check_paths_with_dollars(db: Any) -> None:
    db.c.update_one({"_id": 1}, {"$set": {"$k": 1, "a": [{}]}}, upsert=True)
    db.c.update_one({"_id": 1}, {"$set": {"b.$k.z": 2, "a.$[].$k": 3}})
    same(db.c.find_one(), {"_id": 1, "$k": 1, "a": [{"$k": 3}], "b": {"$k": {"z": 2}}})
    fails(52, db.c.update_one, {}, {"$set": {"$j": 2}})
    fails(2, db.c.update_one, {}, {"$set": {"a.$[absent]": 2}})


def check_empty_timestamps(db: Any) -> None:
    empty = {"t": Timestamp(0, 0), "inner": {"t": Timestamp(0, 0)}}
    db.c.insert_many([{"_id": 1, **empty}, {"_id": 2}, {"_id": 3}])
    db.c.replace_one({"_id": 2}, empty)
    db.c.update_one({"_id": 3}, {"$set": empty})
    db.command("insert", "c", documents=[{"_id": 4, **empty}], bypassEmptyTsReplacement=True)
    same(ids(db.c.find({"t": Timestamp(0, 0)})), [3, 4])
    same(db.c.count_documents({"inner": empty["inner"]}), 4)


CHECKS = [check_bulk_write, check_empty_timestamps, check_orders_of_updates_and_hints, check_paths_with_dollars,
          check_bounds, check_clustered_collections, check_background_is_kept, check_stable_api,
          check_collations, check_text_search, check_places, check_hashed_and_wildcard_indexes, check_validators,
          check_views, check_capped_collections, check_expressions, check_stages, check_text_languages,
          check_options_of_storage]
