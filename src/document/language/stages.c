/* stages.c - $graphLookup, $redact, $bucket and $bucketAuto.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/stages.h"

#include "base/hash.h"
#include "base/map.h"
#include "document/language/group.h"
#include "document/value/spool.h"

struct bson stage_set_field(struct doc_context *context, struct bson document, const char *path, struct bson value)
{
    if (path == NULL || !doc_poll(context)) return value;
    if (document.type != BSON_DOCUMENT) document = BSON_EMPTY;
    const char *name = arena_string(&context->arena, doc_path_head(path));
    return doc_path_set(context, document, name,
                        stage_set_field(context, bson_get(document, name), doc_path_tail(path), value));
}

/* ---- $graphLookup ---- */

void graph_lookup_check(struct doc_context *context, struct bson operand)
{
    static const char *const paths[] = {"connectFromField", "connectToField", "as"};
    doc_check_fields(context, operand, "$graphLookup",
                     "from startWith connectFromField connectToField as maxDepth depthField restrictSearchWithMatch");
    if (*bson_text(bson_get(operand, "from")) == 0 || bson_get(operand, "startWith").type == BSON_MISSING)
        doc_fail(context, DOC_FAILED_TO_PARSE,
                 "$graphLookup needs from, startWith, connectFromField, connectToField and as");
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) doc_check_path(context, bson_text(bson_get(operand, paths[i])));
    if (bson_get(operand, "depthField").type != BSON_MISSING)
        doc_check_path(context, bson_text(bson_get(operand, "depthField")));
    expression_check(context, bson_get(operand, "startWith"));
    doc_size(context, bson_get(operand, "maxDepth"), "maxDepth");
    filter_parse(context, bson_get(operand, "restrictSearchWithMatch"));
}

/* The documents that have been reached. Their memory is apart, since a scan may release the context's between visits. */
struct graph_search {
    struct doc_context *context, memory;
    struct map by_id; /* each value points at a struct bson */
    struct doc_list reached;
};

static bool reach(void *ctx, struct bson document)
{
    struct graph_search *search = ctx;
    struct bson id = bson_get(document, "_id");
    if (id.type == BSON_MISSING) id = document;
    uint64_t slot = hash64(id.data, id.type);
    for (const struct bson *known; (known = map_get(&search->by_id, slot)) != NULL; slot++)
        if (known->type == id.type && bytes_equal(known->data, id.data)) return true;
    id = doc_copy(&search->memory, id);
    map_set(&search->by_id, slot, arena_copy(&search->memory.arena, &id, sizeof id));
    doc_list_add(&search->memory, &search->reached, doc_copy(&search->memory, document));
    return search->memory.arena.bytes <= 2 * (size_t)DOC_BUILT_BYTES_MAX ||
           doc_fail(search->context, DOC_MEMORY_EXCEEDED, "$graphLookup reaches more than %d bytes",
                    DOC_BUILT_BYTES_MAX);
}

static void put_spread(struct doc_builder *array, struct bson value)
{
    if (value.type == BSON_ARRAY) doc_put_all(array, value);
    else doc_append(array, value);
}

/* Breadth first, with one query for each depth. */
struct bson graph_lookup(struct doc_context *context, const struct pipeline_source *source, struct bson operand,
                         struct bson document)
{
    struct graph_search search = {context};
    struct bson most = bson_get(operand, "maxDepth");
    const char *depth_path = bson_text(bson_get(operand, "depthField"));
    struct doc_builder frontier = doc_begin(context, BSON_ARRAY), found = doc_begin(context, BSON_ARRAY);
    put_spread(&frontier, bson_or_null(expression_run(context, bson_get(operand, "startWith"), document, NULL)));
    for (int64_t depth = 0;
         frontier.count != 0 && (bson_is_nullish(most) || depth <= bson_number(most)) && doc_poll(context); depth++) {
        size_t known = search.reached.count;
        struct arena_mark mark = arena_mark(&context->arena);
        struct filter *filter = filter_parse(context, bson_get(operand, "restrictSearchWithMatch"));
        filter_add_among(context, filter, bson_text(bson_get(operand, "connectToField")), doc_end(&frontier));
        source->each(source->ctx, bson_text(bson_get(operand, "from")), filter, reach, &search);
        arena_release(&context->arena, mark);
        frontier = doc_begin(context, BSON_ARRAY);
        for (; known < search.reached.count && doc_poll(context); known++) {
            struct bson next = search.reached.entries[known].value;
            struct doc_list links = doc_path_values(context, next, bson_text(bson_get(operand, "connectFromField")));
            for (size_t i = 0; i < links.count; i++) put_spread(&frontier, links.entries[i].value);
            doc_append(&found, *depth_path != 0
                                   ? stage_set_field(context, next, depth_path, doc_wide(context, BSON_INT64, depth))
                                   : next);
        }
    }
    map_deinit(&search.by_id);
    arena_deinit(&search.memory.arena);
    return stage_set_field(context, document, bson_text(bson_get(operand, "as")), doc_end(&found));
}

