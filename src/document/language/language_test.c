/* language_test.c - filters, updates, expressions and pipelines on documents in memory. It links without sql.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/mem.h"
#include "document/language/language.h"
#include "document/value/json.h"
#include "document/value/spool.h"

static struct doc_context context;
static struct sql_error error;
static struct sql_context values = {.arena = &context.arena, .error = &error, .extra_float_digits = 1};

/* JSON, with ' for ". As in any jsonb, shorter names come first. */
static struct bson parse(const char *text)
{
    struct value json;
    char *quoted = arena_strdup(&context.arena, text);
    for (char *quote; (quote = strchr(quoted, '\'')) != NULL;) *quote = '"';
    assert_true(value_from_text(&values, TYPE_JSONB, -1, bytes_str(quoted), &json));
    return document_from_jsonb(&context, value_view(json));
}

static const char *print(struct bson value)
{
    struct value text;
    assert_true(document_to_text(&values, value, &text));
    return arena_string(&context.arena, value_view(text));
}

static void expect(struct bson found, const char *expected)
{
    assert_string_equal(doc_ok(&context) ? print(found) : context.message, print(parse(expected)));
}

static void test_filters(void **state)
{
    static const struct {
        const char *query;
        bool matches;
    } cases[] = {
        {"{'n': 5.0}", true},
        {"{'n': '5'}", false},
        {"{'n': {'$lt': 'a'}}", false}, /* a comparison stays within one type */
        {"{'tags': 'b'}", true},
        {"{'tags': ['b', 'a']}", false},
        {"{'tags': {'$all': ['b', 'a']}}", true},
        {"{'tags': {'$regex': '^B', '$options': 'i'}}", true},
        {"{'absent': null}", true},
        {"{'absent': {'$exists': true}}", false},
        {"{'items.x': 1, 'items.y': 4}", true},
        {"{'items': {'$elemMatch': {'x': 1, 'y': 4}}}", false},
        {"{'$expr': {'$gt': ['$n', {'$size': '$tags'}]}}", true},
    };
    struct bson document = parse("{'n': 5, 'tags': ['a', 'b'], 'items': [{'x': 1, 'y': 2}, {'x': 3, 'y': 4}]}");
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        const struct filter *filter = filter_parse(&context, parse(cases[i].query));
        assert_true(doc_ok(&context));
        if (filter_match(&context, filter, document) != cases[i].matches) fail_msg("%s", cases[i].query);
    }
    filter_parse(&context, parse("{'n': {'$in': 5}}"));
    assert_int_equal(context.code, DOC_BAD_VALUE);
}

static struct bson update(const char *query, const char *change)
{
    const struct filter *filter = filter_parse(&context, parse(query));
    const struct update *parsed = update_parse(&context, parse(change), BSON_NONE);
    if (!doc_ok(&context)) return BSON_NONE;
    return update_apply(&context, parsed, filter, parse("{'_id': 1, 'n': 5, 'list': [3, 1, 2]}"));
}

static void test_updates(void **state)
{
    expect(update("{}", "{'$inc': {'n': 2}, '$set': {'a.b': true}}"),
           "{'_id': 1, 'n': 7, 'list': [3, 1, 2], 'a': {'b': true}}");
    expect(update("{'list': 1}", "{'$set': {'list.$': 9}}"), "{'_id': 1, 'n': 5, 'list': [3, 9, 2]}");
    expect(update("{}", "{'$push': {'list': {'$each': [0], '$sort': 1, '$slice': 3}}, '$unset': {'n': 1}}"),
           "{'_id': 1, 'list': [0, 1, 2]}");
    update("{}", "{'$inc': {'n': 1}, '$set': {'n': 1}}");
    assert_int_equal(context.code, DOC_CONFLICTING_UPDATE);
}

