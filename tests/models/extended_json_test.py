#!/usr/bin/python3
"""SQL's functions on documents lose nothing: no type, no digit, no order, and no document's identity."""
# SPDX-License-Identifier: Apache-2.0
import json
import sys
from datetime import datetime

import bson
import psycopg2
import pymongo
from bson import SON, Binary, Code, DBRef, Decimal128, Int64, MaxKey, MinKey, ObjectId, Regex, Timestamp, json_util
from bson.raw_bson import RawBSONDocument
from cluster import Cluster
from statements import connect

OID = "0123456789abcdef01234567"
UUID = "00112233-4455-6677-8899-aabbccddeeff"
PRICE = "12345678901234567.89"
VALUES = [ObjectId(OID), 1, Int64(1), 2**63 - 1, 1.0, -0.0, 0.1, 1e300, 5e-324, float("inf"), float("-inf"),
          Decimal128("1.10"), Decimal128("-0E+3"), Decimal128("Infinity"), Decimal128("9" * 34), "a\0é😀\n\"",
          datetime(2020, 1, 2, 3, 4, 5, 678000), datetime(1970, 1, 1), datetime(1969, 1, 1), b"", b"\0\xff",
          Binary(b"ab", 2), Binary(b"ab", 128), Regex("^a", "im"), Timestamp(2**32 - 1, 7), Code("x"),
          Code("x", {"a": 1}), MinKey(), MaxKey(), DBRef("c", 1, "d"), None, True, [], {}, [[1, {"a": None}]]]


def rows(query, *arguments):
    with sql.cursor() as cursor:
        cursor.execute("SELECT " + query, arguments)
        return cursor.fetchall()


def value(expression, *arguments):
    return rows(expression, *arguments)[0][0]


def refuses(text, expression, *arguments):
    try:
        value(expression, *arguments)
    except psycopg2.Error as error:
        assert error.pgcode == "22023" and text in str(error), (arguments, error.pgcode, error)
    else:
        raise AssertionError(f"{arguments} has succeeded")


def stored(collection):
    """The bytes of its documents."""
    options = bson.CodecOptions(document_class=RawBSONDocument)
    return [document.raw for document in shop.get_collection(collection, options).find()]


def upsert(collection, query, update):
    return value("cairn.update_document('shop', %s, %s, %s, upsert => true)", collection, json.dumps(query),
                 json.dumps(update))


def test_an_id_names_its_document():
    for number, given in enumerate([None, {"$uuid": UUID}, {"$date": "2020-01-02"}, {"$binary": "AQI=", "$type": "0"}]):
        name = f"ids{number}"
        made = value("cairn.insert_document('shop', %s, %s)", name, json.dumps({"_id": given} if given else {}))
        for query in made, {"$eq": made}, {"$in": ["other", made]}:
            assert upsert(name, {"_id": query}, {"$inc": {"n": 1}}) == 1
        assert upsert(name, {"$and": [{"_id": made}]}, {"$inc": {"n": 1}, "$setOnInsert": {"_id": made}}) == 1
        [(shown, document)] = rows("* FROM cairn.documents('shop', %s, %s)", name, json.dumps({"_id": made}))
        assert shown == made and document == {"_id": made, "n": 4}
        assert upsert(name, {"_id": made}, document | {"n": 5}) == 1
        assert [(isinstance(each["_id"], str), each["n"]) for each in shop[name].find()] == [(False, 5)]
        assert value("cairn.delete_document('shop', %s, %s)", name, json.dumps({"_id": made})) == 1


def test_an_id_that_was_returned_as_json_names_its_document():
    for given in "42", "-7", "0", "9007199254740993", "1.5", PRICE, '{"shop": "a", "n": 1}':
        made = value("cairn.insert_document('shop', 'numbered', %s)", f'{{"_id": {given}}}')
        assert upsert("numbered", {"_id": made}, {"$inc": {"n": 1}}) == 1
        assert [(isinstance(each["_id"], str), each["n"]) for each in shop.numbered.find()] == [(False, 1)], given
        for other in f"0{made}", f"+{made}", f"{made}e0", f"{made},":
            assert value("cairn.delete_document('shop', 'numbered', %s)", json.dumps({"_id": other})) == 0
        assert value("cairn.delete_document('shop', 'numbered', %s)", json.dumps({"_id": made})) == 1


def test_a_string_stays_a_string():
    assert upsert("strings", {"_id": OID}, {"$set": {"n": 1}}) == 1
    shop.strings.insert_one({"_id": ObjectId(OID), "n": 0})
    assert value("cairn.update_document('shop', 'strings', %s, %s, many => true)", json.dumps({"_id": OID}),
                 '{"$inc": {"n": 1}}') == 1
    assert list(shop.strings.find()) == [{"_id": OID, "n": 2}, {"_id": ObjectId(OID), "n": 0}]
    shop.strings.delete_one({"_id": OID})
    assert value("cairn.delete_document('shop', 'strings', %s, format => 'relaxed')", json.dumps({"_id": OID})) == 0