/* ---- $redact ---- */

static struct bson redact_value(struct doc_context *context, struct bson expression, struct bson value,
                                const struct variable *variables)
{
    if (!bson_is_container(value)) return value;
    if (value.type == BSON_DOCUMENT) {
        const char *verdict = bson_text(expression_run(context, expression, value, variables));
        if (!doc_name_in(verdict, "keep prune descend"))
            doc_fail(context, DOC_BAD_VALUE, "the expression of $redact must give $$KEEP, $$PRUNE or $$DESCEND");
        if (*verdict != 'd') return *verdict == 'k' ? value : BSON_NONE;
    }
    struct doc_builder kept = doc_begin(context, value.type);
    for (struct bson_field field = bson_fields(value); bson_next(&field) && doc_poll(context);)
        doc_put(&kept, field.name, redact_value(context, expression, field.value, variables));
    return doc_end(&kept);
}

struct bson redact(struct doc_context *context, struct bson expression, struct bson document)
{
    struct variable root = {"ROOT", document, context->variables};
    struct variable keep = {"KEEP", doc_string(context, BYTES_LIT("keep")), &root};
    struct variable prune = {"PRUNE", doc_string(context, BYTES_LIT("prune")), &keep};
    return redact_value(context, expression, document,
                        &(struct variable){"DESCEND", doc_string(context, BYTES_LIT("descend")), &prune});
}

/* ---- buckets ---- */

static struct bson pair_of(struct doc_context *context, const char *name, struct bson first, struct bson second)
{
    struct doc_builder pair = doc_begin(context, BSON_ARRAY);
    doc_put(&pair, "", first);
    doc_put(&pair, "", second);
    return doc_of(context, name, doc_end(&pair));
}

static struct bson group_by(struct doc_context *context, struct bson id, struct bson operand)
{
    struct doc_builder group = doc_begin(context, BSON_DOCUMENT);
    struct bson output = bson_get(operand, "output"), by = bson_get(operand, "groupBy");
    if (*bson_text(by) != '$' && by.type != BSON_DOCUMENT)
        doc_fail(context, DOC_BAD_VALUE, "groupBy must be a path or an expression");
    doc_put(&group, "_id", id);
    if (output.type == BSON_MISSING) doc_put(&group, "count", doc_of(context, "$count", BSON_EMPTY));
    else if (doc_expect(context, output, BSON_DOCUMENT, "output")) doc_put_all(&group, output);
    return doc_end(&group);
}

