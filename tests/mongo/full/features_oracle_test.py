#!/usr/bin/python3
"""Seeded random decimals, dates, windows, collations, schemas, texts and places give the same results as in MongoDB.

    features_oracle_test.py CAIRN [SEED [ROUNDS]]

Where one fails, both must. Doubles are compared to 11 digits.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import collections
import datetime
import random
import sys
from pathlib import Path

from bson import Decimal128, Int64
from cluster import Cluster
from pymongo.errors import OperationFailure

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from features import CHECKS, point, square  # noqa: E402
from mongod import connect, replica_set  # noqa: E402

rng = random.Random()
WORDS = "Run running runs the cafe Café shop shops cake baked blue-green mail@host 42 x_y".split()
NAMES = ["a", "A", "á", "b", "B", "a b", "ab", "a-b", "10", "9", "côte", "coté", "ß", "ss", "", 1, None, ["B", "a"]]
UNITS = "year quarter month week day hour minute second millisecond".split()


def pick(words):
    return rng.choice(words.split())


def some(**options):
    return {name: value for name, value in options.items() if rng.random() < 0.5}


def decimal():
    digits = rng.randrange(10 ** rng.choice([1, 3, 5, 20, 34]))
    finite = f"{pick('+ -')}{digits}E{rng.choice([0, 0, -1, -2, -3, 2, -30, 40, -6170, 6100])}"
    return Decimal128(finite if rng.random() < 0.95 else pick("NaN Infinity -Infinity"))


def number():
    return rng.choice([rng.randint(-2000, 2000), Int64(rng.randint(-10**12, 10**12)), rng.randint(-9999, 9999) / 200,
                       decimal()])


def date():
    day = rng.choice([(2024, 3, 10), (2024, 3, 31), (2024, 10, 27), (2024, 11, 3), (2021, 1, 1), (2020, 2, 29),
                      (1987, 1, 31)])
    return datetime.datetime(*day) + datetime.timedelta(minutes=rng.randint(-3000, 3000),
                                                        milliseconds=rng.choice([0, 1234]))


def text():
    return "".join(rng.choices("abAé ", k=rng.randint(0, 5)))


def expression():
    zone = some(timezone=pick("Europe/Paris America/New_York Asia/Kolkata +05:45 -03 UTC"))
    unit = {"unit": rng.choice(UNITS), **zone}
    week = some(startOfWeek=pick("monday Fri"))
    numbers = [rng.choice([None, 1, 2, 3, "a"]) for _ in range(rng.randint(0, 4))]
    return rng.choice([
        {pick("$add $subtract $multiply $divide $mod $sum $avg"): rng.sample([decimal(), number()], 2)},
        {pick("$abs $toDecimal $toLower $toLong $toDouble"): number()},
        {pick("$ceil $floor"): Decimal128(f"{rng.randint(-999, 999)}E{rng.randint(-3, 2)}")},
        {pick("$round $trunc"): [number(), rng.randint(-3, 3)]},
        {pick("$exp $ln $log10 $sin $acos $atanh $degreesToRadians"): rng.randint(-4, 4) / 2},
        {"$convert": {"input": rng.choice([number(), date(), "1.50", "12", "x", "1e3", True, None, "2020-01-02"]),
                      "to": pick("int long double decimal bool date objectId"), **some(onError="e", onNull="n")}},
        {pick("$year $week $isoWeek $isoWeekYear $isoDayOfWeek $dayOfWeek $dayOfYear $hour $minute"): {"date": date(),
                                                                                                       **zone}},
        {"$dateToString": {"date": date(), "format": "%G %V %U %j %w %z %Z %H:%M", **zone}},
        {"$dateToParts": {"date": date(), **zone, **some(iso8601=True)}},
        {"$dateFromParts": {"year": 2024, "month": rng.choice([3, 10, 14, 0]), "day": rng.choice([10, 27, 31, -1]),
                            **some(hour=rng.randint(1, 3), minute=30), **zone}},
        {"$dateFromParts": {"isoWeekYear": 2021, **some(isoWeek=rng.randint(0, 54), isoDayOfWeek=rng.randint(0, 8)),
                            **zone}},
        {"$dateFromString": {"dateString": date().strftime(pick("%F %FT%T %FT%TZ %FT%R+02:00 %Y-13-%d")), **zone,
                             **some(onError=0)}},
        {pick("$dateAdd $dateSubtract"): {"startDate": date(), "amount": rng.randint(-3, 13), **unit}},
        {"$dateDiff": {"startDate": date(), "endDate": date(), **unit, **week}},
        {"$dateTrunc": {"date": date(), **unit, **week, **some(binSize=rng.randint(1, 7))}},
        {pick("$indexOfCP $indexOfBytes"): [text(), text()[:1], rng.randint(0, 3),
                                            rng.randint(0, 6)][:rng.randint(2, 4)]},
        {"$strcasecmp": [text(), text()]},
        {pick("$replaceOne $replaceAll"): {"input": text(), "find": pick("a ab é"), "replacement": text()}},
        {pick("$regexFind $regexFindAll"): {"input": text(), "regex": pick("a (a)|(b) a* é(.)?"), **some(options="i")}},
        {"$zip": {"inputs": [numbers, [1, 2]], **some(useLongestLength=True)}},
        {"$sortArray": {"input": numbers, "sortBy": rng.choice([1, -1])}},
        {pick("$firstN $lastN $minN $maxN"): {"input": numbers, "n": rng.randint(0, 3)}},
        {"$setField": {"field": pick("a a.b"), "input": rng.choice([{"a": 1}, None, 1]),
                       "value": rng.choice([2, "$$REMOVE"])}},
        {"$getField": {"field": "a", "input": rng.choice([{"a": 1}, {}, None, 1, "$absent"])}},
    ])


def stage():
    bounds = rng.choice([["unbounded", "current"], [-1, 1], [1, 2], [-3, -2], ["current", "unbounded"]])
    window = {"window": {pick("documents range"): bounds}}
    function = rng.choice([
        {pick("$sum $avg $min $max $first $last $push $stdDevPop"): "$n", **window}, {"$count": {}, **window},
        {pick("$rank $denseRank $documentNumber"): {}},
        {"$shift": {"output": "$n", "by": rng.randint(-2, 2), **some(default=0)}},
        {pick("$derivative $integral"): {"input": "$m"}, **window}, {"$covarianceSamp": ["$m", "$_id"], **window},
        {"$expMovingAvg": {"input": "$m", "N": 3}}, {pick("$locf $linearFill"): "$n"},
        {"$maxN": {"input": "$n", "n": 2}, **window}])
    return rng.choice([
        {"$setWindowFields": {**some(partitionBy="$g"), "sortBy": {"_id": 1}, "output": {"r": function}}},
        {"$setWindowFields": {"partitionBy": "$g", "sortBy": {"m": 1},
                              "output": {"r": {pick("$rank $denseRank"): {}}}}},
        {"$bucketAuto": {"groupBy": pick("$n $m $_id"), "buckets": rng.randint(1, 9)}},
        {"$group": {"_id": "$g",
                    "r": {pick("$topN $bottomN"): {"n": 2, "sortBy": {"m": -1, "_id": 1}, "output": "$n"}}}},
        {"$redact": {"$cond": [{"$gt": ["$m", rng.randint(0, 9)]}, "$$PRUNE", pick("$$DESCEND $$KEEP")]}},
        {"$match": {"m": {pick("$bitsAllSet $bitsAnySet $bitsAllClear $bitsAnyClear"): rng.choice([5, [0, 3], 0])}}},
    ])


def schema(depth=2):
    choices = [{"bsonType": rng.sample(["int", "string", "array", "object", "null"], 2)},
               {"type": pick("number object")},
               {"minimum": 3, **some(exclusiveMinimum=True)}, {"maxLength": 1}, {"enum": [1, "a", None]},
               {"required": ["n"]},
               {"minItems": 2}, {"multipleOf": 2}, {"maxProperties": 2}, {"pattern": "^a"},
               {"dependencies": {"n": ["m"]}}]
    if depth:
        inner = [schema(depth - 1), schema(depth - 1)]
        choices += [{"properties": {pick("n m name pairs"): inner[0]}, **some(additionalProperties=inner[1])}] * 8
        choices += [{pick("allOf anyOf oneOf"): inner}, {"not": inner[0]}, {"items": inner[0]},
                    {"items": inner[:1], "additionalItems": inner[1]}, {"patternProperties": {"^n": inner[0]}}] * 2
    return rng.choice(choices)


def position():
    x, y = rng.choice([(10, 50), (10, 50), (0, 0), (176, -20), (-179, -20), (30, 84)])
    return x + 2 * rng.random(), y + 2 * rng.random()


def shape(kinds="point point line polygon"):
    (x, y), kind, side = position(), pick(kinds), rng.random() ** 2 + 0.001
    if kind == "line":
        return {"type": "LineString", "coordinates": [[x, y], [x + side, y - rng.random()]]}
    holes = [square(x + side / 4, y + side / 4, side / 2)] * (rng.random() < 0.3)
    return point(x, y) if kind == "point" else {"type": "Polygon", "coordinates": [square(x, y, side), *holes]}


def document(i):
    return {"_id": i, "g": i % 3, "m": rng.randint(0, 9), **some(n=rng.choice([1, 2, 5, 2.5, None])),
            "name": rng.choice(NAMES),
            "pairs": [some(x=rng.randint(0, 2), y=rng.randint(0, 2)) for _ in range(rng.randint(1, 3))], "at": shape(),
            "title": rng.choice(WORDS), "body": " ".join(rng.choices(WORDS, k=rng.randint(0, 6)))}


def read():
    """A kind, and a pipeline."""
    in_order, only_ids = {"$sort": {"_id": 1}}, {"$project": {"_id": 1}}
    region = rng.choice([{"$geoWithin": {"$geometry": shape("polygon")}}, {"$geoIntersects": {"$geometry": shape()}},
                         {"$geoWithin": {"$centerSphere": [position(), rng.choice([0.01, 0.1, 2])]}}])
    search = {"$search": " ".join(rng.choice(["", "", "-"]) + word for word in rng.sample(WORDS, 3)),
              **some(**{"$caseSensitive": True, "$diacriticSensitive": True})}
    name = {pick("$eq $gt $lte $ne"): rng.choice(NAMES)}
    return rng.choice([
        ("stages", [stage(), in_order, {"$project": {"r": 1, "count": 1}}]),
        ("schemas", [{"$match": {"$jsonSchema": schema()}}, in_order, only_ids]),
        ("collations", [{"$match": {"name": name}}, {"$sort": {"name": rng.choice([1, -1]), "_id": 1}}, only_ids]),
        ("sorts", [{"$sort": {"pairs.x": rng.choice([1, -1]), "pairs.y": rng.choice([1, -1]), "_id": 1}}, only_ids]),
        ("texts", [{"$match": {"$text": search}}, {"$project": {"r": {"$meta": "textScore"}}}, in_order]),
        ("regions", [{"$match": {"at": region}}, in_order, only_ids]),
        ("distances", [{"$geoNear": {"near": point(*position()), "distanceField": "r", **some(maxDistance=200000)}},
                       {"$limit": 8}, {"$project": {"_id": 0, "r": {"$round": ["$r", 1]}}}]),
    ])


def plain(value):
    if isinstance(value, (dict, list)):
        return [plain(part) for part in (value if isinstance(value, list) else map(list, value.items()))]
    return float(f"{round(value, 11):.11g}") + 0 if isinstance(value, float) else value


def compare(databases, rounds):
    counts, differences = collections.Counter(), []
    documents = [document(i) for i in range(60)]
    for db in databases:
        db.c.insert_many(documents)
        db.c.create_index([("at", "2dsphere")])
        db.c.create_index([("title", "text"), ("body", "text")], weights={"title": 3})
    databases[1].c.create_index("name", collation={"locale": "en", "strength": 2})
    databases[1].c.create_index("$**")
    for i in range(3 * rounds):
        kind, stages = ("expressions",
                        [{"$limit": 1}, {"$project": {"_id": 0, "r": expression()}}]) if i % 3 else read()
        options = {}
        if kind == "collations":
            options["collation"] = {"locale": pick("en en da de@collation=phonebook"), "strength": rng.randint(1, 3),
                                    **some(numericOrdering=True, alternate="shifted")}
        results = []
        for db in databases:
            try:
                results.append(repr(plain(list(db.c.aggregate(stages, **options)))))
            except OperationFailure:
                results.append("fails")
        counts[kind + (" that fail" if results[0] == "fails" else "")] += 1
        if results[0] != results[1]:
            start = max(next((k for k, (a, b) in enumerate(zip(*results)) if a != b), 0) - 60, 0)
            differences.append(f"{stages} {options}" + "".join(f"\n    {result[start:][:160]}" for result in results))
    print(*differences[:40], ", ".join(f"{count} {kind}" for kind, count in sorted(counts.items())), sep="\n")
    assert not differences, f"{len(differences)} results differ"


def main(binary, seed="1", rounds="1000"):
    rng.seed(int(seed))
    with replica_set(1) as [(port, _)], Cluster(binary) as cluster:
        theirs, ours = connect(port), connect(cluster.port)
        for check in CHECKS:
            check(theirs[check.__name__])
        compare([theirs.random, ours.random], int(rounds))


if __name__ == "__main__":
    main(*sys.argv[1:])
