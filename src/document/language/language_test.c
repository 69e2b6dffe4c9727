/* language_test.c - filters, updates, expressions and pipelines on documents in memory. It links without sql.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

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
    const struct CMUnitTest tests[] = {cmocka_unit_test_teardown(test_filters, clear),
                                       cmocka_unit_test_teardown(test_updates, clear),
                                       cmocka_unit_test_teardown(test_pipelines, clear)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