struct bson bucket_group(struct doc_context *context, struct bson operand)
{
    struct bson boundaries = bson_get(operand, "boundaries"), other = bson_get(operand, "default");
    struct bson value = doc_string(context, BYTES_LIT("$$value")), first = bson_first(boundaries).value, low = first;
    struct doc_builder branches = doc_begin(context, BSON_ARRAY), choice = doc_begin(context, BSON_DOCUMENT);
    doc_check_fields(context, operand, "$bucket", "groupBy boundaries default output");
    for (struct bson_field high = bson_first(boundaries); bson_next(&high) && doc_poll(context); low = high.value) {
        struct doc_builder branch = doc_begin(context, BSON_DOCUMENT);
        if (bson_rank(low) != bson_rank(high.value) || doc_compare(context, low, high.value) >= 0)
            doc_fail(context, DOC_BAD_VALUE, "the boundaries of $bucket must have one type, and ascend");
        doc_put(&branch, "case",
                pair_of(context, "$and", pair_of(context, "$gte", value, doc_of(context, "$literal", low)),
                        pair_of(context, "$lt", value, doc_of(context, "$literal", high.value))));
        doc_put(&branch, "then", doc_of(context, "$literal", low));
        doc_append(&branches, doc_end(&branch));
    }
    if (boundaries.type != BSON_ARRAY || branches.count == 0)
        doc_fail(context, DOC_BAD_VALUE, "$bucket needs at least 2 boundaries");
    if (other.type != BSON_MISSING && doc_compare(context, other, first) >= 0 && doc_compare(context, other, low) < 0)
        doc_fail(context, DOC_BAD_VALUE, "the default of $bucket must lie outside its boundaries");
    doc_put(&choice, "branches", doc_end(&branches));
    if (other.type != BSON_MISSING) doc_put(&choice, "default", doc_of(context, "$literal", other));
    struct doc_builder let = doc_begin(context, BSON_DOCUMENT);
    doc_put(&let, "vars", doc_of(context, "value", bson_get(operand, "groupBy")));
    doc_put(&let, "in", doc_of(context, "$switch", doc_end(&choice)));
    return group_by(context, doc_of(context, "$let", doc_end(&let)), operand);
}

void bucket_auto_check(struct doc_context *context, struct bson operand)
{
    doc_check_fields(context, operand, "$bucketAuto", "groupBy buckets output");
    if (doc_size(context, bson_get(operand, "buckets"), "buckets") == 0)
        doc_fail(context, DOC_BAD_VALUE, "$bucketAuto needs at least one bucket");
    grouping_finish(grouping_new(context, group_by(context, bson_get(operand, "groupBy"), operand)), NULL, NULL);
}

static struct bson bucket_value(struct doc_context *context, struct bson operand, struct bytes document)
{
    return bson_or_null(
        expression_run(context, bson_get(operand, "groupBy"), (struct bson){BSON_DOCUMENT, document}, NULL));
}

struct bytes bucket_auto_key(struct doc_context *context, struct bson operand, struct bson document)
{
    return doc_key(context, bucket_value(context, operand, document.data));
}

struct bucket {
    struct doc_context *context;
    struct bson bounds;
    bool (*visit)(void *ctx, struct bson document);
    void *ctx;
    bool going;
};

static bool give_bucket(void *ctx, struct bson group)
{
    struct bucket *bucket = ctx;
    return bucket->going = bucket->visit(bucket->ctx, doc_path_set(bucket->context, group, "_id", bucket->bounds));
}

/* A bucket takes its share of the documents, and then those that equal its last. It ends where the next one begins. */
void bucket_auto_drain(struct doc_context *context, struct bson operand, struct spool *input, size_t count,
                       bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    size_t left = MAX(doc_size(context, bson_get(operand, "buckets"), "buckets"), 1),
           share = MAX((count + left / 2) / left, 1);
    struct bson fields = group_by(context, BSON_NULL_VALUE, operand);
    struct bucket bucket = {context, .visit = visit, .ctx = ctx, .going = true};
    struct buf last_key = {0}, last = {0};
    for (struct spool_entry entry; bucket.going && spool_peek(context, input, &entry); left--) {
        struct arena_mark mark = arena_mark(&context->arena);
        struct doc_builder bounds = doc_begin(context, BSON_DOCUMENT);
        struct grouping *grouping = grouping_new(context, fields);
        doc_put(&bounds, "min", bucket_value(context, operand, entry.value));
        bool has_more = true;
        for (size_t taken = 0; has_more && (left == 1 || taken < share || bytes_equal(entry.key, buf_view(&last_key)));
             taken++) {
            grouping_add(grouping, (struct bson){BSON_DOCUMENT, entry.value});
            buf_clear(&last_key);
            buf_put_bytes(&last_key, entry.key);
            buf_clear(&last);
            buf_put_bytes(&last, entry.value);
            spool_pass(input);
            has_more = spool_peek(context, input, &entry);
        }
        doc_put(&bounds, "max", bucket_value(context, operand, has_more ? entry.value : buf_view(&last)));
        bucket.bounds = doc_end(&bounds);
        grouping_finish(grouping, give_bucket, &bucket);
        arena_release(&context->arena, mark);
    }
    buf_deinit(&last_key);
    buf_deinit(&last);
    spool_free(input);
}