def test_numbers():
    expected = {PRICE: Decimal128(PRICE), "9223372036854775809": Decimal128("9223372036854775809"), "0.1": 0.1,
                "1e400": Decimal128("1." + "0" * 33 + "E+400"), "5.0": 5, "1.50": 1.5, "1e20": 1e20,
                "0.30000000000000004": 0.1 + 0.2, "12345678901234568": Int64(12345678901234568)}
    for number, (text, typed) in enumerate(expected.items()):
        value("cairn.insert_document('shop', 'numbers', %s)", f'{{"_id": {number}, "n": {text}}}')
        found = shop.numbers.find_one(number)["n"]
        assert found == typed and type(found) is type(typed), (text, found)
        assert rows("(document ->> 'n')::numeric = %s::numeric FROM cairn.documents('shop', 'numbers', %s)", text,
                    f'{{"n": {text}}}') == [(True,)], text
    # An earlier release has stored the nearest double, and its program still finds that.
    shop.rounded.insert_one({"_id": 1, "n": float(PRICE)})
    for name, count in ("rounded", 1), ("unrounded", 1), ("unrounded", 1):
        assert value("cairn.update_document('shop', %s, %s, %s, true)", name, f'{{"n": {PRICE}}}', '{"$inc": {"a": 1}}')
        assert value("count(*) FROM cairn.documents('shop', %s, %s)", name, f'{{"n": {PRICE}}}') == count
    assert shop.unrounded.find_one({}, {"_id": 0}) == {"n": Decimal128(PRICE), "a": 2}
    refuses("exactly", "cairn.insert_document('shop', 'numbers', %s, 'relaxed')", '{"n": 0.%s}' % ("1" * 35))


def test_every_form_is_read():
    for name in "CANONICAL", "RELAXED", "LEGACY":
        options = getattr(json_util, name + "_JSON_OPTIONS")
        # jsonb has no zero byte, and plain JSON neither a width nor an infinity.
        values = [each for each in VALUES if not isinstance(each, str) and
                  (name == "CANONICAL" or not isinstance(each, (Int64, float)))]
        for number, each in enumerate(values):
            text = json_util.dumps({"_id": number, "v": each}, json_options=options)
            value("cairn.insert_document('shop', %s, %s)", name, text)
        assert stored(name) == [bson.encode({"_id": number, "v": each}) for number, each in enumerate(values)], name


def test_the_canonical_form_loses_nothing():
    shop.source.insert_one(SON([("_id", ObjectId(OID))] + [(f"f{99 - i}", each) for i, each in enumerate(VALUES)]))
    value("cairn.insert_document('shop', 'source', %s, 'canonical')", """{"zz": {"$symbol": "s"}, "_id": 1,
          "a": {"$undefined": true}, "n": {"$numberDouble": "NaN"},
          "far": {"$date": {"$numberLong": "-9000000000000000"}},
          "p": {"$dbPointer": {"$ref": "c", "$id": {"$oid": "%s"}}}}""" % OID)
    copied = rows("""cairn.insert_document('shop', 'copy', document, format => 'canonical'), id,
                            pg_typeof(document)::text
                     FROM cairn.documents('shop', 'source', format => 'canonical')""")
    assert copied == [(shown, shown, "json") for shown in ('{"$numberInt": "1"}', f'{{"$oid": "{OID}"}}')]
    assert stored("copy") == stored("source")
    for form in "canonical", "relaxed":
        query = f'{{"_id": {copied[1][1]}}}'
        text = value("document::text FROM cairn.documents('shop', 'source', %s, %s)", query, form)
        decoded = json_util.loads(text, json_options=json_util.JSONOptions(document_class=SON))
        decoded["f97"] = Int64(1) if form == "relaxed" else decoded["f97"]
        assert bson.encode(decoded) == stored("source")[1], text
    assert value("cairn.update_document('shop', 'copy', %s, %s, format => 'relaxed')", '{"_id": 1}',
                 '{"zz": 1.0, "a": {"y": 1, "x": 2}}') == 1
    assert stored("copy")[0] == bson.encode(SON([("_id", 1), ("zz", 1.0), ("a", SON([("y", 1), ("x", 2)]))]))


def test_operators_stay_operators():
    shop.tagged.insert_one({"_id": 1, "tags": ["Ab", "c"]})
    regex = {"$regex": "^a", "$options": "i"}
    for condition in regex, {"$elemMatch": regex}, {"$in": [regex]}, {"$type": "array"}, regex | {"$ne": "x"}:
        assert value("count(*) FROM cairn.documents('shop', 'tagged', %s)", json.dumps({"tags": condition})) == 1
    assert upsert("tagged", {}, {"$pull": {"tags": regex}, "$set": {"plain": {"$oid": "x", "more": 1}}}) == 1
    assert shop.tagged.find_one({"tags": ["c"], "plain.more": 1}, {"_id": 1})


def test_bad_input():
    for bad in [{"$numberLong": 1}, {"$numberInt": "2147483648"}, {"$numberDouble": "0x1"}, {"$uuid": "x"},
                {"$numberDecimal": "1" * 35}, {"$binary": {"base64": "!", "subType": "00"}}, {"$minKey": 0},
                {"$timestamp": {"t": -1, "i": 0}}, {"$regularExpression": {"pattern": "a"}}]:
        for more in "", ", 'canonical'":
            refuses(next(iter(bad)), f"cairn.insert_document('shop', 'bad', %s{more})", json.dumps({"v": bad}))
    texts = {'{"a": 1,}': "byte 9", '{"a\\u0000": 1}': "zero byte", "[" * 100000: "nested", "": "a value"}
    for text, cause in texts.items():
        refuses(cause, "cairn.insert_document('shop', 'bad', %s, 'relaxed')", text)
        refuses(cause, "* FROM cairn.documents('shop', 'tagged', %s, 'relaxed')", text)
    refuses("format", "cairn.insert_document('shop', 'bad', '{}', 'shell')")
    refuses("format", "* FROM cairn.documents('shop', 'tagged', format => 'shell')")


with Cluster(sys.argv[1]) as cluster:
    sql, shop = connect(cluster.port), pymongo.MongoClient(cluster.nodes[0].address).shop
    for test in [test for name, test in globals().items() if name.startswith("test_")]:
        print(test.__name__, flush=True)
        test()