static void test_paths_that_share_their_beginning(void **state)
{
    expect(update("{}", "{'$inc': {'list.10': 1, 'list.9': 2, 'list.0': 1}, '$unset': {'list.1': 1, 'list.20': 1}}"),
           "{'_id': 1, 'n': 5, 'list': [4, null, 2, null, null, null, null, null, null, 2, 1]}");
    expect(update("{}", "{'$rename': {'n': 'a.n', 'list': 'a.b.c', 'absent': 'x.y'}, '$set': {'a.m': 1}}"),
           "{'_id': 1, 'a': {'b': {'c': [3, 1, 2]}, 'm': 1, 'n': 5}}");
    expect(update("{'list': 1}", "{'$inc': {'list.$': 1, 'list.0': 1}, '$unset': {'n.x': 1, 'y.z': 1}}"),
           "{'_id': 1, 'n': 5, 'list': [4, 2, 2]}");
    static const struct {
        const char *change;
        enum doc_code code;
    } failures[] = {
        {"{'$inc': {'list.$[]': 1, 'list.0': 1}}", DOC_CONFLICTING_UPDATE},
        {"{'$set': {'n.x.y': 1}}", DOC_PATH_NOT_VIABLE},
        {"{'$set': {'list.x': 1}}", DOC_PATH_NOT_VIABLE},
        {"{'$pop': {'n.x.y': 1}}", DOC_PATH_NOT_VIABLE},
        {"{'$rename': {'n.x': 'm'}}", DOC_PATH_NOT_VIABLE},
        {"{'$rename': {'list.0': 'm'}}", DOC_BAD_VALUE},
        {"{'$rename': {'n': 'list.x'}}", DOC_BAD_VALUE},
        {"{'$set': {'list.2000000': 1}}", DOC_BAD_VALUE},
    };
    for (size_t i = 0; i < ARRAY_COUNT(failures); i++) {
        update("{}", failures[i].change);
        if (context.code != failures[i].code) fail_msg("%s: %d", failures[i].change, context.code);
        doc_clear_error(&context);
    }
}

static size_t allocated_bytes;

static void *counting_alloc(size_t size)
{
    allocated_bytes += size;
    return malloc(size);
}

/* Its fields are called PREFIX0, PREFIX1 and so on. Without a value, each has the name that it is renamed to. */
static struct bson wide(const char *prefix, size_t count, struct bson value)
{
    struct doc_builder fields = doc_begin(&context, BSON_DOCUMENT);
    for (size_t i = 0; i < count; i++) {
        struct bson target = doc_string(&context, bytes_str(arena_printf(&context.arena, "renamed%zu", i)));
        doc_put(&fields, arena_printf(&context.arena, "%s%zu", prefix, i), value.type != BSON_MISSING ? value : target);
    }
    return doc_end(&fields);
}

/* A copy of the document for each path would take 100 KB. */
static void test_an_update_of_many_paths_copies_its_document_a_few_times(void **state)
{
    enum { PATHS = 4000, BYTES_FOR_A_PATH = 2000 };
    static const char *const cases[][2] = {{"$set", "f"},    {"$set", "new"},        {"$inc", "inner.f"},
                                           {"$unset", "f"},  {"$inc", "list.$[].f"}, {"$set", "list."},
                                           {"$rename", "f"}, {"$push", "inner.new"}};
    struct bson fields = wide("f", PATHS, doc_integer(&context, 1));
    struct bson document = doc_path_set(&context, fields, "inner", fields);
    document = doc_path_set(&context, document, "list", parse("[]"));
    document = doc_path_set(&context, document, "list.0", fields);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct bson operand = strcmp(cases[i][0], "$rename") == 0 ? BSON_NONE : doc_integer(&context, 2);
        struct bson change = doc_of(&context, cases[i][0], wide(cases[i][1], PATHS, operand));
        const struct update *parsed = update_parse(&context, change, BSON_NONE);
        allocated_bytes = 0;
        struct bson result = update_apply(&context, parsed, filter_parse(&context, BSON_EMPTY), document);
        assert_true(doc_ok(&context));
        assert_false(bytes_equal(result.data, document.data));
        assert_in_range(allocated_bytes, 1, PATHS * BYTES_FOR_A_PATH);
    }
}

