/* keys_ahead.c - see keys_ahead.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/keys_ahead.h"

#include <math.h>

#include "base/buf_array.h"
#include "base/hash.h"
#include "document/collection_internal.h"
#include "document/value/collation.h"

enum { KEYS_MAX = 1024, VALUE_BYTES_MAX = 64 << 10 };

struct key_ahead {
    struct bytes key;
    struct data_value value;
};

static struct bytes keep(struct keys_ahead *ahead, struct bytes bytes)
{
    return bytes.n != 0 ? bytes_of(arena_copy(&ahead->memory, bytes.p, bytes.n), bytes.n) : BYTES_LIT("");
}

static void want(struct keys_ahead *ahead, struct bytes key)
{
    if (key.n > INDEX_KEY_BYTES_MAX || BUF_COUNT(ahead->wanted, struct bytes) == KEYS_MAX) return;
    key = keep(ahead, key);
    buf_put(&ahead->wanted, &key, sizeof key);
}

/* A capped collection locks its totals first. */
static bool suits(const struct collection *collection)
{
    return collection->exists && !collection->is_view && !collection->is_capped && doc_ok(collection->context);
}

static void pass_over_error(struct doc_context *context, struct arena_mark mark)
{
    if (context->status == ST_OK) doc_clear_error(context);
    arena_release(&context->arena, mark);
}

void keys_ahead_want_id(struct keys_ahead *ahead, struct collection *collection, struct bson id)
{
    struct doc_context *context = collection->context;
    if (!suits(collection) || id.type == BSON_MISSING || id.data.n > INDEX_KEY_BYTES_MAX) return;
    struct arena_mark mark = arena_mark(&context->arena);
    want(ahead, stored_key(context, collection->indexes, INDEX_ENTRIES, index_key(context, collection->indexes, id)));
    pass_over_error(context, mark);
}

void keys_ahead_want_unique(struct keys_ahead *ahead, struct collection *collection, struct bson document)
{
    struct doc_context *context = collection->context;
    if (!suits(collection) || document.type != BSON_DOCUMENT) return;
    keys_ahead_want_id(ahead, collection, bson_get(document, "_id"));
    struct arena_mark mark = arena_mark(&context->arena);
    for (size_t i = 1; i < collection->index_count; i++) {
        if (!collection->indexes[i].unique) continue;
        struct entry_list entries = collection_entries(context, &collection->indexes[i], document, BYTES_LIT(""));
        for (size_t k = 0; k < entries.count; k++) want(ahead, entries.items[k].key);
    }
    pass_over_error(context, mark);
}

/* As a condition, such a value matches only the documents that have its key in an index. */
static bool is_plain_value(struct bson value)
{
    return bson_is_integer(value) || value.type == BSON_STRING || value.type == BSON_OBJECT_ID ||
           value.type == BSON_DATE || value.type == BSON_BINARY ||
           (value.type == BSON_DOUBLE && !isnan(bson_number(value)));
}

static bool gives_all_fields(const struct collection_index *index, struct bson query)
{
    if (!index->unique || index->type != INDEX_ORDINARY || index->keys != KEYS_EXACT || index->hidden ||
        index->partial != NULL || !collation_is_simple(index->collation))
        return false;
    for (struct bson_field field = bson_fields(index->pattern); bson_next(&field);)
        if (doc_path_tail(field.name) != NULL || !is_plain_value(bson_get(query, field.name))) return false;
    return true;
}

/* The entry that any match of the query has in a unique index; empty if there is no such index. */
static struct bytes entry_of_match(struct collection *collection, struct bson query)
{
    struct doc_context *context = collection->context;
    if (!suits(collection) || collection->hint != NULL || !collation_is_simple(&context->collation))
        return (struct bytes){0};
    for (size_t i = 1; i < collection->index_count; i++) {
        if (!gives_all_fields(&collection->indexes[i], query)) continue;
        struct entry_list entries = collection_entries(context, &collection->indexes[i], query, BYTES_LIT(""));
        if (context->status == ST_OK) doc_clear_error(context); /* the key is too long */
        if (entries.count == 1) return entries.items[0].key;
    }
    return (struct bytes){0};
}

void keys_ahead_want_match(struct keys_ahead *ahead, struct collection *collection, struct bson query)
{
    struct bson id = bson_get(query, "_id");
    keys_ahead_want_id(ahead, collection, *bson_first(id).name == '$' ? bson_get(id, "$eq") : id);
    struct bytes entry = id.type == BSON_MISSING ? entry_of_match(collection, query) : (struct bytes){0};
    if (entry.n == 0) return;
    want(ahead, entry);
    ahead->wants_owners = true;
}

bool keys_ahead_find_match(struct collection *collection, struct bson query, struct bytes *out_id)
{
    if (collection->ahead == NULL || !collection->ahead->wants_owners) return false;
    const struct data_value *entry = keys_ahead_find(collection->ahead, entry_of_match(collection, query));
    if (entry != NULL) *out_id = entry->found ? entry->value : (struct bytes){0};
    return entry != NULL;
}

static void read_wanted(struct keys_ahead *ahead, struct collection *collection)
{
    struct doc_context *context = collection->context;
    const struct bytes *keys = BUF_ITEMS(ahead->wanted, struct bytes);
    size_t count = BUF_COUNT(ahead->wanted, struct bytes);
    if (count < 2 || !doc_ok(context)) return;
    struct data_value *values = ARENA_ARRAY(&ahead->memory, struct data_value, count);
    collection_claim_keys(collection, keys, count, values);
    for (size_t i = 0; i < count && doc_ok(context); i++) {
        if (values[i].value.n > VALUE_BYTES_MAX) continue;
        struct key_ahead *read = ARENA_NEW(&ahead->memory, struct key_ahead);
        *read = (struct key_ahead){keys[i], values[i]};
        read->value.value = keep(ahead, values[i].value);
        map_set(&ahead->values, hash64(keys[i], 0), read);
    }
}

void keys_ahead_read(struct keys_ahead *ahead, struct collection *collection)
{
    struct doc_context *context = collection->context;
    read_wanted(ahead, collection);
    if (!ahead->wants_owners) return;
    struct buf first = ahead->wanted;
    ahead->wanted = (struct buf){0};
    struct bytes documents = stored_key(context, collection->indexes, INDEX_ENTRIES, BYTES_LIT(""));
    for (size_t i = 0; i < BUF_COUNT(first, struct bytes); i++) {
        struct bytes key = BUF_ITEMS(first, struct bytes)[i];
        const struct data_value *entry = keys_ahead_find(ahead, key);
        if (entry != NULL && entry->found && memcmp(key.p, documents.p, documents.n) != 0)
            want(ahead, stored_key_join(context, documents, entry->value));
    }
    buf_deinit(&first);
    read_wanted(ahead, collection);
}

const struct data_value *keys_ahead_find(const struct keys_ahead *ahead, struct bytes key)
{
    const struct key_ahead *read = ahead != NULL ? map_get(&ahead->values, hash64(key, 0)) : NULL;
    return read != NULL && bytes_equal(read->key, key) ? &read->value : NULL;
}

void keys_ahead_forget(struct keys_ahead *ahead, struct bytes key)
{
    if (ahead != NULL) map_remove(&ahead->values, hash64(key, 0));
}

void keys_ahead_deinit(struct keys_ahead *ahead)
{
    arena_deinit(&ahead->memory);
    buf_deinit(&ahead->wanted);
    map_deinit(&ahead->values);
    *ahead = (struct keys_ahead){0};
}
