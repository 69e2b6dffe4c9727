/* aggregate_output.c - the stages $out and $merge. They write in the transaction that has read, so all is written or nothing.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/aggregate.h"
#include "document/keys_ahead.h"
#include "document/lost_collections.h"
#include "document/replacements.h"
#include "document/value/collation.h"
#include "document/value/spool.h"

enum { MERGED_PAGE_BYTES = 1 << 20 };

static const char *mode_of(struct bson merge, const char *name, const char *usual)
{
    return bson_get(merge, name).type != BSON_MISSING ? bson_text(bson_get(merge, name)) : usual;
}

void output_check(struct doc_context *context, struct bson stage, const char **database, const char **out_name)
{
    struct bson target = bson_first(stage).value, merge = bson_get(stage, "$merge"),
                change = bson_get(merge, "whenMatched");
    if (bson_count(stage) != 1)
        doc_fail(context, DOC_BAD_VALUE, "%s must be its stage's only field", bson_first(stage).name);
    if (merge.type == BSON_DOCUMENT) {
        doc_check_fields(context, merge, "$merge", "into on let whenMatched whenNotMatched");
        target = bson_get(merge, "into");
        expression_check(context, bson_get(merge, "let"));
        if (change.type == BSON_ARRAY) update_parse(context, change, BSON_NONE);
        if ((change.type != BSON_ARRAY &&
             !doc_name_in(mode_of(merge, "whenMatched", "merge"), "replace keepExisting merge fail")) ||
            !doc_name_in(mode_of(merge, "whenNotMatched", "insert"), "insert discard fail"))
            doc_fail(context, DOC_BAD_VALUE, "whenMatched or whenNotMatched of $merge has an unknown mode");
    }
    if (target.type == BSON_DOCUMENT && doc_check_fields(context, target, "a target", "db coll")) {
        if (bson_get(target, "db").type != BSON_MISSING) *database = bson_text(bson_get(target, "db"));
        target = bson_get(target, "coll");
    }
    doc_expect(context, target, BSON_STRING, "the collection of $out or $merge");
    *out_name = bson_text(target);
}

struct output {
    struct collection *target;
    struct bson merge; /* missing for $out */
    struct doc_list on;
    const struct update *update; /* if whenMatched is a pipeline */
};

/* Only a unique index makes sure that a document matches at most one. */
static struct doc_list merge_fields(struct collection *target, struct bson on)
{
    struct doc_context *context = target->context;
    struct doc_list fields = on.type == BSON_ARRAY ? doc_list_of(context, on) : (struct doc_list){0};
    if (on.type != BSON_ARRAY)
        doc_list_add(context, &fields, on.type != BSON_MISSING ? on : doc_string(context, BYTES_LIT("_id")));
    fields = doc_set_of(context, fields);
    for (size_t i = 0; i < target->index_count; i++) {
        const struct collection_index *index = &target->indexes[i];
        bool fits = (i == 0 || (index->unique && index->partial == NULL &&
                                collation_equal(index->collation, &context->collation))) &&
                    bson_count(index->pattern) == fields.count;
        for (size_t k = 0; fits && k < fields.count; k++)
            fits = bson_get(index->pattern, bson_text(fields.entries[k].value)).type != BSON_MISSING;
        if (fits) return fields;
    }
    doc_fail(context, DOC_BAD_VALUE, "Cannot find index to verify that join fields will be unique");
    return fields;
}

static struct bson find_match(const struct output *output, struct bson document)
{
    struct doc_context *context = output->target->context;
    struct doc_builder query = doc_begin(context, BSON_DOCUMENT);
    for (size_t i = 0; i < output->on.count; i++) {
        const char *path = bson_text(output->on.entries[i].value);
        struct bson value = doc_path_get(document, path);
        if (value.type == BSON_MISSING && strcmp(path, "_id") == 0) return BSON_NONE; /* it will get a new one */
        if (value.type == BSON_ARRAY || (bson_is_nullish(value) && strcmp(path, "_id") != 0))
            doc_fail(context, DOC_BAD_VALUE, "the field '%s' of $merge can't be missing, null or an array", path);
        doc_put(&query, path, doc_of(context, "$eq", value));
    }
    struct doc_list found = collection_find(
        output->target, (struct selection){filter_parse(context, doc_end(&query)), .limit = 1, .locks = true});
    return found.count != 0 ? found.entries[0].value : BSON_NONE;
}

