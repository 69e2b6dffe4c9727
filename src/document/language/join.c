/* join.c - see join.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/join.h"

#include "document/value/spool.h"

enum { VALUES_MAX = 1 << 16 };

struct join {
    struct doc_context *context;
    const char *foreign;
    struct doc_list wanted; /* sorted by the keys of the local values; each value is the position of its document */
    size_t count;           /* of the other collection's documents so far */
    size_t *last_match;     /* for each position, that count when it last had a match */
    struct spool *matches;  /* by position, big-endian */
};

struct bson join_values(struct doc_context *context, struct bson document, const char *path)
{
    struct doc_list values = doc_path_values(context, document, path);
    struct doc_builder array = doc_begin(context, BSON_ARRAY);
    for (size_t i = 0; i < values.count; i++) {
        struct bson value = values.entries[i].value;
        if (value.type != BSON_ARRAY) doc_put(&array, "", value);
        else
            for (struct bson_field element = bson_fields(value); bson_next(&element);)
                doc_put(&array, "", element.value);
    }
    if (array.count == 0) doc_put(&array, "", BSON_NULL_VALUE);
    return doc_end(&array);
}

static void match_value(struct join *join, struct bson document, struct bson value)
{
    const struct doc_entry *wanted = join->wanted.entries;
    struct bytes key = doc_key(join->context, bson_is_nullish(value) ? BSON_NULL_VALUE : value);
    size_t at = 0;
    for (size_t end = join->wanted.count; at < end;) {
        size_t middle = at + (end - at) / 2;
        if (bytes_compare(wanted[middle].key, key) < 0) at = middle + 1;
        else end = middle;
    }
    for (; at < join->wanted.count && bytes_equal(wanted[at].key, key) && doc_poll(join->context); at++) {
        size_t position = (size_t)bson_number(wanted[at].value);
        uint8_t place[8];
        if (join->last_match[position] == join->count) continue;
        join->last_match[position] = join->count;
        put_be64(place, position);
        spool_add(join->context, join->matches, bytes_of(place, sizeof place), document.data);
    }
}

/* It looks at the values that $in tests. */
static bool match_document(void *ctx, struct bson document)
{
    struct join *join = ctx;
    struct doc_context *context = join->context;
    struct arena_mark mark = arena_mark(&context->arena);
    struct doc_list values = doc_path_values(context, document, join->foreign);
    join->count++;
    for (size_t i = 0; i < values.count && doc_poll(context); i++) {
        struct bson value = values.entries[i].value;
        match_value(join, document, value);
        if (value.type != BSON_ARRAY || values.entries[i].is_element) continue;
        for (struct bson_field element = bson_fields(value); bson_next(&element) && doc_poll(context);)
            match_value(join, document, element.value);
    }
    arena_release(&context->arena, mark);
    return doc_ok(context);
}

struct spool *join_all(struct doc_context *context, const struct pipeline_source *source, const char *from,
                       const char *local, const char *foreign, struct doc_list documents)
{
    struct arena_mark mark = arena_mark(&context->arena);
    struct join join = {context, foreign, .last_match = ARENA_ARRAY(&context->arena, size_t, documents.count)};
    struct doc_builder all = doc_begin(context, BSON_ARRAY);
    for (size_t i = 0; i < documents.count && doc_poll(context); i++) {
        struct bson position = doc_integer(context, (int64_t)i);
        struct bson values = join_values(context, documents.entries[i].value, local);
        join.last_match[i] = 0;
        for (struct bson_field element = bson_fields(values); bson_next(&element) && doc_poll(context);) {
            if (all.count == VALUES_MAX) {
                arena_release(&context->arena, mark);
                return NULL;
            }
            doc_append(&all, element.value);
            doc_list_add(context, &join.wanted, position)->key = doc_key(context, element.value);
        }
    }
    doc_list_sort(&join.wanted);
    struct filter *filter = filter_parse(context, BSON_NONE);
    filter_add_among(context, filter, foreign, doc_end(&all));
    join.matches = spool_new(context, 0);
    source->each(source->ctx, from, filter, match_document, &join);
    arena_release(&context->arena, mark);
    return join.matches;
}

void join_take(struct doc_context *context, struct spool *all, size_t position, struct spool *matches)
{
    for (struct spool_entry entry;
         doc_poll(context) && spool_peek(context, all, &entry) && get_be64(entry.key.p) == position; spool_pass(all))
        spool_add(context, matches, (struct bytes){0}, entry.value);
}
