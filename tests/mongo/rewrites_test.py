"""Every stage of a pipeline meets every rewrite, and the answer stays.

The right answer comes from running one stage at a time on `$documents`, where there is nothing to rewrite. The
conditions and sort keys are taken from what the stage reads and gives, so they hit each field that it writes. The test
reads the source, and fails if that has a stage without a sample here, or looks at the names of stages in a function
that is not listed here.
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import functools
import re
import sys
from pathlib import Path

import bson
from cluster import by_tier
from mongod import connect
from shared_cluster import shared_cluster

SHAPES = [1, [], [2, 1], {"b": 1}, [{"b": 2}, {"b": 1}], None]
DOCUMENTS = [{"_id": i, "k": i * 5 % 7, "n": i % 4, "a": SHAPES[i % 6]} for i in range(12)]
JOIN = {"from": "other", "localField": "n", "foreignField": "k"}
GRAPH = {"from": "other", "startWith": "$n", "connectFromField": "n", "connectToField": "k", "maxDepth": 1}
BY_ID = {"$sort": {"_id": 1}}


def writing_to(field):
    """Stages that put their result into a field which the user chooses."""
    return [{"$set": {field: "$n"}}, {"$addFields": {field: {"$subtract": [9, "$n"]}}},
            {"$project": {"n": 1, field: {"$add": ["$n", 1]}}}, {"$unwind": {"path": "$a", "includeArrayIndex": field}},
            {"$lookup": {**JOIN, "as": field}}, {"$graphLookup": {**GRAPH, "as": field}},
            {"$lookup": {"from": "other", "let": {"n": "$n"}, "as": field,
                         "pipeline": [{"$match": {"$expr": {"$lt": ["$k", "$$n"]}}}]}},
            {"$setWindowFields": {"sortBy": {"_id": 1}, "output": {field: {"$documentNumber": {}}}}}]


# A list is a stage with those that take its randomness away.
STAGES = [
    *(stage for field in ("new", "k", "k.deep") for stage in writing_to(field)),
    {"$match": {"n": {"$gt": 0}}}, {"$project": {"k": 0}}, {"$project": {"a": {"b": 1}, "n": 1}},
    {"$project": {"_id": 0, "k": 1}}, {"$project": {"_id": 1}}, {"$unset": "k"}, {"$unset": ["n", "a.b"]},
    {"$replaceRoot": {"newRoot": {"_id": "$k", "k": "$_id"}}}, {"$replaceWith": {"k": "$n", "n": "$k"}},
    {"$_internalApplyOplogUpdate": {"oplogUpdate": {"$v": 2, "diff": {"u": {"k": 3}, "d": {"n": False}}}}},
    {"$skip": 3}, {"$limit": 7}, {"$sort": {"n": -1}}, {"$unwind": "$a"},
    {"$unwind": {"path": "$a", "preserveNullAndEmptyArrays": True}}, {"$count": "k"}, {"$sortByCount": "$n"},
    {"$group": {"_id": "$n", "k": {"$sum": "$k"}}}, {"$group": {"_id": 1, "k": {"$sum": 2}}},
    {"$bucket": {"groupBy": "$k", "boundaries": [0, 2, 5], "default": 9, "output": {"n": {"$sum": 1}}}},
    {"$bucketAuto": {"groupBy": "$k", "buckets": 3, "output": {"n": {"$sum": 1}}}},
    {"$redact": {"$cond": [{"$or": [{"$eq": ["$b", 1]}, {"$eq": ["$n", 2]}]}, "$$PRUNE", "$$DESCEND"]}},
    {"$unionWith": "other"}, {"$facet": {"k": [{"$limit": 2}], "n": [{"$count": "all"}]}},
    [{"$sample": {"size": 1000}}, {"$sort": {"_id": 1, "joined._id": 1}}],
]
FIRST_STAGES = [
    [{"$documents": {"$literal": DOCUMENTS}}],
    [{"$geoNear": {"near": [0, 0], "distanceField": "k", "includeLocs": "n", "query": {"k": {"$gt": 0}}}}],
    [{"$collStats": {"count": {}}}, {"$unset": "localTime"}], [{"$indexStats": {}}],
    [{"$currentOp": {}}, {"$limit": 1}, {"$count": "k"}], [{"$listLocalSessions": {}}, {"$limit": 1}, {"$count": "k"}],
]
LAST_STAGES = [{"$out": "written"}, {"$merge": "written"}]


def paths_of(documents):
    """Each path, with the values that it has."""
    paths = {}
    for document in documents:
        for name, value in document.items():
            paths.setdefault(name, []).append(value)
            for inner in value if isinstance(value, list) else [value]:
                if isinstance(inner, dict) and inner:
                    paths.setdefault(f"{name}.{next(iter(inner))}", []).append(next(iter(inner.values())))
    return paths


def around(stage, *pattern):
    """The stage before, within and after the pattern."""
    return [[*pattern[:at], *stage, *pattern[at:]] for at in range(len(pattern) + 1)]


def early_conditions(stage, paths):
    for path, values in paths.items():
        equal = {path: {"$eq": values[-1]}}
        for condition in (equal, {path: {"$exists": True}}, {"$nor": [equal]}, {"$and": [equal, {"_id": {"$ne": 0}}]},
                          {"$expr": {"$eq": [f"${path}", {"$literal": values[-1]}]}}):
            yield [*stage, {"$match": condition}]


def early_pages(stage, paths):
    for path in paths:
        yield [*stage, {"$sort": {path: -1}}, {"$limit": 3}]
        yield [*stage, {"$sort": {path: 1}}, {"$skip": 2}, {"$limit": 3}]


def selecting_scan(stage, _):
    return around(stage, {"$match": {"k": {"$ne": 1}}}, {"$match": {"n": {"$ne": 1}}}, {"$sort": {"k": -1}},
                  {"$skip": 1}, {"$limit": 5})


def counting_scan(stage, _):
    return around(stage, {"$match": {"k": {"$gt": 1}}}, {"$group": {"_id": 1, "n": {"$sum": 1}}})


def bounded_sort(stage, _):
    """The first stage keeps the sort out of the scan."""
    return around(stage, {"$redact": "$$KEEP"}, {"$sort": {"k": -1}}, {"$skip": 1}, {"$limit": 3})


def unwound_lookup(stage, _):
    for unwind in "$joined", {"path": "$joined", "preserveNullAndEmptyArrays": True}:
        yield from around(stage, {"$lookup": {**JOIN, "as": "joined"}}, {"$unwind": unwind})


def unwound_result(stage, paths):
    return [[*stage, {"$unwind": {"path": f"${path}", "preserveNullAndEmptyArrays": keeps}}]
            for path in paths for keeps in (False, True)]


def early_end(stage, _):
    return around(stage, {"$redact": "$$KEEP"}, {"$limit": 4})


# Each rewrite, with the functions that make it. Those of views and of $lookup's pipeline are tried with all pipelines.
REWRITES = {
    early_conditions: "stage_keeps may_move has_late_selection pipeline_match_early run_lookup view_each",
    early_pages: "page_length page_may_move",
    selecting_scan: "take_selection",
    counting_scan: "is_counting_group aggregate_run",
    bounded_sort: "wanted_after",
    unwound_lookup: "unwinds_lookup",
    unwound_result: "pipeline_stream_new",
    early_end: "stream_feed",
}
# These only check a stage, or run it.
OTHER_FUNCTIONS = """
    bucket_auto_check bucket_group check_pipeline check_text_scores collection_statistics counting_group
    graph_lookup_check group_by group_fields later_stages may_replace_id mongo_aggregate_into output_check output_stage
    output_write pipeline_check_whole pipeline_refuse_stage refuse_place run_project run_replace run_window
    server_documents sink_at walk"""
FILES_WITHOUT_STAGES = "_test", "_fuzz", "update", "expression", "group", "window"  # $set is an operator too


def check_source():
    table = re.search(r"stage_kinds\[\] = \{(.*?)\};", Path("src/document/language/pipeline.c").read_text(), re.S)[1]
    macros = re.findall(r'#define (?:OPLOG_UPDATE_STAGE|SERVER_SOURCES) "(.*?)"', "".join(
        Path(path).read_text() for path in ("src/document/language/oplog_diff.h", "src/wire/mongo/mongo_read.c")))
    stages = set(re.findall(r"\$\w+", " ".join([table, *macros])))
    sampled = {next(iter(as_list(stage)[0])) for stage in STAGES + FIRST_STAGES + LAST_STAGES}
    assert stages == sampled, f"these stages have no sample, or are gone: {stages ^ sampled}"
    found = set()
    for path in [*Path("src/document").rglob("*.c"), *Path("src/wire/mongo").glob("*.c")]:
        for name, body in re.findall(r"^\w[^;{}=]*?(\w+)\([^;{}]*\)\s(\{ [^\n]*\}$|\{\n.*?^\})", path.read_text(),
                                     re.M | re.S):
            texts = re.findall(r'"((?:\$\w+ ?)+)"', body)
            if stages & set(" ".join(texts).split()) and not path.stem.endswith(FILES_WITHOUT_STAGES):
                found.add(name)
    listed = set(" ".join([*REWRITES.values(), OTHER_FUNCTIONS]).split())
    assert found == listed, f"does a rewrite lack its pipelines? These are new or gone: {sorted(found ^ listed)}"


def as_list(stage):
    return stage if isinstance(stage, list) else [stage]


def run(pipeline):
    first = next(iter(pipeline[0]))
    if first in ("$documents", "$listLocalSessions"):
        return list(db.aggregate(pipeline))
    return list({"$currentOp": client.admin, "$geoNear": db.places}.get(first, db.own).aggregate(pipeline))


@functools.cache
def run_alone(encoded):
    return run(bson.decode(encoded)["pipeline"])


def stage_by_stage(documents, stages):
    for stage in stages:
        documents = run_alone(bson.encode({"pipeline": [{"$documents": {"$literal": documents}}, stage]}))
    return documents


def in_lookup(pipeline):
    return run([{"$documents": [{}]}, {"$lookup": {"from": "own", "pipeline": pipeline, "as": "all"}}])[0]["all"]


def in_union(pipeline):
    return run([{"$documents": []}, {"$unionWith": {"coll": "own", "pipeline": pipeline}}])


def through_view(stage, pipeline):
    """The view is the stage."""
    return list(db.view.aggregate(pipeline[len(stage):])) if pipeline[:len(stage)] == stage else run(pipeline)


def pipelines_with(stage, before, after):
    paths = paths_of(before + after)
    return [(rewrite.__name__, pipeline) for rewrite in REWRITES for pipeline in rewrite(stage, paths)]


def differences():
    for stage in map(as_list, STAGES):
        db.view.drop()
        db.create_collection("view", viewOn="own", pipeline=stage)
        ways = [in_lookup, in_union, functools.partial(through_view, stage)]
        pipelines = pipelines_with(stage, DOCUMENTS, stage_by_stage(DOCUMENTS, stage))
        for number, (rewrite, pipeline) in enumerate(pipelines):
            wanted = stage_by_stage(DOCUMENTS, pipeline)
            for way in [run, *by_tier([ways[number % 3]], ways)]:
                if (got := way(pipeline)) != wanted:
                    yield f"{rewrite}, by {way}: {pipeline}\n  gives {got}\n  and not {wanted}"
    for stage in FIRST_STAGES:
        given = run(stage)
        assert given, stage
        for rewrite, pipeline in pipelines_with(stage, DOCUMENTS, given):
            if pipeline[:len(stage)] == stage and run(pipeline) != stage_by_stage(given, pipeline[len(stage):]):
                yield f"{rewrite}: {pipeline}"
    for stage in LAST_STAGES:
        for rewrite, pipeline in pipelines_with([stage], DOCUMENTS, []):
            if pipeline[-1] == stage:
                pipeline[-1:-1] = [{"$group": {"_id": 0, "all": {"$push": "$$ROOT"}}}]  # the ids may be alike
                db.written.drop()
                run(pipeline)
                if list(db.written.find()) != stage_by_stage(DOCUMENTS, pipeline[:-1]):
                    yield f"{rewrite}: {pipeline}"


def nothing_passes_a_sample():
    """A stage that came first would always find the same document. By chance that happens once in 12 ** 20 runs."""
    for later in [{"$match": {"_id": 0}}], [BY_ID, {"$limit": 1}]:
        assert any(run([{"$sample": {"size": 1}}, *later]) != DOCUMENTS[:1] for _ in range(20)), later


def a_result_replaces_what_is_on_its_path():
    for stage in writing_to("k.deep"):
        assert all("deep" in document["k"] for document in run([stage])), stage
    *_, joining, numbering = writing_to("a.b")
    assert all(isinstance(document["a"], dict) for document in run([joining]))
    assert [document["a"] for document in run([numbering])[:3]] == [{"b": 1}, [], [{"b": 3}, {"b": 3}]]


check_source()
with shared_cluster(sys.argv[1]) as cluster:
    client = connect(cluster.port)
    db = client.rewrites
    db.own.insert_many(DOCUMENTS)
    db.other.insert_many({"_id": 20 + i, "k": k, "n": i} for i, k in enumerate([1, 2, 2, 3, 5]))
    db.places.insert_many({**document, "at": [document["n"], document["_id"]]} for document in DOCUMENTS)
    db.places.create_index([("at", "2d")])
    failures = list(differences())
    print("\n".join(failures[:20]))
    assert not failures, len(failures)
    nothing_passes_a_sample()
    a_result_replaces_what_is_on_its_path()
