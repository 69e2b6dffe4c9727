/* mongo_message_fuzz.c - any message is parsed or refused, and its parts are safe to run as the query language.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/geo_query.h"
#include "document/language/language.h"
#include "document/language/oplog_diff.h"
#include "document/value/collation.h"
#include "document/value/key_size.h"
#include "document/value/spool.h"
#include "wire/mongo/mongo_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_result(struct doc_context *context, struct bson result)
{
    ASSERT(!doc_ok(context) || bson_check(result.data, 1000));
    doc_clear_error(context);
}

static void check_key_size(struct doc_context *context, struct bson value)
{
    struct bytes key = doc_key(context, value);
    ASSERT(!doc_ok(context) || !bson_check(value.data, BSON_DEPTH_MAX) ||
           key_size(doc_join(context, key, key), true) == key.n);
    ASSERT(key_size(value.data, true) <= value.data.n);
}

static void take_prefix(void *context, const struct filter *condition)
{
    if (condition->kind == FILTER_REGEX) filter_regex_prefix(context, condition);
}

static void run_language(struct doc_context *context, struct bson body)
{
    struct bson document = bson_get(body, "d");
    if (document.type != BSON_DOCUMENT) return;
    context->collation = collation_of(context, bson_get(body, "c"));
    check_key_size(context, document);
    check_result(context, oplog_diff_apply(context, bson_get(body, "o"), document));
    geo_cells(context, BSON_EMPTY, document, "at");
    doc_clear_error(context);
    const struct filter *filter = filter_parse(context, bson_get(body, "q"));
    if (doc_ok(context) && bson_get(body, "i").type == BSON_DOCUMENT)
        filter_bind_text(context, filter, bson_get(body, "i"));
    if (!doc_ok(context)) return;
    filter_match(context, filter, document);
    filter_each_conjunct(filter, take_prefix, context);

    const struct update *update = update_parse(context, bson_get(body, "u"), bson_get(body, "f"));
    if (doc_ok(context)) update_make_upsert(context, update, filter);
    check_result(context, doc_ok(context) ? update_apply(context, update, filter, document) : document);

    const struct projection *projection = projection_parse_find(context, bson_get(body, "p"), filter);
    check_result(context, doc_ok(context) ? projection_apply(context, projection, document) : document);

    struct spool *results = spool_new(context, 0);
    pipeline_check(context, bson_get(body, "a"));
    struct pipeline_stream *stream = pipeline_stream_new(context, bson_get(body, "a"), NULL, results);
    if (doc_ok(context) && pipeline_stream_add(stream, document)) pipeline_stream_add(stream, body);
    pipeline_stream_finish(stream);
    for (struct spool_entry entry; spool_peek(context, results, &entry); spool_pass(results))
        check_result(context, (struct bson){BSON_DOCUMENT, entry.value});
    spool_free(results);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct doc_context context = {0};
    struct mongo_message message;
    ASSERT(bson_check_structure(bytes_of(data, size), BSON_DEPTH_MAX) ||
           !bson_check(bytes_of(data, size), BSON_DEPTH_MAX));
    if (size >= MONGO_HEADER_BYTES && mongo_message_parse(&context, bytes_of(data, size), &message))
        run_language(&context, message.body);
    arena_deinit(&context.arena);
    return 0;
}