static struct bson merged(const struct output *output, struct bson old, struct bson document)
{
    struct doc_context *context = output->target->context;
    const struct variable *outer = context->variables;
    struct doc_list both = {0};
    if (output->update != NULL) {
        context->variables = expression_bind(context, bson_get(output->merge, "let"), document,
                                             &(struct variable){"new", document, outer});
        document = update_apply(context, output->update, filter_parse(context, BSON_NONE), old);
        context->variables = outer;
        return document;
    }
    bool replaces = strcmp(mode_of(output->merge, "whenMatched", "merge"), "replace") == 0;
    doc_list_add(context, &both, replaces ? doc_of(context, "_id", bson_get(old, "_id")) : old);
    doc_list_add(context, &both, document);
    document = expression_accumulate(context, "$mergeObjects", both);
    if (bson_compare(bson_get(old, "_id"), bson_get(document, "_id")) != 0)
        doc_fail(context, DOC_IMMUTABLE_FIELD, "$merge would modify the immutable field '_id'");
    return document;
}

static void fail_matched(const struct output *output, struct bson document)
{
    struct doc_context *context = output->target->context;
    struct doc_builder pattern = doc_begin(context, BSON_DOCUMENT), values = doc_begin(context, BSON_DOCUMENT);
    for (size_t i = 0; i < output->on.count; i++) {
        const char *path = bson_text(output->on.entries[i].value);
        doc_put_integer(&pattern, path, 1);
        doc_put(&values, path, doc_path_get(document, path));
    }
    doc_fail(context, DOC_DUPLICATE_KEY, "E11000 duplicate key error: $merge found a matching document");
    context->duplicate_pattern = doc_end(&pattern);
    context->duplicate_value = doc_end(&values);
}

static void merge_document(const struct output *output, struct bson document)
{
    struct doc_context *context = output->target->context;
    struct bson old = find_match(output, document);
    const char *mode = old.type != BSON_MISSING ? mode_of(output->merge, "whenMatched", "merge")
                                                : mode_of(output->merge, "whenNotMatched", "insert");
    if (strcmp(mode, "fail") == 0 && old.type != BSON_MISSING) fail_matched(output, document);
    else if (strcmp(mode, "fail") == 0)
        doc_fail(context, DOC_NO_MERGE_MATCH, "$merge could not find a matching document");
    if (!doc_ok(context) || doc_name_in(mode, "keepExisting discard")) return;
    document = collection_prepare(context, old.type != BSON_MISSING ? merged(output, old, document) : document);
    if (bytes_equal(old.data, document.data)) return;
    collection_write(output->target, old, document, false);
    if (strcmp(mode, "replace") == 0) replacement_mark(output->target, document);
}

static bool write_document(void *ctx, struct bson document)
{
    const struct output *output = ctx;
    struct doc_context *context = output->target->context;
    struct arena_mark mark = arena_mark(&context->arena);
    document = doc_copy(context, document); /* an error may point into it */
    if (output->merge.type != BSON_MISSING) merge_document(output, document);
    else collection_write(output->target, BSON_NONE, collection_prepare(context, document), true);
    if (doc_ok(context)) arena_release(&context->arena, mark);
    return doc_ok(context);
}

static void merge_next_page(struct output *output, struct spool *results)
{
    struct doc_context *context = output->target->context, memory = {0}; /* only its arena is used */
    struct doc_list page = {0};
    struct keys_ahead ahead = {0};
    for (struct spool_entry entry; page.count < KEYS_AHEAD_DOCUMENTS && memory.arena.bytes < MERGED_PAGE_BYTES &&
                                   spool_peek(context, results, &entry);
         spool_pass(results)) {
        struct bson document = doc_copy(&memory, (struct bson){BSON_DOCUMENT, entry.value});
        doc_list_add(&memory, &page, document);
        keys_ahead_want_id(&ahead, output->target, bson_get(document, "_id"));
    }
    keys_ahead_read(&ahead, output->target);
    output->target->ahead = &ahead;
    for (size_t i = 0; i < page.count && doc_poll(context); i++) write_document(output, page.entries[i].value);
    output->target->ahead = NULL;
    keys_ahead_deinit(&ahead);
    arena_deinit(&memory.arena);
}

void output_write(struct collection *target, struct bson stage, struct spool *results, struct doc_list *garbage)
{
    struct doc_context *context = target->context;
    struct output output = {target, bson_get(stage, "$merge")};
    struct bson change = bson_get(output.merge, "whenMatched");
    collection_require_stored(target);
    if (output.merge.type == BSON_MISSING && target->is_capped)
        doc_fail(context, DOC_BAD_VALUE, "$out can't replace a capped collection");
    if (output.merge.type == BSON_MISSING && target->exists) {
        lost_collection_note(target, "$out");
        collection_truncate(target, garbage);
    }
    collection_create(target);
    if (output.merge.type != BSON_MISSING) output.on = merge_fields(target, bson_get(output.merge, "on"));
    if (change.type == BSON_ARRAY) output.update = update_parse(context, change, BSON_NONE);
    bool merges_by_id = output.on.count == 1 && strcmp(bson_text(output.on.entries[0].value), "_id") == 0;
    for (struct spool_entry next; merges_by_id && doc_ok(context) && spool_peek(context, results, &next);)
        merge_next_page(&output, results);
    spool_drain(context, results, write_document, &output);
}