static struct bson upsert(struct bson query, const char *change)
{
    return update_make_upsert(&context, update_parse(&context, parse(change), BSON_NONE),
                              filter_parse(&context, query));
}

static void test_an_upsert_takes_each_equality_once(void **state)
{
    enum { PATHS = 4000, BYTES_FOR_A_PATH = 2000 };
    struct bson many = wide("f", PATHS, doc_integer(&context, 1));
    allocated_bytes = 0;
    assert_int_equal(bson_count(upsert(many, "{'$set': {'z': 1}}")), PATHS + 1);
    assert_in_range(allocated_bytes, 1, PATHS * BYTES_FOR_A_PATH);
    struct bson twice = parse("{'_id': 1, 'a': 1, '$and': [{'a': 2}]}");
    expect(upsert(twice, "{'z': 1}"), "{'z': 1, '_id': 1}");
    upsert(twice, "{'$set': {'z': 1}}");
    assert_int_equal(context.code, DOC_NOT_SINGLE_VALUE);
}

static void test_a_projection_of_many_paths(void **state)
{
    struct bson few = wide("f", 50, doc_integer(&context, 1)), many = wide("f", 100, doc_integer(&context, 1));
    struct bson kept = projection_apply(&context, projection_parse(&context, few, PROJECT_STAGE), many);
    assert_true(bytes_equal(kept.data, few.data));
    struct bson added = projection_apply(&context, projection_parse(&context, many, PROJECT_ADD_FIELDS), few);
    assert_true(bytes_equal(added.data, many.data));
}

static bool collect(void *array, struct bson document)
{
    doc_append(array, document);
    return true;
}

static struct bson aggregate(const char *pipeline)
{
    struct bson stages = parse(pipeline);
    struct doc_list input = doc_list_of(&context, parse("[{'k': 'b', 'v': [1, 2]}, {'k': 'a', 'v': [10]},"
                                                        " {'k': 'b', 'v': [4]}, {'k': 'a', 'v': []}]"));
    pipeline_check(&context, stages);
    if (!doc_ok(&context)) return BSON_NONE;
    struct spool *results = spool_new(&context, 0);
    struct pipeline_stream *stream = pipeline_stream_new(&context, stages, NULL, results);
    for (size_t i = 0; i < input.count && pipeline_stream_add(stream, input.entries[i].value); i++) continue;
    pipeline_stream_finish(stream);
    struct doc_builder array = doc_begin(&context, BSON_ARRAY);
    spool_drain(&context, results, collect, &array);
    return doc_end(&array);
}

static void test_pipelines(void **state)
{
    expect(aggregate("[{'$unwind': '$v'}, {'$group': {'_id': '$k', 'sum': {'$sum': '$v'}}}, {'$sort': {'sum': -1}}]"),
           "[{'_id': 'a', 'sum': 10}, {'_id': 'b', 'sum': 7}]");
    expect(aggregate("[{'$sort': {'k': 1}}, {'$limit': 3}, {'$project': {'n': {'$size': '$v'}}}]"),
           "[{'n': 1}, {'n': 0}, {'n': 2}]");
    aggregate("[{'$shuffle': {}}]");
    assert_int_equal(context.code, DOC_UNKNOWN_STAGE);
}

static int clear(void **state)
{
    doc_clear_error(&context);
    arena_deinit(&context.arena);
    return 0;
}

int main(void)
{
    static const struct mem_hooks counting = {counting_alloc, realloc, free};
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_filters, clear),
        cmocka_unit_test_teardown(test_updates, clear),
        cmocka_unit_test_teardown(test_paths_that_share_their_beginning, clear),
        cmocka_unit_test_teardown(test_an_update_of_many_paths_copies_its_document_a_few_times, clear),
        cmocka_unit_test_teardown(test_an_upsert_takes_each_equality_once, clear),
        cmocka_unit_test_teardown(test_a_projection_of_many_paths, clear),
        cmocka_unit_test_teardown(test_pipelines, clear),
    };
    mem_hooks_set(&counting);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
